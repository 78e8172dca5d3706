"""Defines what the dealers of a joint ceremony sign (docs/internals/joint-ceremony.md).

Dealers are numbered from 0 in the order of their peer IDs, and runs from 0.
"""

from typing import Annotated, Literal

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.dealers import DEALERS_MAX, DEALERS_MIN, TWIN_RUNS
from veil.model.wire.scalars import Bytes32, OptionalDigest, UInt
from veil.model.wire.signed import Signed

RUNS_MIN = 2
"""With one run nothing is opened, so only twins, who check each other in pairs, make a single run."""

RUNS_MAX = 64
"""Time grows with the runs, and a cheat's chance only falls as their inverse: this many runs take hours."""

ATTACHMENT_MAX_BYTES = 256 * 1024
"""An accusation has room for an epoch's draft, or for a message of curve points. Larger messages have no invalid values."""

Word = Annotated[str, Meta(max_length=128)]
DealerNumber = Annotated[int, Meta(ge=0, lt=DEALERS_MAX)]
PerMember = Annotated[tuple[Bytes32, ...], Meta(max_length=64)]

StepKind = Literal[
    "play", "digest", "head", "hash", "coin", "open", "checked", "again", "part", "answer", "reopen", "sign", "done"
]
Charge = Literal["two-headers", "malformed", "refused", "withheld", "deviation", "changed", "partial", "approval"]


class CeremonyTerms(Message, frozen=True, tag="veil/ceremony-terms.1"):
    """Holds all that the dealers must have in common, so that honest ones compute the same bytes."""

    version: Word
    """Veil's version. A dealer whose release computes a run differently would look like a cheat."""
    epoch: UInt
    dealers: Annotated[tuple[Bytes32, ...], Meta(min_length=DEALERS_MIN, max_length=DEALERS_MAX)]
    runs: Annotated[int, Meta(ge=TWIN_RUNS, le=RUNS_MAX)]
    mode: Literal["threshold", "designated"]
    parameters: Literal["plain", "flooded"]
    threshold: UInt
    encoding: Bytes32
    """Digest of the plan's sizes."""
    committee: PerMember
    sealing_keys: PerMember
    determinism_class: Bytes32
    """A constant of the parameter set (:data:`veil.secrecy.ceremony.committee.PROBE_RESULTS`)."""
    circuits: Annotated[tuple[tuple[Word, Bytes32], ...], Meta(max_length=120)]
    """The name of each circuit, and the digest of the specification of its keys."""

    @property
    def has_twins(self) -> bool:
        """True if the dealers play in pairs."""
        return self.runs == TWIN_RUNS


class DealerHello(Message, frozen=True, tag="veil/dealer-hello.1"):
    """Holds a dealer's terms and commitments. These are new in each attempt, and the digest of all hellos names the ceremony."""

    terms: CeremonyTerms
    seeds: Annotated[tuple[Bytes32, ...], Meta(max_length=RUNS_MAX)]
    coin: Bytes32


class DealerGreeting(Message, frozen=True, tag="veil/dealer-greeting.1"):
    """Shows a dealer's hello, and which hellos it has read."""

    hello: DealerHello
    seen: Annotated[tuple[OptionalDigest, ...], Meta(max_length=DEALERS_MAX)]
    """The digest of each dealer's hello, this one's included."""
    over: bool = False
    """True after the ceremony of these hellos. The greeting stays for a dealer of it that is late, and invites no other."""


class CeremonyStep(Message, frozen=True, tag="veil/ceremony-step.1"):
    """Names a step. ``run`` and ``turn`` are 0 where the kind has none."""

    kind: StepKind
    run: Annotated[int, Meta(ge=0, lt=RUNS_MAX)] = 0
    turn: UInt = 0


class StepHeader(Message, frozen=True, tag="veil/step-header.1"):
    """Holds a dealer's one statement in a step."""

    ceremony: Bytes32
    step: CeremonyStep
    follows: Bytes32
    """Digest of all dealers' headers of the step before, and through them of the whole transcript."""
    says: Annotated[tuple[bytes, ...], Meta(max_length=RUNS_MAX)]
    """What the step's kind asks for: digests of payloads, a coin, seeds."""


class DealerNotice(Message, frozen=True, tag="veil/dealer-notice.1"):
    """Shows how far a dealer is. It replaces the dealer's last notice."""

    ceremony: Bytes32
    headers: Annotated[tuple[Signed, ...], Meta(max_length=2 * DEALERS_MAX)]
    """The dealer's newest header, and all others that it has of that step and the one before: the *echo*."""
    waits_for: Annotated[tuple[DealerNumber, ...], Meta(max_length=DEALERS_MAX)] = ()
    checked: Annotated[int, Meta(ge=0, le=RUNS_MAX)] = 0
    """How many opened runs the dealer has checked."""
    state: Literal["working", "accusing", "left"] = "working"


class DealerAccusation(Message, frozen=True, tag="veil/dealer-accusation.1"):
    """Claims that signed headers prove a cheat. The reader works out which dealer has cheated."""

    ceremony: Bytes32
    charge: Charge
    exhibits: Annotated[tuple[Signed, ...], Meta(max_length=128)]
    attachment: Annotated[bytes, Meta(max_length=ATTACHMENT_MAX_BYTES)] = b""
    """Bytes that an exhibit names by their digest."""


class CheatEvidence(Message, frozen=True, tag="veil/cheat-evidence.1"):
    """Holds what a proven cheat leaves on disk. ``cheat`` and ``finding`` follow from the rest."""

    hellos: Annotated[tuple[DealerHello, ...], Meta(max_length=DEALERS_MAX)]
    accusation: Signed
    cheat: Bytes32
    finding: str


class DealerSeeds(Message, frozen=True, tag="veil/dealer-seeds.1"):
    """Holds a dealer's secrets of one attempt, on its own disk only."""

    terms: CeremonyTerms
    seeds: tuple[Bytes32, ...]
    coin: Bytes32

    def __repr__(self) -> str:
        return "DealerSeeds(***)"


class AgreedHellos(Message, frozen=True, tag="veil/agreed-hellos.1"):
    """Holds every dealer's hello. Its digest is the ceremony's name."""

    hellos: Annotated[tuple[DealerHello, ...], Meta(max_length=DEALERS_MAX)]


class StepRecord(Message, frozen=True, tag="veil/step-record.1"):
    """Holds the headers that a dealer has of one step, on its own disk."""

    headers: Annotated[tuple[Signed, ...], Meta(max_length=DEALERS_MAX)]
