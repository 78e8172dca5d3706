"""`veil image` loads, lists and removes the images of a node's runtime and of namespaces."""

import io
import json
import re
import shutil
import tarfile
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.doubles.image_archives import layer_with, write_archive
from tests.doubles.runtime import FakeMachine, FakeRuntime
from veil.base.settings.loading import write_settings
from veil.base.types import SystemClock
from veil.cli.main import run
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, EXAMPLES_IMAGE, build_busybox
from veil.node import runtimes

ROOT = Path(__file__).parents[4]
Load = Callable[..., tuple[int, str]]


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> FakeMachine:
    one = FakeMachine(SystemClock())
    monkeypatch.setattr(runtimes, "make_image_store", lambda settings: FakeRuntime(one))
    return one


@pytest.fixture
def load(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Load:
    settings = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:1", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}

    def call(*arguments: str, runtime: str = "containerd", verb: str = "load") -> tuple[int, str]:
        write_settings(tmp_path, settings | {"VEIL_RUNTIME": runtime})
        code = run(["image", verb, *arguments, "--dir", str(tmp_path)])
        captured = capsys.readouterr()
        return code, captured.out + captured.err

    return call


def loaded(machine: FakeMachine, *names: str) -> str:
    return "".join(f"{name}@{machine.images[name]} loaded\n" for name in names)


def listed(load: Load) -> dict[str, str]:
    return {image["name"]: image["digest"] for image in json.loads(load("-o", "json", verb="list")[1])["images"]}


def named(path: Path, *entries: dict[str, str]) -> Path:
    """The busybox archive with the annotations of these entries in its index, each as if of another image."""
    build_busybox(path)
    changed = path.with_suffix(".named")
    with tarfile.open(path) as old, tarfile.open(changed, "w") as new:
        for member in old:
            file = old.extractfile(member)
            assert file is not None
            data = file.read()
            if member.name == "index.json":
                index = json.loads(data)
                first = index["manifests"][0]
                index["manifests"] = [
                    first | {"annotations": entry, "digest": first["digest"] if not number else f"sha256:{number:064x}"}
                    for number, entry in enumerate(entries)
                ]
                data = json.dumps(index).encode()
                member.size = len(data)
            new.addfile(member, io.BytesIO(data))
    return changed


@pytest.mark.long(in_ci=True)
def test_busybox_is_loaded_as_examples_and_old_manifests_name_it(machine: FakeMachine, load: Load) -> None:
    assert load("busybox") == (0, loaded(machine, EXAMPLES_IMAGE, BUSYBOX_IMAGE))
    assert set(machine.images) == {EXAMPLES_IMAGE, BUSYBOX_IMAGE}
    assert load("busybox") == (0, "it is there already\n")
    assert load("busybox", "--name", "mine:1")[0] == 0
    assert "mine:1" in machine.images


def test_an_image_of_that_name_is_left_alone(machine: FakeMachine, load: Load) -> None:
    machine.images[EXAMPLES_IMAGE] = "sha256:theirs"
    assert load("busybox") == (0, loaded(machine, BUSYBOX_IMAGE))
    assert machine.images[EXAMPLES_IMAGE] == "sha256:theirs"


@pytest.mark.parametrize(
    ("annotations", "name"),
    [
        ({"io.containerd.image.name": "r.io/app:2", "org.opencontainers.image.ref.name": "2"}, "r.io/app:2"),
        ({"org.opencontainers.image.ref.name": "r.io/app:3"}, "r.io/app:3"),
    ],
)
def test_an_archive_says_what_it_is_called(
    machine: FakeMachine, load: Load, tmp_path: Path, annotations: dict[str, str], name: str
) -> None:
    assert load(str(named(tmp_path / "a.tar", annotations))) == (0, loaded(machine, name))
    assert list(machine.images) == [name]


@pytest.mark.long(in_ci=True)
def test_what_cannot_be_loaded_is_refused_with_what_to_do(machine: FakeMachine, load: Load, tmp_path: Path) -> None:
    nameless = named(tmp_path / "a.tar", {"org.opencontainers.image.ref.name": "2"})
    code, said = load(str(nameless))
    assert (code, "--name" in said) == (1, True)
    assert load(str(nameless), "--name", "r.io/app:2")[0] == 0
    two = named(tmp_path / "b.tar", {"io.containerd.image.name": "r.io/a:1"}, {"io.containerd.image.name": "r.io/b:1"})
    code, said = load(str(two))
    assert (code, "several images: r.io/a:1, r.io/b:1" in said) == (1, True)
    assert load(str(tmp_path / "none.tar"))[0] == 1
    code, said = load("busybox", runtime="process")
    assert (code, "have no images" in said) == (1, True)


def test_veils_own_manifests_name_the_image_that_can_be_loaded() -> None:
    with_a_registry = {"visits.yaml", "study.yaml", "flower.yaml", "census.yaml", "checkpoints.yaml", "ranks.yaml"}
    texts = [path.read_text() for path in (ROOT / "manifests").rglob("*.yaml") if path.name not in with_a_registry]
    assert {image for text in texts for image in re.findall(r"image: *(\S+)", text)} == {EXAMPLES_IMAGE}


def test_a_namespace_keeps_each_build_until_it_is_removed(machine: FakeMachine, load: Load, tmp_path: Path) -> None:
    base, digests, blobs = layer_with(b"base"), [], tmp_path / "images/clinic/blobs"
    for word in (b"old", b"new", b"new"):
        code, said = load(str(write_archive(tmp_path / "a.tar", base, layer_with(word), name="r.io/app:1")), "-n", "clinic")
        digests.append(listed(load)["r.io/app:1"])
        assert (code, said.splitlines()[0]) == (0, f"r.io/app:1@{digests[-1]} loaded for namespace clinic")
    old, new, _ = digests
    assert (listed(load), machine.images) == ({"r.io/app:1": new, f"r.io/app@{old}": old}, {})
    assert load("r.io/app:1", verb="remove")[0] != 0
    assert load("r.io/app:1", "-n", "lab", verb="remove")[0] != 0
    assert load(f"r.io/app@{old}", "-n", "clinic", verb="remove")[0] == 0
    assert (listed(load), len(list(blobs.iterdir()))) == ({"r.io/app:1": new}, 4)
    assert load("r.io/app:1", "-n", "clinic", verb="remove")[0] == 0
    assert (listed(load), list(blobs.iterdir())) == ({}, [])


@pytest.mark.parametrize("form", ["tar", "gztar"])
def test_a_layout_that_tar_has_packed_is_loaded(machine: FakeMachine, load: Load, tmp_path: Path, form: str) -> None:
    with tarfile.open(write_archive(tmp_path / "a.tar", layer_with(b"x"), name="r.io/app:1")) as tar:
        tar.extractall(tmp_path / "layout")
    assert load(shutil.make_archive(str(tmp_path / "packed"), form, tmp_path / "layout"), "-n", "clinic")[0] == 0
    assert list(listed(load)) == ["r.io/app:1"]


def test_a_refused_image_leaves_nothing_in_the_namespace(machine: FakeMachine, load: Load, tmp_path: Path) -> None:
    archive = write_archive(tmp_path / "a.tar", layer := layer_with(b"x"), name="r.io/app:1")
    assert "not the name of a namespace" in load(str(archive), "-n", "../up")[1]
    assert "leave the digest out" in load(str(archive), "-n", "clinic", "--name", f"app@sha256:{0:064}")[1]
    assert "not the name of an image" in load(str(archive), "--name", f"app@sha256:{0:064}#clinic")[1]
    archive.write_bytes(archive.read_bytes().replace(layer.gzipped, layer.gzipped[::-1]))
    assert "is damaged" in load(str(archive), "-n", "clinic")[1]
    assert (listed(load), list(tmp_path.glob("images/*/blobs/*"))) == ({}, [])
