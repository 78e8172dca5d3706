"""The OCI image specification 1.1, field by field: what Veil does with each, and what shows it.

Rows are in the order of config.md, image-index.md, descriptor.md, manifest.md and layer.md. Layers are unpacked by containerd, so
their rows name tests that look at it.
"""

import asyncio
import json
from base64 import b64encode
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.unit.docs.proofs import missing
from tests.unit.host.runtime.images.documents import BLOB, Documents, entry, manifest
from veil.errors import ImageUnavailable
from veil.host.runtime.containerd.spec import User, runtime_spec
from veil.host.runtime.containerd.user import resolve_user
from veil.host.runtime.images.config import MAX_VOLUMES, ImageConfig, parse_config
from veil.host.runtime.images.oci import INDEX_TYPES, MANIFEST_TYPES, Manifest, architecture, resolve, sha256
from veil.host.runtime.ports import ContainerSpec, Mount
from veil.host.runtime.signals import stop_signal


class Row(NamedTuple):
    """``shown`` gives ``wanted``."""

    field: str
    does: str
    shown: Callable[[], Any]
    wanted: Any


def refusal(ask: Callable[[], Any]) -> str:
    with pytest.raises(ImageUnavailable) as caught:
        ask()
    return caught.value.message


def parse(**fields: Any) -> ImageConfig:
    """An image's config with these fields."""
    layers = {"type": "layers", "diff_ids": [BLOB["digest"]]}
    return parse_config({"os": "linux", "architecture": "amd64", "config": {"Cmd": ["run"]}, "rootfs": layers, **fields}, "i")


def container(config: dict[str, Any], **changes: Any) -> dict[str, Any]:
    """What runc gets of an image with this ``config``."""
    spec = ContainerSpec(id="a", image="i", stdout=Path("/o"), stderr=Path("/e"), **changes)
    return runtime_spec(spec, parse(config={"Cmd": ["run"], **config}).defaults, User(5, 6), "/c/a")


def process(**config: Any) -> dict[str, Any]:
    found: dict[str, Any] = container(config)["process"]
    return found


def in_memory(volumes: Any, **changes: Any) -> set[str]:
    """Where a container has something in memory that a plain one has not."""
    mounts = container({"Volumes": volumes}, **changes)["mounts"]
    return {one["destination"] for one in mounts if one["type"] == "tmpfs"} - {"/dev", "/dev/shm", "/run"}


def unread(field: str, does: str, value: Any) -> Row:
    """With the field all is as without it."""
    if field.startswith("config."):
        return Row(field, does, lambda: container({field.removeprefix("config."): value}), container({}))
    return Row(field, does, lambda: parse(**{field: value}), parse())


CONFIG = [
    unread("created", "not read", "2015-10-31T22:22:56.015925234Z"),
    unread("author", "not read", "somebody"),
    unread(
        "architecture", "not read, as in Docker: a machine may be able to run others, and some images name a wrong one", "s390x"
    ),
    Row("os", "only linux runs", lambda: refusal(lambda: parse(os="windows")), "image i is for windows"),
    unread("os.version", "not read: linux has none", "10.0.14393.1066"),
    unread("os.features", "not read here, but in the index, where there is a choice", ["win32k"]),
    unread("variant", "not read here, but in the index, where there is a choice", "v8"),
    Row("config", "may be missing or null", lambda: parse(config=None), parse(config={})),
    Row("config.User", "a number without a group has the group of its passwd entry", lambda: resolve_user("7:8", ()), User(7, 8)),
    unread("config.ExposedPorts", "not read: a template says which ports are published", {"8080/tcp": {}}),
    Row("config.Env", "as it stands", lambda: process(Env=["PATH=/x", "A=b=c", "E="])["env"], ["PATH=/x", "A=b=c", "E="]),
    Row("config.Env", "what sets nothing is left out", lambda: process(Env=["PATH=/x", "A", "=b"])["env"], ["PATH=/x"]),
    Row("config.Entrypoint", "before Cmd", lambda: process(Entrypoint=["e"], Cmd=["c", "d"])["args"], ["e", "c", "d"]),
    Row("config.Entrypoint", "a text is one word", lambda: process(Entrypoint="/my run", Cmd=None)["args"], ["/my run"]),
    Row(
        "config.Entrypoint",
        "anything else is refused",
        lambda: refusal(lambda: process(Entrypoint=[1])),
        "image i: Entrypoint in its config is not a list of strings",
    ),
    Row("config.Cmd", "runs where there is no Entrypoint", lambda: process(Cmd=["c"])["args"], ["c"]),
    Row("config.Volumes", "nothing: all of the root can be written", lambda: in_memory({"/data": {}}), set()),
    Row(
        "config.Volumes",
        "in memory where the root is read-only, but not over or below what is mounted",
        lambda: in_memory(
            {"/data": {}, "/data/x": {}, "rel": {}, "/own/x": {}, "/proc/x": {}, "/": {}},
            read_only_root=True,
            mounts=(Mount(source=Path("/s"), destination="/own"),),
        ),
        {"/data", "/rel"},
    ),
    Row(
        "config.Volumes",
        "a bounded number",
        lambda: refusal(lambda: parse(config={"Volumes": {f"/{i}": {} for i in range(MAX_VOLUMES + 1)}})),
        "image i has 101 volumes",
    ),
    Row("config.WorkingDir", "as it stands", lambda: process(WorkingDir="/home/x/")["cwd"], "/home/x/"),
    Row("config.WorkingDir", "from the root when it is relative", lambda: process(WorkingDir="app")["cwd"], "/app"),
    Row("config.WorkingDir", "the root when there is none", lambda: process(WorkingDir="")["cwd"], "/"),
    unread(
        "config.Labels", "not read: runtimes act on annotations, and the image is a stranger's", {"org.systemd.property.X": "1"}
    ),
    Row(
        "config.StopSignal",
        "the first signal",
        lambda: stop_signal(parse(config={"StopSignal": "SIGRTMIN+3"}).defaults["StopSignal"]),
        37,
    ),
    unread("config.ArgsEscaped", "not read: of Windows", True),
    unread("config.Memory", "reserved", 1),
    unread("config.MemorySwap", "reserved", 1),
    unread("config.CpuShares", "reserved", 1),
    unread("config.Healthcheck", "reserved: a template has probes", {"Test": ["CMD", "x"]}),
    Row("rootfs", "needed", lambda: refusal(lambda: parse(rootfs=None)), "image i: its config names no layers"),
    Row(
        "rootfs.type",
        "layers, and no other",
        lambda: refusal(lambda: parse(rootfs={"type": "new", "diff_ids": []})),
        "image i: its file system is of the unknown type 'new'",
    ),
    Row("rootfs.diff_ids", "compared with what each layer unpacks to", lambda: parse().diff_ids, (BLOB["digest"],)),
    Row(
        "rootfs.diff_ids",
        "refused when they are none",
        lambda: refusal(lambda: parse(rootfs={"diff_ids": ["x"]})),
        "image i: its config names no layers",
    ),
    unread("history", "not read, with all its fields", [{"created_by": "x", "empty_layer": True}]),
    unread("any other", "not read", {"x": 1}),
]


def read(document: Any, *others: bytes) -> Manifest:
    """What comes of a registry's answer ``document``."""
    source = Documents(document, "", **{str(i): data for i, data in enumerate(others)})
    return asyncio.run(resolve(source, "i"))


OURS, OTHER, THIRD = (json.dumps(manifest(annotations={"n": name})).encode() for name in ("ours", "other", "third"))


def chosen(*entries: dict[str, Any], **fields: Any) -> bytes:
    """Of an index with these entries."""
    return read({"schemaVersion": 2, "manifests": list(entries), **fields}, OURS, OTHER, THIRD).raw


def on(data: bytes, **platform: Any) -> dict[str, Any]:
    """An entry for this machine, with more in its platform."""
    plain = entry(data, architecture())
    return {**plain, "platform": {**plain["platform"], **platform}}


def bare(data: bytes, /, **fields: Any) -> dict[str, Any]:
    """An entry without a platform."""
    return {"mediaType": MANIFEST_TYPES[0], "digest": sha256(data), "size": len(data), **fields}


NESTED = json.dumps({"manifests": [on(OURS)]}).encode()

INDEX = [
    Row("schemaVersion", "not read", lambda: chosen(on(OURS), schemaVersion=3), OURS),
    Row("mediaType", "may be missing: an index has manifests", lambda: chosen(on(OURS)), OURS),
    Row("artifactType", "not read: the entries say what they are", lambda: chosen(on(OURS), artifactType="a/b"), OURS),
    Row("manifests", "the first that fits", lambda: chosen(entry(OTHER, "s390x"), on(OURS), on(THIRD)), OURS),
    Row(
        "manifests",
        "may be empty",
        lambda: refusal(lambda: chosen()),
        f"image i does not exist for linux/{architecture()}, only for nothing",
    ),
    Row("manifests.mediaType", "an unknown one is passed over", lambda: chosen(bare(OTHER, mediaType="a/xml"), bare(OURS)), OURS),
    Row(
        "manifests.mediaType",
        "an index in an index",
        lambda: read({"manifests": [entry(OTHER, "s390x"), bare(NESTED, mediaType=INDEX_TYPES[0])]}, NESTED, OURS).raw,
        OURS,
    ),
    Row("manifests.platform", "may be missing, if no other fits", lambda: chosen(bare(OTHER), on(OURS)), OURS),
    Row(
        "manifests.platform.architecture",
        "in the words of Go; those of uname are understood",
        lambda: chosen(entry(OTHER, "s390x"), on(OURS, architecture={"amd64": "x86_64", "arm64": "aarch64"}[architecture()])),
        OURS,
    ),
    Row("manifests.platform.os", "only linux", lambda: chosen(on(OTHER, os="windows"), on(OURS)), OURS),
    Row("manifests.platform.os.version", "not read", lambda: chosen(on(OURS, **{"os.version": "1"}), on(OTHER)), OURS),
    Row(
        "manifests.platform.os.features",
        "each is needed, and Veil has none",
        lambda: chosen(on(OTHER, **{"os.features": ["erofs"]}), on(OURS)),
        OURS,
    ),
    Row(
        "manifests.platform.variant",
        "the plainest, which every machine can run",
        lambda: chosen(on(OTHER, variant="v9"), on(OURS, variant={"amd64": "v1", "arm64": "v8"}[architecture()]), on(THIRD)),
        OURS,
    ),
    Row("manifests.platform.features", "reserved", lambda: chosen(on(OURS, features=["x"]), on(OTHER)), OURS),
    Row("subject", "not read", lambda: chosen(on(OURS), subject=BLOB), OURS),
    Row("annotations", "not read", lambda: chosen(on(OURS), annotations={"a": "b"}), OURS),
]


def layer(**fields: Any) -> Any:
    """A manifest's only layer, with these fields."""
    return read(manifest(layers=[{**BLOB, **fields}])).layers[0]


MALFORMED = f"image i: a descriptor is malformed or over {64 << 30} bytes"

DESCRIPTOR = [
    Row("mediaType", "passed on to containerd", lambda: layer(mediaType="a/b").media_type, "a/b"),
    Row(
        "digest",
        "sha256, which is checked",
        lambda: refusal(lambda: layer(digest="sha512:ab")),
        "image i: its digests are sha512",
    ),
    Row("digest", "of the right form", lambda: refusal(lambda: layer(digest="sha256:AB")), MALFORMED),
    Row("size", "checked, and bounded", lambda: refusal(lambda: layer(size=-1)), MALFORMED),
    Row(
        "urls", "never asked: a stranger's image would choose where a node connects to", lambda: layer(urls=["http://x"]), layer()
    ),
    Row("annotations", "not read", lambda: layer(annotations={"a": "b"}), layer()),
    Row(
        "data",
        "spares the request",
        lambda: layer(digest=sha256(b"{}"), size=2, data=b64encode(b"{}").decode()).data,
        b"{}",
    ),
    Row("data", "fetched all the same when it is not the content", lambda: layer(data=b64encode(b"abc").decode()).data, b""),
    Row("data", "in an index, too", lambda: read({"manifests": [bare(OURS, data=b64encode(OURS).decode())]}).raw, OURS),
    Row("artifactType", "what is no image is passed over", lambda: chosen(bare(OTHER, artifactType="a/sbom"), bare(OURS)), OURS),
]

EMPTY = {"mediaType": "application/vnd.oci.empty.v1+json", "digest": sha256(b"{}"), "size": 2, "data": "e30="}

MANIFEST = [
    Row("schemaVersion", "not read", lambda: read(manifest(schemaVersion=3)).layers, read(manifest()).layers),
    Row("mediaType", "may be missing", lambda: read(manifest()).descriptor.media_type, MANIFEST_TYPES[0]),
    Row(
        "artifactType",
        "not read where the config is a container's",
        lambda: read(manifest(artifactType="a/b")).layers,
        read(manifest()).layers,
    ),
    Row("config", "needed", lambda: refusal(lambda: read(manifest(config=None))), "image i: this is not an image manifest ()"),
    Row(
        "config.mediaType",
        "what describes no container is not read, and nothing of it is fetched",
        lambda: refusal(lambda: read(manifest(config={**BLOB, "mediaType": "application/vnd.cncf.helm.config.v1+json"}))),
        "image i is not a container image, but application/vnd.cncf.helm.config.v1+json",
    ),
    Row(
        "config, empty",
        "named by the artifact's type",
        lambda: refusal(lambda: read(manifest(config=EMPTY, layers=[EMPTY], artifactType="a/b"))),
        "image i is not a container image, but a/b",
    ),
    Row(
        "layers",
        "from the bottom up",
        lambda: [one.size_bytes for one in read(manifest(layers=[BLOB, {**BLOB, "size": 4}])).layers],
        [3, 4],
    ),
    Row("subject", "not read", lambda: read(manifest(subject=BLOB)).layers, read(manifest()).layers),
    Row("annotations", "not read", lambda: read(manifest(annotations={"a": "b"})).layers, read(manifest()).layers),
]

LAYER = {
    "tar, +gzip, +zstd": "tests/integration/runtime/test_containerd_layers.py::test_layers_of_every_kind_on_one_another",
    "non-distributable": "tests/integration/runtime/test_containerd_layers.py::test_layers_of_every_kind_on_one_another",
    "file types": "tests/integration/runtime/test_containerd_layers.py::test_attributes_and_kinds_of_files",
    "file attributes": "tests/integration/runtime/test_containerd_layers.py::test_attributes_and_kinds_of_files",
    "hardlinks": "tests/integration/runtime/test_containerd_layers.py::test_attributes_and_kinds_of_files",
    "changes over existing files": "tests/integration/runtime/test_containerd_layers.py::test_what_is_there_is_replaced",
    "whiteouts": "tests/integration/runtime/test_containerd_layers.py::test_whiteouts",
    "opaque whiteouts": "tests/integration/runtime/test_containerd_layers.py::test_whiteouts",
}

DOCUMENTS = {"config": CONFIG, "index": INDEX, "descriptor": DESCRIPTOR, "manifest": MANIFEST}


@pytest.mark.parametrize(
    "row", [pytest.param(row, id=f"{name} {row.field}: {row.does}") for name, rows in DOCUMENTS.items() for row in rows]
)
def test_field(row: Row) -> None:
    assert row.shown() == row.wanted


def test_layers_are_looked_at_in_containers() -> None:
    assert not missing(LAYER.values())
