"""Keeps the data that outlives replicas: a directory for each claim and number, below one for each workload.

It goes a while after its workload has: a user who deleted that by mistake can still ask the node's operator.
"""

import logging
from collections.abc import Collection
from pathlib import Path

from veil.runtime.machine.disk_use import remove_tree
from veil.types import Clock

log = logging.getLogger(__name__)

KEPT_S = 7 * 86400.0
"""How long data is kept after its workload was seen to be gone."""

MARK = ".left"
"""This file in the workload's directory says since when the workload is gone."""


class DataDirectories:
    """Removes the data of workloads that are gone.

    ``root`` is :data:`veil.agent.volumes.directories.CLAIMS` of the node. :meth:`sync` blocks.
    """

    def __init__(self, root: Path, clock: Clock) -> None:
        self._root = root
        self._clock = clock

    def sync(self, present: Collection[str]) -> None:
        """Marks, and later removes, all directories but the ``present`` ones: those of workloads on the chain.

        Raises OSError.
        """
        for home in self._root.iterdir() if self._root.is_dir() else ():
            mark, now_s = home / MARK, self._clock.now_s()
            if home.name in present:
                mark.unlink(missing_ok=True)
            elif not mark.exists() or not (since := mark.read_text()):  # empty: this node died as it wrote it
                mark.write_text(str(int(now_s)))
            elif now_s - float(since) >= KEPT_S:
                log.info("removed the data of a deleted workload: %s", home.name[:16])
                remove_tree(home)
