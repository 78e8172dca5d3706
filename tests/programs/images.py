"""Builds images out of this machine's programs, so that no test needs a registry."""

import tarfile
import tempfile
from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import contextmanager
from gzip import compress
from io import BytesIO
from pathlib import Path

from tests.e2e.cluster.debian_image import libraries_of
from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.pythons import RELEASED_PYTHON, released_python
from veil.host.runtime.images.busybox import PackedLayer, busybox_layer, write_image
from veil.host.runtime.images.oci import sha256

PROGRAMS = ROOT / ".setup" / "programs"
BASH = {"/bin/bash": Path("/bin/bash")}
PYTHON_HOME = RELEASED_PYTHON.resolve().parents[1]
PYTHON_VARIABLES = (f"PYTHONHOME={PYTHON_HOME}", "PYTHONPATH=/packages")


def layer_with(
    files: Mapping[str, Path], links: Mapping[str, str] | None = None, setuid: Container[str] = (), *, gzip_level: int = 0
) -> PackedLayer:
    """Returns a layer with busybox, with ``files`` (or directories) by their paths in it, and with their libraries."""
    linked = [one for file in files.values() for one in (file.rglob("*.so") if file.is_dir() else [file])]
    libraries = {name: Path(name) for name in libraries_of(*linked)}
    layer = BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as out, tarfile.open(fileobj=BytesIO(busybox_layer().gzipped)) as base:
        for entry in base:
            out.addfile(entry, base.extractfile(entry) if entry.isreg() else None)
        for path, file in {**libraries, **files}.items():
            out.add(file.resolve(), path, filter=_as_root if path in setuid else None)
        for path, target in (links or {}).items():
            link = tarfile.TarInfo(path.lstrip("/"))
            link.type, link.linkname = tarfile.SYMTYPE, target
            out.addfile(link)
    return PackedLayer(sha256(layer.getvalue()), compress(layer.getvalue(), gzip_level))


@contextmanager
def archive_of(layer: PackedLayer, variables: Iterable[str] = (), **config: object) -> Iterator[Path]:
    """Yields an OCI layout tar. ``config`` has fields of an image's configuration."""
    with tempfile.TemporaryDirectory() as directory:
        whole = {"Entrypoint": [], "Env": ["PATH=/bin:/usr/bin:/packages/bin", *variables], **config}
        write_image(image := Path(directory, "image.tar"), layer, whole)
        yield image


def python_with(packages: Path) -> dict[str, Path]:
    """Returns the files of bash, the released Python and ``packages``. Their scripts name the Python that installed them."""
    python, library = Path(released_python()), PYTHON_HOME / "lib/python3.11"
    interpreters = dict.fromkeys(("/bin/python", *map(_interpreter_of, (packages / "bin").glob("[!_]*"))), python)
    return BASH | interpreters | {str(library): library, "/packages": packages}


def load(cluster: Cluster, name: str, files: Mapping[str, Path], variables: Iterable[str] = ()) -> None:
    """Gives every node an image of :func:`layer_with`."""
    with archive_of(layer_with(files), variables) as image:
        for node in cluster.members.values():
            cluster.veil("image", "load", str(image), "--name", name, "--dir", node["directory"])


def load_python(cluster: Cluster, name: str, packages: Path, variables: Iterable[str] = ()) -> None:
    load(cluster, name, python_with(packages), [*PYTHON_VARIABLES, *variables])


def _as_root(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid, entry.mode = 0, 0o4755
    return entry


def _interpreter_of(script: Path) -> str:
    first = script.read_bytes().partition(b"\n")[0].decode(errors="replace")
    return first[2:] if first.startswith("#!/") and "/python" in first else "/bin/python"
