"""Finds which commit a source follows: one branch, tag, range of versions or commit, found among the refs of a repository."""

import difflib
import re
from collections.abc import Iterable, Mapping

import msgspec

from veil.errors import ConfigInvalid, RefNotFound
from veil.model.manifest.values.versions import VersionRange, version_of

BRANCHES = "refs/heads/"
TAGS = "refs/tags/"
PEELED = "^{}"
"""After the name of an annotated tag, this suffix stands for what the tag points to."""

NAMED_MAX = 8
"""How many refs a message names if the right one is missing."""

COMPARED_MAX = 2000
"""How many refs are searched for the one that was meant: each takes 50 µs, in which no other source goes on."""

_COMMIT = re.compile(r"[0-9a-f]{40}|[0-9a-f]{64}")

Refs = Mapping[str, str]
"""Holds object ids by full name. Each signed or annotated tag is there twice: see PEELED."""


class ResolvedRef(msgspec.Struct, frozen=True):
    """Holds what a ref was at one moment. All later steps use ``commit``, whatever becomes of the ref."""

    commit: str
    ref: str = ""
    """This is the ref's full name, or empty if the source names a commit."""
    tag: str = ""
    """This is the object of an annotated tag, which holds its signature."""


class Ref(msgspec.Struct, frozen=True, kw_only=True):
    """Names exactly one of a branch, a tag, a range of versions and a commit.

    Raises InvalidInput for none, several, an invalid range and a shortened commit.
    """

    branch: str = ""
    tag: str = ""
    semver: str = ""
    commit: str = ""

    def __post_init__(self) -> None:
        given = [name for name in self.__struct_fields__ if getattr(self, name)]
        if len(given) != 1:
            raise ConfigInvalid(f"ref names {' and '.join(given) or 'nothing'}", hint="give one of branch, tag, semver, commit")
        if self.commit and not _COMMIT.fullmatch(self.commit):
            raise ConfigInvalid(f"{self.commit!r} is not a full commit id", hint="give all 40 digits: git rev-parse COMMIT")
        if self.semver:
            VersionRange(self.semver)

    def __str__(self) -> str:
        return next(f"{name} {value}" for name in self.__struct_fields__ if (value := getattr(self, name)))

    @property
    def prefix(self) -> str:
        """Returns the prefix of all refs that can match."""
        return BRANCHES + self.branch if self.branch else TAGS + self.tag

    @property
    def near(self) -> tuple[str, ...]:
        """Returns the prefixes of the refs that :meth:`missing` looks at."""
        return (BRANCHES, TAGS + self.branch) if self.branch else (TAGS, *([BRANCHES + self.tag] if self.tag else []))

    def among(self, refs: Refs) -> ResolvedRef | None:
        """Returns the commit, or None where no ref fits. A branch and a tag of one name are never taken for each other."""
        if self.commit:
            return ResolvedRef(self.commit)
        name = self._newest(refs) if self.semver else self.prefix
        if name is None or name not in refs:
            return None
        peeled = refs.get(name + PEELED)
        return ResolvedRef(peeled or refs[name], name, refs[name] if peeled else "")

    def goes_back(self, resolved: ResolvedRef, applied: str) -> bool:
        """True if a range has an older version now than the ref ``applied``, which is still in it."""
        if not self.semver:
            return False
        before = version_of(applied.removeprefix(TAGS))
        now = version_of(resolved.ref.removeprefix(TAGS))
        return before is not None and now is not None and now < before and before in VersionRange(self.semver)

    def missing(self, refs: Refs) -> RefNotFound:
        """Returns the error for a ref that is not there. ``refs`` has those of :attr:`near`, and perhaps others."""
        if self.branch:
            kind = "branch"
            other = "tag"
            own = BRANCHES
            others = TAGS
        else:
            kind = "tag"
            other = "branch"
            own = TAGS
            others = BRANCHES
        names = [name.removeprefix(own) for name in refs if name.startswith(own) and not name.endswith(PEELED)]
        hint = "correct ref, or push what it names"
        if self.semver:
            versions = sorted(((version, name) for name in names if (version := version_of(name))), reverse=True)
            wanted = f"no version in the range {self.semver}"
            suggestions = [name for _, name in versions]
        else:
            name = self.branch or self.tag
            wanted = f"no {self}"
            suggestions = _nearest(name, names)
            if others + name in refs:
                wanted += f", but a {other} of that name"
                hint = f"set ref.{other} to {name}, or push the {kind}"
        detail = f"it has {_listed(suggestions)}" if suggestions else f"it has no {kind if not self.semver else 'version'} at all"
        return RefNotFound(f"the repository has {wanted}; {detail}", hint=hint)

    def _newest(self, refs: Refs) -> str | None:
        wanted = VersionRange(self.semver)
        names = (name for name in refs if name.startswith(TAGS) and not name.endswith(PEELED))
        versions = {name: version for name in names if (version := version_of(name.removeprefix(TAGS))) and version in wanted}
        return max(versions, key=lambda name: (versions[name], name), default=None)


def _nearest(wanted: str, names: Iterable[str]) -> list[str]:
    """Returns the names that were probably meant first, then the others by alphabet."""
    rest = sorted(names)
    close = difflib.get_close_matches(wanted, rest[:COMPARED_MAX], n=3)
    return close + [name for name in rest if name not in close]


def _listed(names: list[str]) -> str:
    more = len(names) - NAMED_MAX
    return ", ".join(names[:NAMED_MAX]) + (f" and {more} more" if more > 0 else "")
