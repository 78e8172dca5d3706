"""Builds images out of this machine's programs, so that no test needs a registry."""

import subprocess
import sys
import sysconfig
import tarfile
import tempfile
from collections.abc import Iterable, Mapping
from gzip import compress
from io import BytesIO
from pathlib import Path

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from veil.runtime.images.busybox import PackedLayer, busybox_layer, write_image
from veil.runtime.images.oci import sha256

PROGRAMS = ROOT / ".setup" / "programs"
BASH = {"/bin/bash": Path("/bin/bash")}


def load(cluster: Cluster, name: str, files: Mapping[str, Path], variables: Iterable[str] = ()) -> None:
    """Gives every node an image with busybox, with ``files`` (or directories) by their paths in it, and with their libraries."""
    linked = [one for file in files.values() for one in (file.rglob("*.so") if file.is_dir() else [file])]
    listed = subprocess.run(["ldd", *linked], capture_output=True, text=True, check=False).stdout.split()
    libraries = {word: Path(word) for word in listed if word.startswith(("/lib", "/usr/lib")) and not word.endswith(":")}
    layer = BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as out, tarfile.open(fileobj=BytesIO(busybox_layer().gzipped)) as base:
        for entry in base:
            out.addfile(entry, base.extractfile(entry) if entry.isreg() else None)
        for path, file in {**libraries, **files}.items():
            out.add(file.resolve(), path)
    packed = PackedLayer(sha256(layer.getvalue()), compress(layer.getvalue(), 1))
    with tempfile.TemporaryDirectory() as directory:
        config = {"Entrypoint": [], "Env": ["PATH=/bin:/usr/bin:/packages/bin", *variables]}
        write_image(image := Path(directory, "image.tar"), packed, config)
        for node in cluster.members.values():
            cluster.veil("image", "load", str(image), "--name", name, "--dir", node["directory"])


def load_python(cluster: Cluster, name: str, packages: Path, variables: Iterable[str] = ()) -> None:
    """Loads an image with bash, this Python and ``packages``. Their scripts name the Python that installed them."""
    python, library = Path(sys.executable), Path(sysconfig.get_path("stdlib"))
    interpreters = dict.fromkeys(("/bin/python", *map(_interpreter_of, (packages / "bin").glob("[!_]*"))), python)
    files = BASH | interpreters | {str(library): library, "/packages": packages}
    load(cluster, name, files, [f"PYTHONHOME={sys.base_prefix}", "PYTHONPATH=/packages", *variables])


def _interpreter_of(script: Path) -> str:
    first = script.read_bytes().partition(b"\n")[0].decode(errors="replace")
    return first[2:] if first.startswith("#!/") and "/python" in first else "/bin/python"
