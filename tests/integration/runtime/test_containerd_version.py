"""The containerd that VEIL_TEST_CONTAINERD names is the one under test, and a container lives its whole life on it."""

import os
from pathlib import Path

import psutil
import pytest

from tests.integration.runtime.image_registry import Registry
from tests.integration.runtime.waiting import PATIENCE_S, eventually
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.machine.userns import FIRST
from veil.host.runtime.ports import ContainerSpec, ContainerState, ExecResult

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.short,
    pytest.mark.skipif(not os.environ.get("VEIL_TEST_CONTAINERD"), reason="`make test-containerd` runs it with containerd 2.4"),
]


async def test_the_daemon_says_that_it_is_2_4(runtime: ContainerdRuntime) -> None:
    assert (await runtime.version()).replace(" v", " ").startswith("containerd 2.4.")


async def test_a_pulled_image_runs_under_the_given_shim_and_leaves_nothing(
    runtime: ContainerdRuntime, private: PrivateContainerd, registry: Registry, tmp_path: Path
) -> None:
    image, out = f"{registry.address}/a/b:1", tmp_path / "out"
    digest = registry.push("1", "pulled")
    assert await runtime.pull(image) == digest
    command = ("sh", "-c", "trap 'exit 7' TERM; echo up; sleep 600 & wait")
    await runtime.create(ContainerSpec(id="one", image=image, command=command, stdout=out, stderr=tmp_path / "err"))
    first = psutil.Process((await runtime.start("one")).pid)

    async def is_up() -> bool:
        return out.read_text() == "up\n"

    await eventually(is_up)
    assert first.uids().real == FIRST
    assert Path(os.environ["VEIL_TEST_CONTAINERD"], "containerd-shim-runc-v2").samefile(f"/proc/{first.ppid()}/exe")
    (socket,) = private._shim_sockets()
    assert socket.exists()
    assert await runtime.exec("one", ["sh", "-c", "echo in; exit 4"]) == ExecResult(exit_code=4, output=b"in\n")
    assert (await runtime.stats("one")).memory_bytes > 0
    stopped = await runtime.stop("one", grace_s=PATIENCE_S)
    assert (stopped.state, stopped.exit_code) == (ContainerState.EXITED, 7)
    await runtime.delete("one")
    await runtime.remove_image(image)
    assert (await runtime.list(), private.has_containers(), socket.exists()) == ([], False, False)
    assert image not in {one.name for one in await runtime.images()}
