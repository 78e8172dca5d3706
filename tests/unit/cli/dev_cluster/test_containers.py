"""Containers that are ended because the cluster stops: asked, and not taken for ones that had done their work."""

from pathlib import Path

from veil.cli.dev_cluster.containers import end_containers, has_containers
from veil.cli.dev_cluster.layout import Layout, NodeRecord
from veil.host.runtime.ports import ContainerSpec, ContainerState
from veil.host.runtime.process import ProcessRuntime

SAYS_GOODBYE = "trap 'echo bye; exit 0' TERM; echo up; while :; do sleep 0.05; done"


async def test_a_replica_that_was_asked_to_end_has_not_succeeded(tmp_path: Path) -> None:
    """Or one that is restarted on failure only would not come back."""
    node = NodeRecord(name="node-1", peer_id="", operator="", directory=str(tmp_path))
    out = tmp_path / "out"
    runtime = ProcessRuntime(tmp_path / "processes")
    await runtime.start_driver()
    try:
        command = ["/bin/sh", "-c", SAYS_GOODBYE]
        await runtime.create(ContainerSpec(id="one", image="", command=command, stdout=out, stderr=out))
        await runtime.start("one")
        while not out.read_text():
            pass
        assert await has_containers(Layout(tmp_path), "process", node)
        await end_containers(Layout(tmp_path), "process", node)
        assert out.read_text().split() == ["up", "bye"], "it was not asked"
        assert (await runtime.state("one")).state is ContainerState.UNKNOWN
        assert not await has_containers(Layout(tmp_path), "process", node)
    finally:
        await runtime.delete("one")
        await runtime.close()
