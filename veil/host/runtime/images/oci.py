"""Reads OCI image documents: which manifest of an index is ours, and what a manifest points at.

Pure. Whatever a registry or an archive says is checked here for shape and limits before anything is fetched by it.
Source: the OCI image specification 1.1 and Docker's schema 2, which uses other media types for the same things.
"""

import base64
import hashlib
import json
import platform
import re
from collections.abc import AsyncGenerator, AsyncIterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Protocol

from veil.errors import DigestMismatch, ImageUnavailable
from veil.model.released.sentences import NO_SUCH_PLATFORM

MAX_MANIFEST_BYTES = 4 << 20
MAX_CONFIG_BYTES = 4 << 20
MAX_LAYERS = 127
MAX_LAYER_BYTES = 64 << 30
MAX_INDEXES = 4
"""How many indexes may lie one in the other, with the one that an archive begins with."""

INDEX_TYPES = ("application/vnd.oci.image.index.v1+json", "application/vnd.docker.distribution.manifest.list.v2+json")
MANIFEST_TYPES = ("application/vnd.oci.image.manifest.v1+json", "application/vnd.docker.distribution.manifest.v2+json")

CONFIG_TYPES = (
    "application/vnd.oci.image.config.v1+json",
    "application/vnd.docker.container.image.v1+json",
    "application/octet-stream",
    "application/json",
    "text/html",
    "",
)
"""A config that describes a container has one of these types. The last four are on images that old registries and Docker versions
wrote.
"""

_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")
_OTHER_DIGEST = re.compile(r"([a-z0-9]+(?:[+._-][a-z0-9]+)*):[a-zA-Z0-9=_-]+")
_MACHINES = {"x86_64": "amd64", "x86-64": "amd64", "aarch64": "arm64"}
_BASELINE_VARIANTS = {"amd64": "v1", "arm64": "v8"}
"""The variant that every machine of this architecture can run."""


@dataclass(frozen=True, slots=True)
class Descriptor:
    """Names a blob or another document by its digest."""

    media_type: str
    digest: str
    size_bytes: int
    data: bytes = field(default=b"", repr=False)
    """The content itself, where the document has it and it is the right one."""


@dataclass(frozen=True, slots=True)
class Manifest:
    """One platform's image: its own bytes and what it is made of, layers from the bottom up."""

    descriptor: Descriptor
    raw: bytes
    config: Descriptor
    layers: tuple[Descriptor, ...]
    indexes: tuple[str, ...] = ()
    """The digests of the indexes that led to it."""


class ImageSource(Protocol):
    """Where an image comes from: a registry, an archive or a home node."""

    async def root(self) -> tuple[bytes, str]:
        """Returns the document the image's name stands for, and its media type."""
        ...

    async def document(self, descriptor: Descriptor) -> bytes:
        """Returns a manifest or index by digest. Not yet verified."""
        ...

    def blob(self, descriptor: Descriptor) -> AsyncIterator[bytes]:
        """Yields a config or layer in pieces. Not yet verified."""
        ...


def sha256(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


async def resolve(source: ImageSource, name: str) -> Manifest:
    """Returns this machine's manifest of the image, through its indexes. Raises ImageUnavailable, DigestMismatch."""
    raw, media_type = await source.root()
    document = _parse(raw, name)
    media_type = document.get("mediaType") or media_type
    indexes = []
    for _ in range(MAX_INDEXES):
        if media_type not in INDEX_TYPES and "manifests" not in document:
            break
        indexes.append(sha256(raw))
        chosen = _choose(document, name)
        raw = chosen.data or await source.document(chosen)
        if sha256(raw) != chosen.digest:
            raise DigestMismatch(
                f"image {name}: manifest {chosen.digest} arrived with the digest {sha256(raw)}", hint="do not use this registry"
            )
        document = _parse(raw, name)
        media_type = chosen.media_type
    return replace(_manifest(document, raw, media_type, name), indexes=tuple(indexes))


async def verified(source: ImageSource, blob: Descriptor) -> AsyncGenerator[bytes]:
    """Yields a blob in pieces, and no more than its size. Raises DigestMismatch at the end if size or digest is wrong."""
    if blob.data:
        yield blob.data
        return
    hasher = hashlib.sha256()
    size_bytes = 0
    async for chunk in source.blob(blob):
        if (size_bytes := size_bytes + len(chunk)) > blob.size_bytes:
            break
        hasher.update(chunk)
        yield chunk
    if (size_bytes, f"sha256:{hasher.hexdigest()}") != (blob.size_bytes, blob.digest):
        raise DigestMismatch(f"the image's part {blob.digest} is damaged", hint="save the image again, and load it")


def _manifest(document: dict[str, Any], raw: bytes, media_type: str, name: str) -> Manifest:
    layers = document.get("layers")
    if not isinstance(layers, list) or not isinstance(document.get("config"), dict):
        raise ImageUnavailable(
            f"image {name}: this is not an image manifest ({media_type})", hint="use an OCI or Docker schema 2 image"
        )
    if (kind := str(document["config"].get("mediaType") or "")) not in CONFIG_TYPES:
        raise ImageUnavailable(
            f"image {name} is not a container image, but {document.get('artifactType') or kind}",
            hint="use the name of a container image",
        )
    if len(layers) > MAX_LAYERS:
        raise ImageUnavailable(f"image {name} has {len(layers)} layers", hint=f"at most {MAX_LAYERS} are possible")
    return Manifest(
        descriptor=Descriptor(media_type if media_type in MANIFEST_TYPES else MANIFEST_TYPES[0], sha256(raw), len(raw)),
        raw=raw,
        config=_descriptor(document["config"], name, MAX_CONFIG_BYTES),
        layers=tuple(_descriptor(layer, name, MAX_LAYER_BYTES) for layer in layers),
    )


def _choose(index: dict[str, Any], name: str) -> Descriptor:
    """Returns the index's entry for Linux on this architecture, or else one without a platform. Raises ImageUnavailable.

    Among several variants of the processor it takes the lowest, which runs on every machine of the architecture.
    """
    wanted = architecture()
    listed = index.get("manifests") or []
    if not isinstance(listed, list):
        raise ImageUnavailable(f"image {name}: its index has no list of manifests", hint="build and push the image again")
    entries = [entry for entry in listed if isinstance(entry, dict) and _is_image(entry)]
    if not all(isinstance(entry.get("platform") or {}, dict) for entry in entries):
        raise ImageUnavailable(f"image {name}: its index has a malformed platform", hint="build and push the image again")
    fitting = [entry for entry in entries if _platform(entry) == f"linux/{wanted}"]
    ours = sorted(fitting, key=lambda entry: _variant(entry, wanted)) or [entry for entry in entries if not entry.get("platform")]
    if not ours:
        available = ", ".join(sorted({_platform(entry) for entry in entries})) or "nothing"
        raise ImageUnavailable(
            f"image {name} {NO_SUCH_PLATFORM}{wanted}, only for {available}", hint="use an image for this machine"
        )
    return _descriptor(ours[0], name, MAX_MANIFEST_BYTES)


def _is_image(entry: Mapping[str, Any]) -> bool:
    """True if an index's entry is an image or another index. An index may also list signatures and other artifacts."""
    types = ("", *INDEX_TYPES, *MANIFEST_TYPES)
    return (entry.get("mediaType") or "") in types and (entry.get("artifactType") or "") in CONFIG_TYPES


def _platform(entry: Mapping[str, Any]) -> str:
    """Returns an entry's platform as text, such as ``linux/amd64``.

    Required ``os.features`` are appended, so that such an entry never matches: this machine offers no named features.
    """
    declared: Mapping[str, Any] = entry.get("platform") or {}
    machine = str(declared.get("architecture") or "unknown")
    text = f"{declared.get('os') or 'linux'}/{_MACHINES.get(machine, machine)}"
    if features := declared.get("os.features"):
        text += f" with {', '.join(map(str, features)) if isinstance(features, list) else features}"
    return text


def _variant(entry: Mapping[str, Any], machine: str) -> list[int]:
    """Returns a key that sorts an entry's processor variant, with the baseline first."""
    variant = str(entry["platform"].get("variant") or "")
    return [] if variant == _BASELINE_VARIANTS.get(machine) else [int(part) for part in re.findall(r"\d+", variant)]


def architecture() -> str:
    """Returns this machine's architecture in the words of Go and OCI."""
    return _MACHINES.get(platform.machine(), platform.machine())


def _descriptor(value: Any, name: str, max_bytes: int) -> Descriptor:
    try:
        digest = value["digest"]
        size = value["size"]
        if _DIGEST.fullmatch(digest) and isinstance(size, int) and 0 <= size <= max_bytes:
            return Descriptor(str(value.get("mediaType") or ""), digest, size, _embedded(value.get("data"), digest, size))
        other = _OTHER_DIGEST.fullmatch(digest)
    except KeyError, TypeError:
        other = None
    if other and other[1] != "sha256":
        raise ImageUnavailable(f"image {name}: its digests are {other[1]}", hint="build the image with sha256, which Veil checks")
    raise ImageUnavailable(f"image {name}: a descriptor is malformed or over {max_bytes} bytes", hint="rebuild the image")


def _embedded(text: Any, digest: str, size: int) -> bytes:
    """Returns the content that a descriptor embeds; empty if it is missing or wrong, so that the caller fetches it."""
    try:
        data = base64.b64decode(text or "", validate=True)
    except TypeError, ValueError:
        return b""
    return data if len(data) == size and sha256(data) == digest else b""


def _parse(raw: bytes, name: str) -> dict[str, Any]:
    if len(raw) > MAX_MANIFEST_BYTES:
        raise ImageUnavailable(f"image {name}: manifest over {MAX_MANIFEST_BYTES} bytes", hint="this image cannot be used")
    try:
        document = json.loads(raw)
    except ValueError:
        document = None
    if not isinstance(document, dict):
        raise ImageUnavailable(f"image {name}: its manifest is not a JSON object", hint="the registry or archive is broken")
    return document
