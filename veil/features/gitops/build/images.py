"""Gives containers the images that a kustomization names."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from veil.features.gitops.build.origins import BuiltObject, Origin
from veil.model.manifest.values.located import Path


class ImageName(NamedTuple):
    """Holds a reference taken apart; tag and digest may be empty."""

    name: str
    tag: str
    digest: str

    @classmethod
    def of(cls, text: str) -> ImageName:
        rest, _, digest = text.partition("@")
        name, colon, tag = rest.rpartition(":")
        return cls(rest, "", digest) if not colon or "/" in tag else cls(name, tag, digest)

    def __str__(self) -> str:
        return self.name + (f":{self.tag}" if self.tag else "") + (f"@{self.digest}" if self.digest else "")


def with_image(obj: BuiltObject, change: dict[str, Any], origin: Origin) -> tuple[BuiltObject, bool]:
    """Returns the object with one entry of `images`, and whether the entry matched any of its containers."""
    has_matched = False
    for path, text in list(_images(obj.value)):
        image = ImageName.of(text)
        if image.name == change["name"]:
            has_matched = True
            obj = obj.put(path, str(_changed(image, change)), origin)
    return obj, has_matched


def _changed(image: ImageName, change: dict[str, Any]) -> ImageName:
    """Applies one entry of `images`. A new tag or digest replaces both the old tag and the old digest."""
    tag = change.get("newTag", "")
    digest = change.get("digest", "")
    if tag or digest:
        image = ImageName(image.name, tag, digest)
    elif change.get("tagSuffix"):
        image = ImageName(image.name, image.tag + change["tagSuffix"], "")
    return image._replace(name=change.get("newName") or image.name)


def _images(value: Any, path: Path = ()) -> Iterator[tuple[Path, str]]:
    """Yields the images of all containers, wherever the kind has them."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from _images(item, (*path, index))
    if not isinstance(value, dict):
        return
    for name, below in value.items():
        if name in ("containers", "initContainers") and isinstance(below, list):
            for index, container in enumerate(below):
                if isinstance(container, dict) and isinstance(container.get("image"), str):
                    yield (*path, name, index, "image"), container["image"]
        else:
            yield from _images(below, (*path, name))
