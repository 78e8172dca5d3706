"""Images that another program put into containerd."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from veil.base.settings.loading import write_settings
from veil.cli.main import run
from veil.errors import ImageUnavailable
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, EXAMPLES_IMAGE
from veil.host.runtime.images.layout import LayoutSource
from veil.host.runtime.images.oci import sha256
from veil.host.runtime.images.pull_policy import PullPolicy
from veil.host.runtime.ports import ContainerSpec, ContainerState

pytestmark = pytest.mark.runtime

NAME = "registry.example/imported:1"


async def test_a_name_that_stands_for_an_index(
    private: PrivateContainerd, connect_containerd: Callable[[], ContainerdRuntime], archive: Path, tmp_path: Path
) -> None:
    """`ctr images import --index-name` files the archive's index under the name, not the one manifest in it."""
    ctr = ["ctr", "-a", str(private.socket), "-n", "conformance", "images"]
    options = ["--snapshotter", private.snapshotter, "--index-name", NAME]
    subprocess.run([*ctr, "import", *options, str(archive)], check=True, capture_output=True, timeout=60)
    runtime = connect_containerd()
    await runtime.start_driver()
    try:
        manifest = await runtime.pull(NAME)
        listed = subprocess.run([*ctr, "list"], check=True, capture_output=True, text=True, timeout=60).stdout
        assert manifest not in next(line for line in listed.splitlines() if NAME in line), "the record is the index"
        await runtime.create(ContainerSpec(id="it", image=NAME, command=("true",), stdout=tmp_path / "o", stderr=tmp_path / "e"))
        assert (await runtime.start("it")).state in (ContainerState.RUNNING, ContainerState.EXITED)
        await runtime.stop("it", grace_s=1)
        await runtime.delete("it")
    finally:
        await runtime.close()


def test_veil_image_load(
    private: PrivateContainerd, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The machine's busybox, and what `ctr` exported of another machine, into the containerd of a node."""
    monkeypatch.setenv("VEIL_CONTAINERD_SOCKET", str(private.socket))
    monkeypatch.setenv("VEIL_CONTAINERD_SNAPSHOTTER", private.snapshotter)
    monkeypatch.setenv("VEIL_CGROUP_PARENT", private.cgroup_parent)
    write_settings(
        tmp_path, {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:1", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}
    )

    def load(what: str | Path) -> str:
        assert run(["image", "load", str(what), "--dir", str(tmp_path)]) == 0, capsys.readouterr().err
        return capsys.readouterr().out

    ctr = ["ctr", "-a", str(private.socket), "-n", "veil", "images"]
    digest = (said := load("busybox")).split()[0].partition("@")[2]
    assert set(said.splitlines()) == {f"{name}@{digest} loaded" for name in (EXAMPLES_IMAGE, BUSYBOX_IMAGE)}
    exported = tmp_path / "exported.tar"
    subprocess.run([*ctr, "tag", EXAMPLES_IMAGE, NAME], check=True, capture_output=True, timeout=60)
    subprocess.run([*ctr, "export", str(exported), NAME], check=True, capture_output=True, timeout=60)
    subprocess.run([*ctr, "rm", "--sync", NAME, EXAMPLES_IMAGE, BUSYBOX_IMAGE], check=True, capture_output=True, timeout=60)
    assert load(exported) == f"{NAME}@{digest} loaded\n"
    listed = subprocess.run([*ctr, "check"], check=True, capture_output=True, text=True, timeout=60).stdout
    assert [line.split()[0] for line in listed.splitlines() if " complete " in line] == [NAME]
    for words, is_shown in ((["list"], True), (["remove", f"{NAME}@{digest}"], True), (["list"], False)):
        assert run(["image", *words, "--dir", str(tmp_path)]) == 0
        assert (digest in capsys.readouterr().out) == is_shown


async def test_a_loaded_image_is_found_by_its_digest(runtime: ContainerdRuntime, archive: Path, tmp_path: Path) -> None:
    digest = await runtime.import_image("registry.example/pinned:1", archive)
    async with LayoutSource(archive) as source:
        index = sha256((await source.root())[0])
    for name in (f"pinned@{digest}", f"pinned:1@{digest}", f"pinned@{index}"):
        assert await runtime.pull(f"registry.example/{name}", None, PullPolicy.NEVER, trusted=False) == digest
    spec = ContainerSpec(id="pinned", image=f"registry.example/pinned@{digest}", stdout=tmp_path / "o", stderr=tmp_path / "e")
    assert (await runtime.create(spec)).manifest == digest
    await runtime.delete("pinned")
    for name in (f"pin@{digest}", f"pinned:1@{sha256(b'another')}"):
        with pytest.raises(ImageUnavailable, match="is not on this node"):
            await runtime.pull(f"registry.example/{name}", None, PullPolicy.NEVER)
