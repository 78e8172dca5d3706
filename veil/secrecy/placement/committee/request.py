"""Holds what a coordinator asked a committee member for one round, and how far the member is with it."""

import logging
from dataclasses import dataclass, field
from enum import Enum, auto

from veil.base.types import Digest, PeerId
from veil.errors import Untrusted
from veil.model.wire.codec import decode, digest
from veil.model.wire.objects import Demand
from veil.model.wire.placement.rounds import Exclusion, Inputs, Open, ReleaseRequest
from veil.secrecy.objects.padded import open_padded
from veil.secrecy.placement.effects import Send
from veil.secrecy.placement.local import Local

log = logging.getLogger(__name__)


class RequestState(Enum):
    """Says how far a request is; ``ANSWERED`` also stands for one that its coordinator no longer waits for."""

    CHECKING = auto()
    EVALUATING = auto()
    ANSWERED = auto()


@dataclass(slots=True)
class Request:
    coordinator: PeerId
    request: ReleaseRequest
    open: Open
    inputs: Inputs
    commits: dict[PeerId, Digest]
    exclusions: tuple[Exclusion, ...]
    begun_s: float
    deadline_s: float
    """Until when this member waits for what has to arrive."""
    until_s: float
    """How long the coordinator waits for an answer."""
    has_asked_members: bool = False
    """True if other members were asked for telemetry that has not come."""
    state: RequestState = RequestState.CHECKING
    result: bytes = b""
    """The result as this member signs it (:mod:`veil.secrecy.placement.rules.draws`)."""
    answer: Send | None = None
    released: bool = False
    """True if the answer is this member's partial decryption."""
    is_excused: bool = False
    """True if nothing was released only because the coordinator no longer waited, or this member was busy."""
    blamed: frozenset[PeerId] = frozenset()
    """The candidates because of which this member withheld its partial."""
    steps_ms: dict[str, int] = field(default_factory=dict)
    """How long it took from the request's beginning to the end of each step."""


def demand_vector(local: Local, opened: Open, content: bytes) -> bytes | None:
    """Returns the ciphertext of the demand that ``opened`` names; None if ``content`` is another one, or its proof fails."""
    parts = local.parts_of(opened.epoch)
    try:
        demand = decode(content, Demand)
        actual = (digest(demand), demand.object_id, demand.epoch)
        if parts is None or actual != (opened.demand, opened.object_id, opened.epoch):
            return None
        if parts.encryptor.pads_demands:
            committee = [PeerId(peer) for peer in parts.key_epoch.committee]
            return open_padded(demand, local.cluster, committee, parts.key_epoch.threshold, parts.encryptor)
        parts.encryptor.check_demand(demand.vector)
    except Untrusted as error:
        log.warning("the demand of %s is refused: %s", opened.object_id.hex()[:16], error.message)
        return None
    return demand.vector
