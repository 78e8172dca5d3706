"""A container whose AppArmor profile is gone: Docker was removed, or is not up yet after the machine's start."""

from collections.abc import Callable
from pathlib import Path

import pytest

from veil.runtime.containerd import ContainerdRuntime
from veil.runtime.containerd import spec as specification
from veil.runtime.images.busybox import BUSYBOX_IMAGE
from veil.runtime.ports import ContainerSpec, ContainerState

pytestmark = pytest.mark.runtime


async def test_it_starts_without_a_profile_that_is_gone(
    connect_containerd: Callable[[], ContainerdRuntime], archive: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(specification, "apparmor_profile", lambda: "gone")
    runtime = connect_containerd()
    await runtime.start_driver()
    try:
        await runtime.import_image(BUSYBOX_IMAGE, archive)
        logs = {"stdout": tmp_path / "o", "stderr": tmp_path / "e"}
        await runtime.create(ContainerSpec(id="it", image=BUSYBOX_IMAGE, command=("sleep", "60"), **logs))
        assert (await runtime.start("it")).state is ContainerState.RUNNING
    finally:
        await runtime.delete("it")
        await runtime.close()
