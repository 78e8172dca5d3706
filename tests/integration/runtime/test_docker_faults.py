"""The docker driver when the node or the daemon goes away: no line of output is lost or doubled, events begin anew."""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.integration.runtime.image_registry import LOGIN, Registry, auths
from tests.integration.runtime.private_dockerd import PrivateDockerd
from tests.integration.runtime.waiting import PATIENCE_S
from tests.unit.cli.node_reset.commands import make_node, reset
from tests.waiting import until
from veil.base.types import Secret
from veil.errors import ImageUnavailable
from veil.host.runtime.docker import DockerRuntime
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.images.credentials import Logins
from veil.host.runtime.images.pull_policy import PullPolicy
from veil.host.runtime.ports import ContainerSpec, ContainerState, EventKind, RuntimeEvent

pytestmark = [pytest.mark.runtime, pytest.mark.timeout(120)]

LINES = 300
COUNT = f"i=0; while [ $i -lt {LINES} ]; do echo out $i; echo err $i >&2; i=$((i+1)); sleep 0.01; done"


def spec(directory: Path, id: str, script: str) -> ContainerSpec:
    return ContainerSpec(
        id=id,
        image=BUSYBOX_IMAGE,
        command=("sh", "-c", script),
        stdout=directory / f"{id}.out",
        stderr=directory / f"{id}.err",
    )


async def ended(runtime: DockerRuntime, id: str) -> None:
    async with asyncio.timeout(PATIENCE_S):
        while (await runtime.state(id)).state is ContainerState.RUNNING:
            await asyncio.sleep(0.05)


async def test_output_goes_on_where_a_node_that_was_away_left_it(
    connect_docker: Callable[[], DockerRuntime], archive: Path, tmp_path: Path
) -> None:
    wanted = spec(tmp_path, "counts", COUNT)
    for absence_s in (None, 0.3, 0.3, 0.3, 6.0):
        runtime = connect_docker()
        await runtime.start_driver()
        if absence_s is None:
            await runtime.import_image(BUSYBOX_IMAGE, archive)
            await runtime.create(wanted)
            await runtime.start("counts")
        await asyncio.sleep(0.2)
        await runtime.close()
        await asyncio.sleep(absence_s or 0)
    last = connect_docker()
    await last.start_driver()
    await ended(last, "counts")
    assert wanted.stdout.read_text().splitlines() == [f"out {i}" for i in range(LINES)]
    assert wanted.stderr.read_text().splitlines() == [f"err {i}" for i in range(LINES)]
    await last.delete("counts")
    await last.close()
    assert list((tmp_path / "docker").iterdir()) == [], "cursors go with their containers"


async def test_the_daemon_is_killed_and_comes_back(
    dockerd: PrivateDockerd, connect_docker: Callable[[], DockerRuntime], archive: Path, tmp_path: Path
) -> None:
    runtime = connect_docker()
    await runtime.start_driver()
    await runtime.import_image(BUSYBOX_IMAGE, archive)
    await runtime.create(spec(tmp_path, "kept", "while :; do sleep 0.1; done"))
    await runtime.start("kept")
    seen: list[RuntimeEvent] = []

    async def hear() -> None:
        async for event in runtime.events():
            seen.append(event)

    hearing = asyncio.create_task(hear())
    await until(lambda: seen, PATIENCE_S, every_s=0.02)
    await asyncio.to_thread(dockerd.kill)
    await asyncio.to_thread(dockerd.start)
    await until(lambda: [event.kind for event in seen].count(EventKind.RESYNC) >= 2, PATIENCE_S, every_s=0.05)
    assert {view.id for view in await runtime.list()} == {"kept"}
    await runtime.start("kept")
    assert (await runtime.stop("kept", grace_s=0)).state is ContainerState.EXITED
    await runtime.delete("kept")
    hearing.cancel()
    await asyncio.gather(hearing, return_exceptions=True)
    await runtime.close()


async def test_an_image_of_one_callers_login_is_no_others(
    connect_docker: Callable[[], DockerRuntime], registry: Registry
) -> None:
    registry.wants_basic, name = LOGIN, f"{registry.address}/a/b:1"
    own = Logins((Secret(auths(registry).encode()),)).find(registry.address)
    runtime = connect_docker()
    await runtime.start_driver()
    with pytest.raises(ImageUnavailable):
        await runtime.pull(name)
    digest = await runtime.pull(name, own)
    registry.asked.clear()
    assert await runtime.pull(name, own) == digest
    assert registry.asked == [], "it was given to this login"
    await runtime.close()
    after_a_restart = connect_docker()
    await after_a_restart.start_driver()
    with pytest.raises(ImageUnavailable):
        await after_a_restart.pull(name)
    assert await after_a_restart.pull(name, own) == digest
    await after_a_restart.remove_image(name)
    await after_a_restart.close()


async def test_a_tag_that_stands_for_another_build(connect_docker: Callable[[], DockerRuntime], registry: Registry) -> None:
    """Asked for as the policy says; what the registry does not give is what is here, unless the author said Always."""
    name, runtime = f"{registry.address}/a/b:latest", connect_docker()
    await runtime.start_driver()
    registry.push("latest", "old")
    old = await runtime.pull(name)
    registry.push("latest", "new")
    assert await runtime.pull(name, None, PullPolicy.IF_NOT_PRESENT) == old
    assert await runtime.pull(name, None, PullPolicy.NEVER) == old
    new = await runtime.pull(name)
    assert new != old
    del registry.manifests["latest"]
    assert await runtime.pull(name) == new
    with pytest.raises(ImageUnavailable):
        await runtime.pull(name, None, PullPolicy.ALWAYS)
    await runtime.remove_image(name)
    with pytest.raises(ImageUnavailable, match="imagePullPolicy is Never"):
        await runtime.pull(name, None, PullPolicy.NEVER)
    await runtime.close()


async def test_a_reset_removes_only_its_nodes_containers(dockerd: PrivateDockerd, archive: Path, tmp_path: Path) -> None:
    runtimes = []
    for name in ("clinic", "lab"):
        directory = make_node(tmp_path / name, VEIL_NODE_NAME=name, VEIL_RUNTIME="", VEIL_DOCKER_SOCKET=str(dockerd.socket))
        (directory / "journal.db").touch()
        runtimes.append(runtime := DockerRuntime(dockerd.socket, directory / "docker", namespace=f"veil-{name}"))
        await runtime.start_driver()
        await runtime.import_image(BUSYBOX_IMAGE, archive)
        log = directory / "web.log"
        await runtime.create(ContainerSpec(id="web", image=BUSYBOX_IMAGE, command=("sleep", "1000"), stdout=log, stderr=log))
        await runtime.start("web")
    result = await asyncio.to_thread(reset, tmp_path / "clinic", "--yes")
    states = [[container.state for container in await runtime.list()] for runtime in runtimes]
    for runtime in runtimes:
        await runtime.delete("web")
        await runtime.close()
    assert (result.exit_code, states) == (0, [[], [ContainerState.RUNNING]]), result.output
