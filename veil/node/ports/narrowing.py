"""Hands out a part of the node with only the members of a protocol, so that a feature cannot reach the rest by mistake."""

from typing import TypeVar, cast

Part = TypeVar("Part")


class _Narrowed:
    __slots__ = ("_names", "_part")

    def __init__(self, part: object, names: frozenset[str]) -> None:
        self._part = part
        self._names = names

    def __dir__(self) -> frozenset[str]:
        return self._names

    def __getattr__(self, name: str) -> object:
        if name not in self._names:
            raise AttributeError(f"this port has no {name}")
        return getattr(self._part, name)


def narrowed(part: Part, protocol: type) -> Part:
    """Returns a view of ``part``. Its type is that of ``part``, so mypy checks it against the field that it is put into."""
    names = {*dir(protocol), *protocol.__annotations__}
    return cast(Part, _Narrowed(part, frozenset(name for name in names if not name.startswith("_"))))
