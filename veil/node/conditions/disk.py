"""The node checks that it can write to its journal, and that the disk has room for the next writes.

A journal that takes no writes stops everything that has to be remembered before it is done (releases, reservations, starts),
each with an error of its own; this says it in one place, before something fails if the disk is merely nearly full.
"""

import shutil
from pathlib import Path

from veil.base import presence
from veil.base.monitoring import metrics
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.watch.disk import DAY_S, disk_forecast
from veil.errors import StorageUnavailable
from veil.model.store.journal import Journal

CHECK_S = 30.0
"""The time between two checks. Each is one synchronous write."""

FREE_MIN_BYTES = 64 << 20
"""With less free space than this, the next blob or log may fill the disk."""

COUNTER = "disk-check"


class DiskCheck:
    """Checks the journal's disk. :meth:`sync` is level-triggered; :attr:`problem` is what it found, empty for nothing."""

    def __init__(self, journal: Journal, directory: Path) -> None:
        self._journal = journal
        self._directory = directory
        self.problem = ""

    async def sync(self) -> None:
        """Writes once and looks at the free room. It never raises: what is wrong goes into :attr:`problem`."""
        try:
            self._journal.counters.next(COUNTER)
            free_bytes = shutil.disk_usage(self._directory).free
            if presence.exists((chain := ChainFiles(self._directory)).genesis):
                metrics.CHAIN_DISK_LEFT.set(disk_forecast(chain).days_left * DAY_S)
        except (StorageUnavailable, OSError) as error:
            self.problem = str(error)
            return
        full = f"less than FREE_MIN_BYTES={FREE_MIN_BYTES} are left on the disk of the node's directory"
        self.problem = full if free_bytes < FREE_MIN_BYTES else ""
