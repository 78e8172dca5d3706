"""Builds what `docker save` would give for `FROM python` and `pip install`, without Docker or a registry."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from tests.e2e.cluster.dev_cluster import ROOT
from tests.programs.images import PYTHON_VARIABLES, layer_with, python_with
from veil.host.runtime.images.busybox import write_image


def packages_of(name: str) -> Path:
    """Returns the folder into which `make .setup/uses/NAME` has installed the pins of `tests/uses/NAME.txt`."""
    folder = ROOT / ".setup" / "uses" / name
    assert folder.is_dir(), f"run `make .setup/uses/{name}`"
    return folder


def write_python_image(
    archive: Path, name: str, packages: Path, *, files: Mapping[str, Path] | None = None, variables: Iterable[str] = ()
) -> None:
    """Writes the image ``name`` with busybox, bash, `python`, ``packages`` and their scripts, and ``files`` by their paths."""
    config = {"Entrypoint": [], "Env": ["PATH=/bin:/usr/bin:/packages/bin", *PYTHON_VARIABLES, *variables]}
    write_image(archive, layer_with({**python_with(packages), **(files or {})}), config, name=name)
