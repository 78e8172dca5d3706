"""Data of replicas that outlives them: a directory for each claim and number, below one for each workload.

It goes a while after its workload has: whoever deleted that by mistake can still ask the node's operator.
"""

import logging
from collections.abc import Collection
from pathlib import Path

from veil.runtime.machine.disk_use import remove_tree
from veil.types import Clock

log = logging.getLogger(__name__)

KEPT_S = 7 * 86400.0
"""After the workload was seen to be gone."""

MARK = ".left"
"""A file in the workload's directory: since when it is gone."""


class Claims:
    """``root`` is :data:`veil.agent.volumes.directories.CLAIMS` of the node. :meth:`sync` blocks."""

    def __init__(self, root: Path, clock: Clock) -> None:
        self._root = root
        self._clock = clock

    def sync(self, present: Collection[str]) -> None:
        """``present``: the directories' names of all workloads that the chain has, as this node has read it. Raises OSError."""
        for home in self._root.iterdir() if self._root.is_dir() else ():
            mark, now_s = home / MARK, self._clock.now_s()
            if home.name in present:
                mark.unlink(missing_ok=True)
            elif not mark.exists() or not (since := mark.read_text()):  # empty: this node died as it wrote it
                mark.write_text(str(int(now_s)))
            elif now_s - float(since) >= KEPT_S:
                log.info("the data of a workload that is gone is removed: %s", home.name[:16])
                remove_tree(home)
