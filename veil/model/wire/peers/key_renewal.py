"""Carries the renewal of the keys from node to node, and onto a node's disk (:mod:`veil.node.renewal`)."""

from typing import Annotated, Literal

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.nodes import Profile
from veil.model.wire.scalars import Bytes16, Bytes32, OptionalDigest, UInt

REPORT_MAX = 2048
"""A class report with eight classes takes under half of this, as text."""

FOUNDERS_MIN = 2
SEATS_MAX = 5
"""In a founded cluster at most this many organisations hold a share."""

Usage = Literal["little", "half", "most"]
"""How much of an epoch's decisions a member has counted. Any node may ask, so it is coarse."""


class RenewalPlan(Message, frozen=True, tag="veil/renewal-plan.1"):
    """Describes the next epoch. Each node computes it, and only its digest travels."""

    version: str
    """The release, which decides the circuits and the ceremony's protocol."""
    follows: OptionalDigest
    """The active epoch; empty for a cluster's first keys."""
    epoch: UInt
    mode: Literal["threshold", "designated"]
    parameters: Literal["plain", "flooded"]
    threshold: UInt
    committee: tuple[Bytes32, ...]
    dealers: tuple[Bytes32, ...]
    """Members of the committee, in ascending order."""
    runs: UInt
    """TWIN_RUNS stands for twins. One dealer alone plays no runs."""
    profiles: tuple[Profile, ...]
    candidates: tuple[UInt, ...]
    sizes: bytes
    """An encoding, as JSON."""


class RenewalStatus(Message, frozen=True, tag="veil/renewal-status.1"):
    """Answers another node's empty question: how far the sender is."""

    state: Literal["off", "on", "stopped"]
    plan: OptionalDigest = b""
    """The digest of the sender's plan. The fields below count only for a node that has the same."""
    usage: Usage = "little"
    lost_share: bool = False
    report: Annotated[str, Meta(max_length=REPORT_MAX)] = ""
    """The sender's signed class report with its one-time key, once it is willing to begin."""
    made: OptionalDigest = b""
    """The digest of the new epoch, once the sender has consented to it."""
    is_prepared: bool = False


class StandingConsent(Message, frozen=True, tag="veil/standing-consent.1"):
    """Records that this node's operator agrees to renewals."""

    nonce: Bytes16
    """It differs each time, so that the node sees when its operator has agreed again."""


class MembershipTerms(Message, frozen=True, tag="veil/membership-terms.1"):
    """Widens a standing consent: the committee follows the organisations of a founded cluster."""

    plan: Literal["small", "standard"]
    """The key plan that gives the first epoch its sizes, circuits and parameters."""
    founders: Annotated[int, Meta(ge=FOUNDERS_MIN, le=SEATS_MAX)]
    """The first epoch waits for this many organisations."""


class BegunRenewal(Message, frozen=True, tag="veil/begun-renewal.1"):
    """Records the ceremony that a member takes part in, so that it resumes on the same terms."""

    plan: RenewalPlan
    reports: tuple[str, ...]
    starts: UInt = 0
    """How often the node has started its dealer."""
    made: OptionalDigest = b""
    stopped: str = ""
    """Why the renewal has stopped until the operator acts."""


class RenewalRecord(Message, frozen=True, tag="veil/renewal-record.1"):
    """Holds what a member remembers of renewals across restarts."""

    nonce: bytes = b""
    """The nonce of the standing consent under which the node keeps these counts."""
    unusual: UInt = 0
    """How many unusual ceremonies it has begun in a row."""
    followed: OptionalDigest = b""
    """The epoch that was active when it began the last one."""
    begun_at: UInt = 0
    """When that was, in Unix time."""
    organisations: tuple[UInt, ...] = ()
    """The numbers of a founded cluster's organisations at that time."""
    begun: BegunRenewal | None = None
    unfinished: tuple[RenewalPlan, ...] = ()
    """The ceremonies with runs for which it has given its report since it last saw keys made; one for each set of dealers."""
