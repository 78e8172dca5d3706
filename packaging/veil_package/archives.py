"""Packs the assembled folder as a .deb, with nFPM, and as a tar file."""

import json
import subprocess
import sys
import tarfile
from pathlib import Path

import yaml

from veil.base.processes.subprocesses import start_blocking
from veil.cli.installer.files import SYSTEM_FILES
from veil.cluster.members_chain.programs.install import GoModule
from veil.node.founding.units import PREFIX
from veil_package import conda
from veil_package.build import AMD64, HERE, Build, run
from veil_package.go import GoProgram, compile_program
from veil_package.materials import DOCUMENTS

NFPM = GoProgram(
    "nfpm", GoModule("github.com/goreleaser/nfpm/v2", "v2.48.0", "h1:Yvd07lX8YqDD+rtTwVqyeQiDX+7cnun/jFbZD501uB8="), "./cmd/nfpm"
)

UNPACKED = Path("/usr/lib/veil")
"""dpkg writes here, so the running services keep their files until the installer has checked the machine."""


def write_deb(build: Build, tree: Path, target: Path, version: str, time_s: int) -> None:
    contents = [
        {"src": tree, "dst": UNPACKED, "type": "tree"},
        {"src": PREFIX / "bin/veil", "dst": "/usr/bin/veil", "type": "symlink"},
        {"src": UNPACKED / DOCUMENTS, "dst": "/usr" / DOCUMENTS, "type": "symlink"},
        *({"src": tree / place, "dst": "/usr" / place} for place in SYSTEM_FILES),
    ]
    settings = yaml.safe_load((HERE / "nfpm.yaml").read_text())
    settings |= {"arch": build.architecture.name, "version": version, "contents": contents}
    (settings_file := tree.with_name("nfpm.json")).write_text(json.dumps(settings, default=str))
    nfpm = compile_program(build, NFPM, AMD64) / "bin/nfpm"
    run(nfpm, "package", "--config", settings_file, "--target", target, cwd=HERE, env={"SOURCE_DATE_EPOCH": str(time_s)})


def write_tar(build: Build, tree: Path, target: Path) -> None:
    with (
        target.open("wb") as file,
        start_blocking([str(conda.tool(build, "pigz")), "--no-name"], stdin=subprocess.PIPE, stdout=file, env={}) as pigz,
        tarfile.open(fileobj=pigz.stdin, mode="w|", format=tarfile.GNU_FORMAT) as archive,
    ):
        archive.add(tree, tree.name, filter=_owned_by_root)
    if pigz.returncode:
        sys.exit(f"pigz cannot write {target}")


def _owned_by_root(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = "root"
    return member
