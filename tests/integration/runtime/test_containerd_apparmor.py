"""Veil's AppArmor profile compiles, and a container starts although the profile that it had is gone."""

import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from veil.host.runtime.containerd import spec as specification
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.containerd.isolation.apparmor import SOURCE
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.ports import ContainerSpec, ContainerState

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


@pytest.mark.parametrize(("rule", "is_accepted"), [("deny mount,", True), ("deny mounts,", False)])
def test_the_profile_compiles_and_one_with_a_wrong_rule_does_not(rule: str, is_accepted: bool) -> None:
    unpacked = Path(__file__).parents[3] / ".setup" / "apparmor_parser"
    parser = shutil.which("apparmor_parser") or next(unpacked.glob("**/sbin/apparmor_parser"), None)
    if parser is None:
        pytest.skip("run `make .setup/apparmor_parser`")
    base = (unpacked if Path(parser).is_relative_to(unpacked) else Path("/")) / "etc/apparmor.d"
    command = [parser, "--skip-kernel-load", "--skip-cache", f"--base={base}", f"--kernel-features={base}/abi/3.0"]
    done = subprocess.run(command, input=SOURCE.read_text().replace("deny mount,", rule), capture_output=True, text=True)
    assert (done.returncode == 0) == is_accepted, done.stderr
