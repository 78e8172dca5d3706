"""Veil's own image, built from this checkout and given to a cluster's machines without a registry."""

import compileall
import io
import json
import subprocess
import tarfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.kubernetes.cluster import Kubernetes
from bench.kubernetes.machine import KubernetesMachine
from veil.base.types import Obj
from veil.host.runtime.images.layout_writer import CONFIG_TYPE, LAYER_TYPE, LayoutWriter

CHECKOUT = Path(__file__).parents[2]
LAYOUT = "dist/image"
PACKAGE = "opt/veil/lib/python3.14/site-packages/veil"


def build_veil(checkout: Path = CHECKOUT) -> Path:
    """Returns the image's OCI layout. A first build fetches packages, so call it before this thread enters a wire."""
    subprocess.run([checkout / "packaging/image/build", checkout / LAYOUT], check=True)
    return checkout / LAYOUT


def load_veil(cluster: Kubernetes, layout: Path) -> str:
    """Gives every node the layers that it lacks, and returns the image's name, which changes with the code."""
    newest = _newest(layout)
    name = f"localhost/veil:{newest['digest'][-12:]}"
    named = newest | {"annotations": {"io.containerd.image.name": name}}
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: _load(node, layout, named, cluster.directory / f"{node.name}-veil.tar"), cluster.nodes))
    return name


def load_code(cluster: Kubernetes, layout: Path, checkout: Path) -> str:
    """Gives every node the image with one more layer, the checkout's present code, and returns its name.

    That takes seconds, and a build a minute. The nodes need the image from :func:`load_veil` first.
    """
    manifest = json.loads((layout / _blob(_newest(layout))).read_text())
    config = json.loads((layout / _blob(manifest["config"])).read_text())
    compileall.compile_dir(checkout / "veil", quiet=1)
    code, archive = io.BytesIO(), cluster.directory / "code.tar"
    with tarfile.open(fileobj=code, mode="w") as tar:
        tar.add(checkout / "veil", PACKAGE)
    with archive.open("wb") as file, LayoutWriter(file) as out:
        layer = out.add(LAYER_TYPE, code)
        config["rootfs"]["diff_ids"].append(layer["digest"])
        platform = {key: config[key] for key in ("architecture", "os")}
        out.finish(out.add_json(CONFIG_TYPE, config), [*manifest["layers"], layer], platform=platform)
    cluster.load(name := f"localhost/veil:{str(layer['digest'])[-12:]}", archive)
    return name


def _newest(layout: Path) -> Obj:
    manifests: list[Obj] = json.loads((layout / "index.json").read_text())["manifests"]
    (newest,) = (one for one in manifests if "org.opencontainers.image.ref.name" in one.get("annotations", {}))
    return newest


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
