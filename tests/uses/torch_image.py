"""Builds what `docker save` would give for manifests/training/Dockerfile, without Docker or a registry."""

import os
import shutil
import tempfile
from fnmatch import fnmatch
from pathlib import Path

from tests.e2e.cluster.dev_cluster import ROOT
from tests.programs.images import layer_with
from veil.host.runtime.images.busybox import write_image

ENVIRONMENT = ROOT / ".setup" / "torch"
PYTHON = ENVIRONMENT / "bin" / "python3.12"
"""It is named beside its folder, so that the image gets the libraries that it alone needs."""

_UNUSED = ("include", "share", "conda-meta", "tests", "pip", "idlelib", "ensurepip", "tcl*", "tk8*", "*.a", "*.bak", "*.pyi")
_UNUSED += ("libpython3*", "libompd*", "libprotoc*", "x86_64-conda*", "compiler_compat", "config-3*")
"""Leaving these out saves a third of the image, which four folders of this machine have to hold."""


def _unused(folder: str, names: list[str]) -> list[str]:
    if folder.endswith("botocore/data"):
        return [name for name in names if name != "s3" and not name.endswith((".json", ".gz"))]
    return [name for name in names if any(fnmatch(name, pattern) for pattern in _UNUSED)]


def write_torch_image(archive: Path, name: str) -> None:
    """The image has conda's environment at its path on this machine, because its scripts name that path."""
    assert ENVIRONMENT.is_dir(), "run `make .setup/torch`"
    with tempfile.TemporaryDirectory(dir=ENVIRONMENT.parent) as folder:
        used = shutil.copytree(ENVIRONMENT, Path(folder, "torch"), symlinks=True, ignore=_unused, copy_function=os.link)
        layer = layer_with({str(ENVIRONMENT): used, str(PYTHON): PYTHON}, gzip_level=1)
    write_image(archive, layer, {"Entrypoint": [], "Env": [f"PATH={ENVIRONMENT}/bin:/bin:/usr/bin"]}, name=name)
