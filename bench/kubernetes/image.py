"""Veil's own image, built from this checkout and given to a cluster's machines without a registry."""

import io
import json
import subprocess
import tarfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.kubernetes.cluster import Kubernetes
from bench.kubernetes.machine import KubernetesMachine
from veil.types import Obj

CHECKOUT = Path(__file__).parents[2]
LAYOUT = "dist/image"


def build_veil(checkout: Path = CHECKOUT) -> Path:
    """Returns the image's OCI layout. A first build fetches packages, so call it before this thread enters a wire."""
    subprocess.run([checkout / "packaging/image/build", checkout / LAYOUT], check=True)
    return checkout / LAYOUT


def load_veil(cluster: Kubernetes, layout: Path) -> str:
    """Gives every node the layers that it lacks, and returns the image's name, which changes with the code."""
    manifests = json.loads((layout / "index.json").read_text())["manifests"]
    (newest,) = (one for one in manifests if "org.opencontainers.image.ref.name" in one.get("annotations", {}))
    name = f"localhost/veil:{newest['digest'][-12:]}"
    named = newest | {"annotations": {"io.containerd.image.name": name}}
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: _load(node, layout, named, cluster.directory / f"{node.name}-veil.tar"), cluster.nodes))
    return name


def _load(node: KubernetesMachine, layout: Path, described: Obj, archive: Path) -> None:
    manifest = json.loads((layout / _blob(described)).read_text())
    there = node.run("ctr", "--namespace=k8s.io", "content", "list", "--quiet").split()
    lacking = [layer for layer in manifest["layers"] if layer["digest"] not in there]
    index = json.dumps({"schemaVersion": 2, "manifests": [described]}).encode()
    with tarfile.open(archive, "w") as tar:
        for path in ("oci-layout", *map(_blob, (described, manifest["config"], *lacking))):
            tar.add(layout / path, path)
        entry = tarfile.TarInfo("index.json")
        entry.size = len(index)
        tar.addfile(entry, io.BytesIO(index))
    node.run("ctr", "--namespace=k8s.io", "images", "import", str(archive))
    archive.unlink()


def _blob(described: Obj) -> str:
    return f"blobs/{described['digest'].replace(':', '/')}"
