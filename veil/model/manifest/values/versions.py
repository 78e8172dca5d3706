"""Parses ranges of versions: ``^1.2``, ``~1.2.3``, ``1.x``, ``>=1.2 <3``, ``1.2 - 1.9``, ``a || b``.

A pre-release is in a range only if that part of the range names one.
"""

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from semver import Version

from veil.errors import InvalidInput

_COMPARE: dict[str, Callable[[int], bool]] = {
    "<": lambda order: order < 0,
    "<=": lambda order: order <= 0,
    ">": lambda order: order > 0,
    ">=": lambda order: order >= 0,
    "=": lambda order: order == 0,
}
_PARTIAL = r"v?(\d+|[xX*])(?:\.(\d+|[xX*]))?(?:\.(\d+|[xX*]))?(?:-([0-9A-Za-z.-]+))?(?:\+[0-9A-Za-z.-]+)?"
_TERM = re.compile(rf"(\^|~>?|[<>]?=|[<>])?{_PARTIAL}")
_SPACE_AFTER_SIGN = re.compile(r"(?<=[<>=~^])\s+")
_BETWEEN = re.compile(rf"\s*({_PARTIAL})\s+-\s+({_PARTIAL})\s*")


class _Bound(NamedTuple):
    sign: str
    version: Version

    def holds(self, version: Version) -> bool:
        return _COMPARE[self.sign](version.compare(self.version))


class VersionRange:
    """Parses a range of versions. Raises InvalidInput for what is not a range."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._choices = [_bounds(choice, text) for choice in text.split("||")]

    def __contains__(self, version: Version) -> bool:
        return any(
            all(bound.holds(version) for bound in bounds) and (names_prerelease or not version.prerelease)
            for bounds, names_prerelease in self._choices
        )

    def __str__(self) -> str:
        return self._text


def version_of(tag: str) -> Version | None:
    """Returns the version that a tag names (``1.2.3`` or ``v1.2.3``)."""
    try:
        return Version.parse(tag.removeprefix("v"))
    except ValueError:
        return None


def _bounds(choice: str, text: str) -> tuple[list[_Bound], bool]:
    """Returns the bounds that all have to hold, and whether one that the user wrote is a pre-release."""
    if between := _BETWEEN.fullmatch(choice):
        choice = f">={between.group(1)} <={between.group(6)}"
    terms = [_TERM.fullmatch(term) for term in _SPACE_AFTER_SIGN.sub("", choice.replace(",", " ")).split()]
    bounds: list[_Bound] = []
    names_prerelease = False
    for term in terms or [None]:
        if term is None:
            raise _not_a_range(text)
        sign, *parts, pre = term.groups()
        numbers = [int(part) for part in _leading_numbers(parts)]
        if pre and len(numbers) < 3:
            raise _not_a_range(text)
        names_prerelease = names_prerelease or bool(pre)
        bounds += _expanded((sign or "=").replace("~>", "~"), numbers, pre)
    return bounds, names_prerelease


def _leading_numbers(parts: list[str | None]) -> Iterator[str]:
    for part in parts:
        if part is None or part in "xX*":
            return
        yield part


def _expanded(sign: str, numbers: list[int], pre: str | None) -> Iterator[_Bound]:
    """Returns a term as plain bounds. ``numbers`` are the one to three that were written; none for ``*``."""
    if not numbers:
        if sign in ("<", ">"):
            yield _Bound("<", Version(0, 0, 0, "0"))  # no version is below this one
        return
    low = _version(numbers, pre)
    partial = len(numbers) < 3
    match sign:
        case "^":
            fixed = next((place for place, number in enumerate(numbers) if number), len(numbers) - 1)
            yield from (_Bound(">=", low), _after(numbers[: fixed + 1]))
        case "~":
            yield from (_Bound(">=", low), _after(numbers[:2]))
        case "=" if partial:
            yield from (_Bound(">=", low), _after(numbers))
        case "<=" if partial:
            yield _after(numbers)
        case ">" if partial:
            yield _Bound(">=", _after(numbers).version.replace(prerelease=None))
        case "<" if not pre:
            yield _Bound("<", low.replace(prerelease="0"))  # 2.0.0-rc.1 comes before 2.0.0, and is not meant by <2.0.0
        case _:
            yield _Bound(sign, low)


def _version(numbers: list[int], pre: str | None) -> Version:
    major, minor, patch = (*numbers, 0, 0)[:3]
    return Version(major, minor, patch, pre)


def _after(numbers: list[int]) -> _Bound:
    """Returns the bound before the first version, pre-releases too, in which the last of these numbers is higher."""
    raised = [*numbers[:-1], numbers[-1] + 1]
    return _Bound("<", _version(raised, "0"))


def _not_a_range(text: str) -> InvalidInput:
    return InvalidInput(f'{text!r} is not a range of versions, such as ^1.2, ~1.2.3 or ">=1.2 <2"')
