"""Reads versions and ranges of charts as Helm does, with its oddities. Pure.

A GitSource's own ``ref.semver`` is stricter: see :mod:`veil.model.manifest.values.versions`.
Source: version.go and constraints.go of Masterminds/semver 3.5.
"""

import re
from typing import NamedTuple

from semver import Version

from veil.errors import InvalidInput

VERSION_MAX_CHARS = 250
"""The library accepts 255, with the missing zeros filled in."""

RANGE_MAX_CHARS = 512
"""Helm accepts no longer one."""

_PRE_PART = r"(?:0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
_SUFFIX = rf"(?:-({_PRE_PART}(?:\.{_PRE_PART})*))?(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?"
_VERSION = re.compile(rf"v?([0-9]+)(?:\.([0-9]+))?(?:\.([0-9]+))?{_SUFFIX}")
_PARTIAL = rf"v?([0-9]+|[xX*])(?:\.([0-9]+|[xX*]))?(?:\.([0-9]+|[xX*]))?{_SUFFIX}"
_TERM = re.compile(rf"(!=|[<>]=?|=[<>]?|~>?|\^|){_PARTIAL}")
_SPACE_AFTER_SIGN = re.compile(r"(?<=[<>=~^])\s+")
_BETWEEN = re.compile(r"([^\s,]+)\s+-\s+([^\s,]+)")


class _Term(NamedTuple):
    sign: str
    version: Version
    """Has zeros in place of wildcards."""
    written: int
    """How many numbers come before the first wildcard."""

    def holds(self, version: Version) -> bool:
        low = self.version
        is_partial = self.written < 3
        match self.sign:
            case "<":
                return version < low
            case ">=" | "=>":
                return version >= low
            case ">":
                return _head(version, self.written) > _head(low, self.written) if self.written in (1, 2) else version > low
            case "<=" | "=<":
                return _head(version, self.written or 2) <= _head(low, self.written or 2) if is_partial else version <= low
            case "!=" if self.written in (1, 2):
                return not self._shares(version, self.written) or (self.written == 2 and version.prerelease != low.prerelease)
            case "!=":
                return version != low
            case "^":
                fixed = next((count for count in (1, 2) if any(_head(low, count))), self.written or 3)
                return version >= low and self._shares(version, fixed)
            case "" | "=" if not is_partial:
                return version == low
            case _:
                is_open = not any(_head(low, 3)) and self.written in (0, 3)
                return version >= low and (is_open or self._shares(version, min(self.written, 2)))

    def _shares(self, version: Version, numbers: int) -> bool:
        return _head(version, numbers) == _head(self.version, numbers)


class ChartRange:
    """Parses a range of versions; the empty one stands for ``*``. Raises InvalidInput."""

    def __init__(self, text: str) -> None:
        if len(text) > RANGE_MAX_CHARS:
            raise InvalidInput(f"a range of versions has more than RANGE_MAX_CHARS={RANGE_MAX_CHARS} characters: shorten it")
        self._choices = [_terms(choice, text) for choice in (text or "*").split("||")]

    def __contains__(self, name: str) -> bool:
        """True if ``name`` is a version in the range. A pre-release counts only in a choice that names one."""
        version = chart_version(name)
        return version is not None and any(
            all(term.holds(version) for term in terms)
            for terms in self._choices
            if not version.prerelease or any(term.version.prerelease for term in terms)
        )


def chart_version(name: str) -> Version | None:
    """Returns the version that a name such as ``1.2.3``, ``v1.10`` or ``2025.01.0`` stands for."""
    match = _VERSION.fullmatch(name) if len(name) <= VERSION_MAX_CHARS else None
    return Version(int(match[1]), int(match[2] or 0), int(match[3] or 0), match[4]) if match else None


def is_exact(wanted: str) -> bool:
    """True if the range is one version with all three numbers."""
    match = _VERSION.fullmatch(wanted)
    return bool(match and match[3])


def _terms(choice: str, text: str) -> list[_Term]:
    terms = []
    for word in re.split(r"\s*,\s*|\s+", _SPACE_AFTER_SIGN.sub("", _BETWEEN.sub(r">=\1 <=\2", choice)).strip()):
        if len(word) > VERSION_MAX_CHARS or (match := _TERM.fullmatch(word)) is None:
            raise InvalidInput(f'{text!r} is not a range of versions, such as ^1.2, ~1.2.3 or ">=1.2 <2"')
        sign, *parts, prerelease = match.groups("")
        written = next((place for place, part in enumerate(parts) if not part.isdigit()), 3)
        major, minor, patch = (*map(int, parts[:written]), 0, 0, 0)[:3]
        terms.append(_Term(sign, Version(major, minor, patch, prerelease or None), written))
    return terms


def _head(version: Version, numbers: int) -> tuple[int, ...]:
    return (version.major, version.minor, version.patch)[:numbers]
