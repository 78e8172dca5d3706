"""Assembles the folder that becomes /opt/veil on a member's machine."""

import json
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

from veil.cli.installer.files import COMPLETIONS
from veil.secrecy.fhe.kernel import build as kernel
from veil.secrecy.fhe.kernel.instruction_sets import of_architecture
from veil_package import conda
from veil_package.build import CHECKOUT, HERE, SITE_PACKAGES, Build, delete, link_into, place_in_package, run
from veil_package.materials import DOCUMENTS, Component, record, write_bill
from veil_package.programs import add_programs
from veil_package.python import compile_bytecode, python_with_libraries


def assemble(build: Build, tree: Path, version: str, time_s: int) -> None:
    link_into(python_with_libraries(build), tree)
    add_programs(build, tree)
    _add_kernel(build, tree)
    print("==> veil", flush=True)
    _add_veil(build, tree)
    _add_documents(tree)
    write_bill(tree, version)
    for path in (tree, *tree.rglob("*")):
        if not path.is_symlink():
            path.chmod(0o755 if path.stat().st_mode & 0o100 else 0o644)
        os.utime(path, (time_s, time_s), follow_symlinks=False)


def _add_kernel(build: Build, tree: Path) -> None:
    name, machine = build.architecture.name, build.architecture.machine
    place = place_in_package(kernel.folder(machine))

    def make(folder: Path) -> None:
        folder.mkdir()
        for instructions in of_architecture(machine):
            target = folder / kernel.library_path(instructions).name
            kernel.compile_to([str(conda.compiler(build))], instructions, target, ["-s"])

    link_into(build.part(f"kernel-{name}", make, place, conda.read_pins(f"compiler-{name}")), tree / place)


def _add_veil(build: Build, tree: Path) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        run(sys.executable, "-m", "hatchling", "build", "--target", "wheel", "--directory", scratch)
        (wheel,) = Path(scratch).glob("*.whl")
        shutil.unpack_archive(wheel, tree / SITE_PACKAGES, "zip")
    (data,) = (tree / SITE_PACKAGES).glob("veil-*.data/data")
    link_into(data, tree)
    delete(tree / SITE_PACKAGES, "veil-*.data", "veil-*.dist-info/RECORD")
    compile_bytecode(build, tree, SITE_PACKAGES / "veil")
    for script in ("bin/veil", "install", "uninstall"):
        shutil.copy(HERE / "files" / Path(script).name, tree / script)
    for shell, place in COMPLETIONS.items():
        (tree / place).parent.mkdir(parents=True)
        (tree / place).write_text(run(sys.executable, "-m", "veil", "completion", shell))


def _add_documents(tree: Path) -> None:
    """Adds the manual, whose pages Veil's messages name, and records what Veil's own files contain of others."""
    pages = run("git", "ls-files", "README.md", "CHANGELOG.md", "SECURITY.md", "LICENSE", "docs", "manifests", ":!*.py")
    for page in pages.splitlines():
        (tree / DOCUMENTS / page).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(CHECKOUT / page, tree / DOCUMENTS / page)
    shutil.copyfile(HERE / "files/copyright", tree / DOCUMENTS / "copyright")
    vendor = CHECKOUT / "veil/api/console/static/vendor"
    for name, version, licence in re.findall(r"of (\w+) ([\d.]+)\s\((.+?)\)", (vendor / "README.md").read_text()):
        record(tree, Component("npm", name, version, licence), vendor, [vendor / f"{name}.LICENSE"])
    for path, package in json.loads((CHECKOUT / "contracts/package-lock.json").read_text())["packages"].items():
        if (name := package.get("name", path.removeprefix("node_modules/"))).startswith("@openzeppelin/"):
            record(tree, Component("npm", name, package["version"], "MIT"), vendor, [])
