"""Builds the package for one architecture, and prints its checksums."""

import fcntl
import hashlib
import platform
import shutil
import sys
import tempfile
import time
from pathlib import Path

import click

from veil import __version__
from veil_package.archives import write_deb, write_tar
from veil_package.build import AMD64, ARM64, CHECKOUT, Build, run
from veil_package.python import python_with_libraries
from veil_package.tree import assemble

ARCHITECTURES = {architecture.name: architecture for architecture in (AMD64, ARM64)}


@click.command()
@click.argument("architecture", type=click.Choice(list(ARCHITECTURES)))
@click.option(
    "--python-to", type=click.Path(path_type=Path), help="only copy the package's Python and libraries to this new folder"
)
def main(architecture: str, python_to: Path | None) -> None:
    """Write the .deb and the tar file to dist/. Finished parts stay in .setup/package for the next build."""
    if (sys.platform, platform.machine()) != ("linux", AMD64.machine):
        sys.exit("the pinned tools run on Linux with x86-64: build the packages for both processors there")
    if not python_to and run("git", "status", "--porcelain"):
        print("warning: the checkout differs from its commit, so other members will get other checksums", file=sys.stderr)
    build = Build(ARCHITECTURES[architecture], (CHECKOUT / ".setup/package").resolve())
    for folder in (build.cache, CHECKOUT / "dist"):
        folder.mkdir(parents=True, exist_ok=True)
    with (build.cache / "lock").open("w") as lock, tempfile.TemporaryDirectory(dir=build.cache) as scratch:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if python_to:
            run("cp", "--archive", python_with_libraries(build), python_to.resolve())
            return
        for archive in _write_archives(build, Path(scratch)):
            with archive.open("rb") as file:
                print(f"{hashlib.file_digest(file, 'sha256').hexdigest()}  dist/{archive.name}  ({file.tell() / 1e6:.0f} MB)")
            shutil.move(archive, CHECKOUT / "dist" / archive.name)  # noqa: TID251 - a finished archive, which can be built again


def _write_archives(build: Build, scratch: Path) -> tuple[Path, Path]:
    commit, seconds = run("git", "log", "-1", "--no-show-signature", "--format=%H %ct").split()
    time_s = int(seconds)
    version = f"{__version__}-{time.strftime('%Y%m%d.%H%M%S', time.gmtime(time_s))}+g{commit[:8]}"  # apt orders commits by it
    tree, name = scratch / f"veil-{__version__}", f"veil_{__version__}_{build.architecture.name}"
    deb, tar = scratch / f"{name}.deb", scratch / f"{name}.tar.gz"
    assemble(build, tree, version, time_s)
    print("==> the archives", flush=True)
    write_deb(build, tree, deb, version, time_s)
    write_tar(build, tree, tar)
    return deb, tar


main()
