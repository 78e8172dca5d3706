"""Reads an image's config as the OCI image specification says.

The config is not trusted, so any field may have the wrong type. Veil accepts what Docker accepts, and refuses the rest with the
field's name. Fields that are not read here mean nothing to a container. Source: the OCI image specification 1.1, config.md and
conversion.md.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from veil.errors import ImageUnavailable
from veil.host.runtime.images.oci import ImageSource, Manifest, verified

MAX_VOLUMES = 100
"""How many volumes an image may name: each can become a mount."""

_DIFF_ID = re.compile(r"sha256:[0-9a-f]{64}")


@dataclass(frozen=True, slots=True)
class ImageConfig:
    """An image's config, with the ``diff_ids`` of the unpacked layers from the bottom up.

    ``defaults`` are the settings that a process gets unless its container sets others.
    """

    diff_ids: tuple[str, ...]
    defaults: dict[str, Any]


def parse_config(document: Mapping[str, Any], name: str) -> ImageConfig:
    """Returns an image's config, whose ``defaults`` have the specification's names and no others. Raises ImageUnavailable."""
    if (system := str(document.get("os") or "linux").lower()) != "linux":
        raise ImageUnavailable(f"image {name} is for {system}", hint="use an image for linux")
    config = _object(document, "config", name)
    return ImageConfig(
        diff_ids=_diff_ids(document, name),
        defaults={
            "User": str(config.get("User") or ""),
            "Env": [line for line in _string_list(config, "Env", name) if line.find("=") > 0],
            "Entrypoint": _string_list(config, "Entrypoint", name),
            "Cmd": _string_list(config, "Cmd", name),
            "WorkingDir": _absolute(str(config.get("WorkingDir") or "")),
            "StopSignal": str(config.get("StopSignal") or ""),
            "Volumes": _volumes(config, name),
        },
    )


async def config_of(source: ImageSource, manifest: Manifest, name: str) -> ImageConfig:
    """Fetches the config of a manifest. Raises ImageUnavailable, DigestMismatch."""
    raw = b"".join([chunk async for chunk in verified(source, manifest.config)])
    try:
        document = json.loads(raw)
    except ValueError:
        document = None
    config = parse_config(document if isinstance(document, dict) else {}, name)
    if len(config.diff_ids) != len(manifest.layers):
        raise ImageUnavailable(f"image {name}: its config does not match its layers", hint="rebuild the image")
    return config


def _diff_ids(document: Mapping[str, Any], name: str) -> tuple[str, ...]:
    rootfs = _object(document, "rootfs", name)
    diff_ids = rootfs.get("diff_ids")
    if not isinstance(diff_ids, list) or not all(
        isinstance(diff_id, str) and _DIFF_ID.fullmatch(diff_id) for diff_id in diff_ids
    ):
        raise ImageUnavailable(f"image {name}: its config names no layers", hint="this is not a container image, or it is broken")
    if (kind := rootfs.get("type") or "layers") != "layers":
        raise ImageUnavailable(f"image {name}: its file system is of the unknown type {kind!r}", hint="rebuild the image")
    return tuple(diff_ids)


def _volumes(config: Mapping[str, Any], name: str) -> list[str]:
    paths = [_absolute(path) for path in _object(config, "Volumes", name)]
    if len(paths) > MAX_VOLUMES:
        raise ImageUnavailable(f"image {name} has {len(paths)} volumes", hint=f"at most {MAX_VOLUMES} are possible")
    return paths


def _absolute(path: str) -> str:
    """Returns the path from the root, as a Dockerfile's first WORKDIR is read."""
    return path if path.startswith("/") or not path else f"/{path}"


def _string_list(config: Mapping[str, Any], field: str, name: str) -> list[str]:
    """Returns a field that is a list of strings. A single string counts as one word, as it does for Docker."""
    value = config.get(field) or []
    words = [value] if isinstance(value, str) else value
    if not isinstance(words, list) or not all(isinstance(word, str) for word in words):
        raise ImageUnavailable(f"image {name}: {field} in its config is not a list of strings", hint="rebuild the image")
    return words


def _object(document: Mapping[str, Any], field: str, name: str) -> Mapping[str, Any]:
    value = document.get(field) or {}
    if not isinstance(value, dict):
        raise ImageUnavailable(f"image {name}: {field} in its config is not an object", hint="rebuild the image")
    return value
