"""These ports give the API the cluster at a glance, and the approvals that wait for the node's operator."""

from collections.abc import Callable, Collection
from typing import Protocol

from veil.base.types import Obj


class OverviewSource(Protocol):
    """Reports on the cluster, and votes for joiners."""

    async def report(self) -> Obj:
        """Returns what readers of the chain know, and in ``decisions`` what this node has counted."""
        ...

    async def approve(self, name: str, words: str) -> Obj:
        """Votes for the joiner whose request has these six words. Raises Forbidden, InvalidInput, NotFound, Unavailable."""
        ...


class DatasetSource(Protocol):
    """Works on the node's datasets. Each method blocks, and raises ConfigInvalid or StorageUnavailable for a damaged file."""

    def listed(self) -> Obj:
        """Returns the datasets as ``items``."""
        ...

    def approve(self, name: str, request: str, *, by: str, note: str) -> Obj:
        """Approves the program that waits under the id ``request``. Raises Forbidden, NotFound."""
        ...

    def result_file(self, name: str, run: str, file: str, *, may: Callable[[str], bool]) -> Obj:
        """Returns a file of a run's results. ``may`` has to be true for each dataset of the run. Raises Forbidden, NotFound."""
        ...

    def review(
        self, name: str, run: str, *, release: Collection[str], refusal: str, by: str, note: str, may: Callable[[str], bool]
    ) -> Obj:
        """Releases these files of a run, or refuses all. Raises Forbidden, NotFound, InvalidInput, Conflict."""
        ...


class UsageSource(Protocol):
    """Adds up what the node's organisation has lent and borrowed."""

    async def report(self, since: str, until: str) -> Obj:
        """Returns the hours between two dates, or durations before now. Raises InvalidInput, Unavailable."""
        ...
