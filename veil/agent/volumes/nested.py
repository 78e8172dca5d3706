"""Volumes inside of volumes: a runtime makes no place for the inner one where the outer one is read-only, so the node does."""

from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import Any


def places_in(template: Mapping[str, Any], name: str) -> dict[str, bool]:
    """Where containers have others inside the volume ``name``: paths below it, and whether a file is to be there."""
    found: dict[str, bool] = {}
    files = {volume["name"]: _files_of(volume) for volume in template.get("volumes") or ()}
    for container in (one for kind in ("initContainers", "containers") for one in template.get(kind) or ()):
        mounts = [(PurePosixPath(one["mountPath"]), one) for one in container.get("volumeMounts") or ()]
        outer = [path for path, one in mounts if one["name"] == name and not one.get("subPath")]
        for path, one in mounts:
            for around in outer:
                if path != around and path.is_relative_to(around) and ".." not in path.parts:
                    found[str(path.relative_to(around))] = one.get("subPath") in files.get(one["name"], ())
    return found


def make_places(volume: Path, places: Mapping[str, bool]) -> None:
    """Blocks. Raises OSError."""
    for path, is_file in places.items():
        place = volume / path
        place.parent.mkdir(parents=True, exist_ok=True)
        if is_file:
            place.touch()
        else:
            place.mkdir(exist_ok=True)


def _files_of(volume: Mapping[str, Any]) -> set[str]:
    given = volume.get("config") or volume.get("secret") or {}
    return {*(given.get("files") or ()), *(given.get("binary") or ())}
