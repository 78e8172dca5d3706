"""Unpacks the builds of conda-forge that the files in pins/ name: Python, compilers, and programs."""

import json
import sys
from pathlib import Path

from veil.node.founding.units import PREFIX
from veil_package.build import AMD64, HERE, SITE_PACKAGES, Architecture, Build, delete, run
from veil_package.materials import Component, record


def read_pins(name: str) -> dict[str, str]:
    """Returns the SHA-256 of each `name=version=build`."""
    rows = [line.split() for line in (HERE / "pins" / f"{name}.txt").read_text().splitlines() if not line.startswith("#")]
    return {package: sha256 for sha256, package in rows}


def unpack(build: Build, name: str, architecture: Architecture = AMD64) -> Path:
    """Returns a folder with exactly the pinned packages. Paths that are compiled into them name Veil's place on a machine."""
    pins = read_pins(name)

    def make(folder: Path) -> None:
        run(
            *("micromamba", "create", "--quiet", "--yes", "--no-deps", "--no-pyc", "--always-copy", "--prefix", folder),
            *("--relocate-prefix", PREFIX, "--platform", architecture.conda_platform),
            *("--override-channels", "--channel", "conda-forge", *pins),
        )
        for path in (folder / "conda-meta").glob("*.json"):
            package = json.loads(path.read_text())
            if package["name"] == "pip" and name != "tools":  # micromamba adds it to every Python
                delete(folder / SITE_PACKAGES, "pip*")
            else:
                _check_and_record(folder, package, pins)
        delete(folder, "lib/gcc/*/*/specs")  # with this file, gcc writes its own folder into all that it links

    return build.part(name, make, pins)


def _check_and_record(folder: Path, package: dict[str, str], pins: dict[str, str]) -> None:
    name = "{name}={version}={build}".format_map(package)
    if package["sha256"] != pins.get(name):
        sys.exit(f"{name} has the checksum {package['sha256']}, and {HERE / 'pins'} expects {pins.get(name)}")
    licences = Path(package["extracted_package_dir"], "info", "licenses")
    component = Component("conda", package["name"], package["version"], package["license"], package["sha256"])
    record(folder, component, licences, filter(Path.is_file, licences.rglob("*")))


def tool(build: Build, name: str) -> Path:
    """Returns python or pigz, for the building machine."""
    return unpack(build, "tools") / "bin" / name


def compiler(build: Build) -> Path:
    folder = unpack(build, f"compiler-{build.architecture.name}")
    return folder / "bin" / f"{build.architecture.machine}-conda-linux-gnu-gcc"


def packaged_python(build: Build) -> Path:
    """Returns the folder of the Python that members run, still with its headers."""
    return unpack(build, f"python-{build.architecture.name}", build.architecture)
