"""Defines what a renewal needs from the rest of the node, and from the registry."""

from collections.abc import Callable
from typing import NamedTuple, Protocol

from veil.base.types import Epoch, PeerId
from veil.model.wire.nodes import KeyEpoch
from veil.secrecy.ceremony.unattended.lines import DealerOrder, DealerOutcome


class OwnKeys(NamedTuple):
    """Holds this node's state in the active epoch, and in the prepared one."""

    active: KeyEpoch
    used_part: float
    """The part of the epoch's decisions that this node has counted, from 0 to 1."""
    lost_share: bool
    prepared: KeyEpoch | None
    """The next epoch, once this node has accepted it and can do its part in it."""


class RenewalMachine(Protocol):
    """Does the steps of a renewal that need this machine's programs."""

    def check_evaluator(self) -> None:
        """Raises Unavailable unless this machine can evaluate."""
        ...

    async def deal(self, order: DealerOrder, note: Callable[[str], None]) -> DealerOutcome:
        """Begins or resumes a ceremony. An epoch that it makes is among the node's blobs afterwards."""
        ...


class EpochWrites(Protocol):
    """Makes a renewal's writes to the registry. A call may take effect only once other nodes have made it too."""

    def writers(self) -> list[PeerId]:
        """Returns the members whose calls count."""
        ...

    async def publish(self, epoch: KeyEpoch) -> None: ...

    async def activate(self, epoch: Epoch) -> None: ...

    async def withdraw(self, epoch: Epoch) -> None:
        """Retires a prepared epoch of a founded cluster."""
        ...
