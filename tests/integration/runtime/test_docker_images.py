"""`veil image load` into a dockerd, and of what a dockerd saves."""

import shutil
import subprocess
from pathlib import Path

import pytest

from veil.base.settings.loading import write_settings
from veil.cli.main import run
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, EXAMPLES_IMAGE

pytestmark = [pytest.mark.runtime, pytest.mark.skipif(shutil.which("docker") is None, reason="needs the command docker")]

NAME = "registry.example/saved:1"


def test_veil_image_load(docker_socket: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    settings = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:1", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}
    write_settings(tmp_path, settings | {"VEIL_RUNTIME": "docker", "VEIL_DOCKER_SOCKET": str(docker_socket)})

    def load(what: str) -> str:
        assert run(["image", "load", what, "--dir", str(tmp_path)]) == 0, capsys.readouterr().err
        return capsys.readouterr().out

    def docker(*arguments: str) -> str:
        command = ["docker", "-H", f"unix://{docker_socket}", *arguments]
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=60).stdout

    assert load("busybox") == f"{EXAMPLES_IMAGE} loaded\n{BUSYBOX_IMAGE} loaded\n"
    made = docker("image", "inspect", "--format={{.Id}}", EXAMPLES_IMAGE)
    docker("tag", EXAMPLES_IMAGE, NAME)
    saved = tmp_path / "saved.tar"
    docker("save", "--output", str(saved), NAME)
    docker("rmi", NAME, EXAMPLES_IMAGE, BUSYBOX_IMAGE)
    subprocess.run(["gzip", saved], check=True, timeout=60)
    assert load(f"{saved}.gz") == f"{NAME} loaded\n"
    assert docker("image", "inspect", "--format={{.Id}}", NAME) == made
