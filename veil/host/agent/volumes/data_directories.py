"""Removes the data that has outlived its claims. Each claim has a directory, in a folder of the object that it was made for."""

import logging
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from veil.base import presence
from veil.base.types import Clock
from veil.host.agent.volumes.guest_disk import is_lent
from veil.host.agent.volumes.made_claims import MadeClaims
from veil.host.runtime.machine.disk_use import remove_tree
from veil.model.store.deleted_claims import HELD_S

log = logging.getLogger(__name__)

KEPT_S = float(HELD_S)
"""How long a folder is kept after nothing on the chain names it. It may have data of which the chain does not know."""

MARK = ".left"
"""This file in such a folder says since when nothing names it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KeptData:
    """Says what a node keeps. Names and paths are those of :class:`veil.model.wire.claims.ClaimAddress`."""

    homes: frozenset[str]
    """The folders that stay."""
    expired: frozenset[str] = frozenset()
    """The directories of claims that were deleted more than HELD_S ago."""
    here: frozenset[str] = frozenset()
    """The directories of the claims that are bound to this node."""

    def besides(self, used: Iterable[Path]) -> KeptData:
        """Returns a copy that also keeps the directories that Instances use, even if their claims are gone."""
        paths = {f"{directory.parent.name}/{directory.name}" for directory in used}
        return replace(self, homes=self.homes | {path.partition("/")[0] for path in paths}, expired=self.expired - paths)


class DataDirectories:
    """Removes the data of claims that are gone.

    ``root`` is :data:`veil.host.agent.volumes.directories.CLAIMS` of the node. :meth:`sync` blocks.
    """

    def __init__(self, root: Path, clock: Clock) -> None:
        self._root = root
        self._clock = clock
        self._made = MadeClaims(root)

    def sync(self, kept: KeptData) -> None:
        """Removes the expired directories. Marks, and later removes, the folders that do not stay. Raises OSError."""
        self._made.complete(kept.here)
        for path in (path for path in kept.expired if presence.is_dir(self._root / path)):
            log.info("removed the data of a deleted claim: %s", path[:16])
            remove_tree(self._root / path)
        for home in filter(presence.is_dir, presence.glob(self._root, "[!.]*")):
            mark = home / MARK
            now_s = self._clock.now_s()
            if home.name in kept.homes:
                mark.unlink(missing_ok=True)
            elif not presence.exists(mark) or not (since := mark.read_text()):  # empty: this node died as it wrote it
                mark.write_text(str(int(now_s)))
            elif now_s - float(since) >= KEPT_S:
                log.info("removed the data of a deleted workload: %s", home.name[:16])
                if is_lent(home):
                    remove_tree(home.resolve())
                    home.unlink(missing_ok=True)
                remove_tree(home)
        self._made.forget(paths=kept.expired, but_homes=kept.homes)
        self._made.adopt()
