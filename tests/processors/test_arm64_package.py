"""Checks the files of `make package ARCH=arm64`. Go builds programs for it that the other package takes from conda-forge."""

import subprocess
from pathlib import Path

import pytest

from tests.package.systems import DIST
from tests.processors import arm64
from veil import __version__
from veil.cluster.members_chain.programs import install as chain
from veil_package.programs import TOOLS

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(600)]

ELF_MAGIC = b"\x7fELF"
ELF_ARM64 = 183
MODULES = chain.PINNED | {tool.name: tool.module for tool in TOOLS}
MISREPORTED = {"v0.40.1": "0.39.0"}
"""This release of CometBFT has an older number in its source."""


@pytest.fixture(scope="module")
def tree(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("deb")
    subprocess.run(["dpkg-deb", "--extract", DIST / f"veil_{__version__}_arm64.deb", folder], check=True)
    return folder / "usr/lib/veil"


def emulated(*command: str | Path) -> str:
    return subprocess.check_output(["qemu-aarch64", "-L", arm64.DEBIAN, *command], text=True, cwd="/")


def test_all_its_programs_and_libraries_are_for_arm64(tree: Path) -> None:
    machines = {}
    for path in filter(Path.is_file, tree.rglob("*")):
        with path.open("rb") as file:
            if (header := file.read(20)).startswith(ELF_MAGIC):
                machines[path] = int.from_bytes(header[18:], "little")
    assert tree / "bin/python" in machines
    assert [path for path, machine in machines.items() if machine != ELF_ARM64] == []


def test_its_python_runs_veil(tree: Path) -> None:
    assert __version__ in emulated(tree / "bin/python", "-IB", tree / "bin/veil", "--version")


@pytest.mark.parametrize("name", MODULES)
def test_a_program_runs_and_has_the_pinned_version(tree: Path, name: str) -> None:
    (program,) = tree.glob(f"libexec/veil/**/{name}")
    words = ("--disable-version-check", "--version") if name == "sops" else ("version",)
    version = MODULES[name].version
    assert MISREPORTED.get(version, version.removeprefix("v")) in emulated(program, *words)
