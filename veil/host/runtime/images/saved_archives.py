"""Turns users' archives into OCI image layouts: those of `docker save` before Docker 25, of `podman save`, and compressed ones.

Source: the Docker image specification 1.2, "combined image JSON and filesystem changeset format".
"""

import json
import tarfile
from pathlib import Path
from typing import IO, Any

from veil.errors import ImageUnavailable
from veil.host.runtime.images.layout_writer import CONFIG_TYPE, LAYER_TYPE, LayoutWriter

HINT = "give one image as `docker save`, `podman save` or `ctr images export` writes it"
_GZIP = b"\x1f\x8b"


def as_layout(archive: Path, scratch: Path) -> Path:
    """Returns ``archive`` itself if it is an OCI image layout, else one in the directory ``scratch``. Raises ImageUnavailable."""
    try:
        plain = archive if _is_plain(archive) else _rewrite_plain(archive, scratch / "plain.tar")
        with tarfile.open(plain, "r:") as tar:
            if "index.json" in tar.getnames():
                return plain
            return _convert(archive, tar, scratch / "layout.tar")
    except (OSError, EOFError, tarfile.TarError) as error:
        raise ImageUnavailable(f"{archive}: {error}", hint=HINT) from error


def _is_plain(archive: Path) -> bool:
    """False for a packed archive, and for one that `tar -C FOLDER .` wrote."""
    try:
        with tarfile.open(archive, "r:") as tar:
            return not any(name.startswith("./") for name in tar.getnames())
    except tarfile.ReadError:
        return False


def _rewrite_plain(archive: Path, into: Path) -> Path:
    with tarfile.open(archive, "r|*") as tar, tarfile.open(into, "w") as out:
        for member in tar:
            member.name = member.name.removeprefix("./")
            member.pax_headers = {}
            out.addfile(member, tar.extractfile(member) if member.isfile() else None)
    return into


def _convert(archive: Path, tar: tarfile.TarFile, into: Path) -> Path:
    try:
        images = json.load(_member(tar, "manifest.json"))
        if len(images) > 1:
            names = ", ".join(name for image in images for name in image["RepoTags"] or ["one without a name"])
            raise ImageUnavailable(f"{archive} holds several images: {names}", hint="save one at a time")
        _write(tar, images[0], into)
    except (KeyError, IndexError, TypeError, ValueError, AttributeError) as error:
        raise ImageUnavailable(f"{archive} holds no complete image: {error}", hint=HINT) from error
    return into


def _write(tar: tarfile.TarFile, image: dict[str, Any], into: Path) -> None:
    config = json.load(_member(tar, image["Config"]))
    with into.open("wb") as file, LayoutWriter(file) as out:
        config_descriptor = out.add(CONFIG_TYPE, _member(tar, image["Config"]))
        layers = []
        for name in image["Layers"]:
            layer = _member(tar, name)
            packed = layer.read(len(_GZIP)) == _GZIP
            layers.append(out.add(f"{LAYER_TYPE}+gzip" if packed else LAYER_TYPE, layer))
        platform = {"architecture": config["architecture"], "os": config["os"]}
        out.finish(config_descriptor, layers, platform=platform, name=next(iter(image["RepoTags"] or ()), ""))


def _member(tar: tarfile.TarFile, name: str) -> IO[bytes]:
    """Opens a file of the archive, also through a link, which is how a repeated layer is stored. Raises KeyError."""
    file = tar.extractfile(name)
    if file is None:
        raise KeyError(name)
    return file
