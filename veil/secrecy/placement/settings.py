"""Holds the figures of placement, in named presets: each with its reason.

The relations between them matter more than the figures. A reservation ends before a coordinator that waits a lease can have given
the replica to another node (``reserve_s + 2 * renew_s <= lease_s``, checked here), so that "listen for one lease" is enough to
hear of every binding, also of one whose coordinator died right after its append.
"""

from dataclasses import dataclass, replace

from veil.errors import ConfigInvalid
from veil.model.wire.sealed import CLASS_BYTES

COORDINATORS = 3
"""How many ranks of a shard have appends that count: the coordinator and two stand-ins."""

OFFERS_MAX = 3
"""How many nodes may see a single replica's exact resources in one round; each further replica lets one more see them."""

ROUNDS_AT_ONCE = 2
"""How many undecided rounds a coordinator may have: one is evaluated while the other is prepared. More only make inputs older."""

WAIT_SHARE = 0.5
"""The share of ``release_s`` that a round may wait for the evaluations before it.

The rest is for its own evaluation, for wrong estimates, and for rounds that arrive later but whose coordinator's turn is earlier.
"""

ROUNDS_HELD_MAX = 64
"""How many rounds a member or a candidate remembers; the oldest is forgotten."""

ROUNDS_PER_CANDIDATE_MAX = 16
"""How many rounds' telemetry a member holds of one candidate, so that no node fills its memory.

Beside that it holds what coordinators still wait for, of ROUNDS_HELD_MAX rounds at most.
"""

TELEMETRY_PASSED_MAX = 128
"""How many signed telemetry messages a member keeps for members that lack them (17 KB each): those of rounds under way."""

DISPUTES_MAX = 3
"""How many attempts in a row a coordinator makes because members dispute whom it leaves out, before it waits."""

DIGESTS_REMEMBERED_MAX = 65_536
"""How many telemetry digests a member remembers to refuse copies (32 bytes each, the oldest is forgotten)."""

SILENCES_REMEMBERED_MAX = 4096
"""In how many rounds a node remembers a silent member: more than are made while an append becomes final."""

UNHEARD_LEASES = 2
"""How many leases a winner gets that is alive and was never heard.

Its reservation is over after one, and it says so when asked.
"""

CLOCKS_APART_MAX_S = 60
"""How far a coordinator's clock may be ahead. A round that would end later than that allows is refused."""

ANSWER_MAX_S = 2.0
"""How long a renewal waits for its answer. So every answer belongs to a renewal that is at most this old."""

QUIET_RENEWALS_MAX = 2
"""After how many ``renew_s`` a holder repeats an unchanged record at the latest.

A lease then still outlasts one lost renewal, and a node that has just started hears the holder within three ``renew_s``.
"""

SILENT_LEASES = 3
"""How many leases may pass without a renewal before a node that SWIM holds alive is given up.

It answers others, so it may well be running.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PlacementSettings:
    """Holds the settings of placement; all times are in seconds."""

    renew_s: float
    """A winner renews each binding this often. A lease spans several renewals, so missing all of them is no accident."""
    lease_s: float
    """How long a holder may be silent before others stop relying on its binding; also how long a new coordinator listens."""
    reserve_s: float
    """How long capacity stays reserved between Accept and the append that must follow."""
    gather_s: float
    """How long a coordinator waits for further replicas of a workload, since the last one was asked for: they share a round."""
    commit_s: float
    """How long a coordinator waits for commits: one message each way and 1 ms of encryption."""
    release_s: float
    """How long a coordinator waits for partials: telemetry, a queue of evaluations, each below 5 s at 64 candidates.

    Members evaluate nothing that they could not release within it.
    """
    check_s: float
    """How long a coordinator still waits for one more member, who checks the result, once enough have answered to decrypt.

    That is the time of one evaluation, in case that member began last.
    """
    telemetry_s: float
    """How long a member waits for telemetry that was committed, or for its own view to catch up."""
    offer_s: float
    """How long a coordinator waits for an answer to an offer: the sealed part by digest, key shares, one reservation."""
    round_s: float
    """How long nodes act on a round's messages: the sum of the times above, with one repetition."""
    countersign_s: float
    """How long to wait for a second coordinator's signature (state channel; one message each way) before a leaf goes to the
    log.
    """
    append_retry_s: float
    """How long to wait between two attempts to append when the chain did not answer."""
    bound_retry_s: float
    """How long to wait between two Bound messages to a winner that was not heard yet."""
    stand_in_s: float
    """How long the ranks above a stand-in must be gone before it acts. It waits this long for each rank above it."""
    backoff_min_s: float
    """How long to wait after a round that placed nothing; doubled each time, because each try costs budget."""
    backoff_max_s: float
    waiting_max_s: float
    """The longest pause for each decision of an attempt that found no room. News of room ends it earlier."""
    tick_s: float
    """How often timeouts are looked at."""
    marks_s: float = 2.0
    """How long a coordinator that has a mark waits for candidates that have not answered their boxes: one message each way."""
    hold_s: float = 300.0
    """How long a winner holds a place for a group at most: time for the 32 decisions of the largest group, at 9 s each."""
    cover_tick_s: float = 60.0
    """How often a node sends unused telemetry of the same size, so that traffic does not say who is eligible; 0 for none."""
    renew_on_change: bool = False
    """True if a changed status is sent at once.

    That shows observers when something happens, so it suits only private networks.
    """
    start_beats: tuple[tuple[float, float], ...] = ()
    """Pairs of an age and a period: a replica that was bound less than that age ago is renewed with that period.

    The line shows a binding anyway, and these beats do not depend on the status. Each period divides the next and ``renew_s``, so
    that replicas of all ages share messages.
    """
    quiet_renewals: int = 1
    """While nothing changes, a winner renews only after so many times ``renew_s``."""
    status_min_bytes: int = CLASS_BYTES
    """A batch of status records is padded to this size at least. The usual one hides how many there are, and when they change."""
    finality: str = "finalized"
    """How deep a leaf must be before its instance starts."""

    @property
    def silence_s(self) -> float:
        """Returns how long a member waits for another member to which it has passed a request."""
        return self.release_s / 2

    @property
    def holder_silent_s(self) -> float:
        """Returns after how long a silence members stop counting a node as the holder: no later than its coordinator does."""
        return self.lease_s - self.renew_s

    def __post_init__(self) -> None:
        if self.reserve_s + 2 * self.renew_s > self.lease_s:
            raise ConfigInvalid(
                f"reserve_s={self.reserve_s} + 2 * renew_s={self.renew_s} is over lease_s={self.lease_s}",
                hint="a reservation must end, and be renewed once, before a lease is over",
            )


DEV = PlacementSettings(
    renew_s=1.0,
    lease_s=20.0,
    reserve_s=15.0,
    gather_s=0.15,
    commit_s=1.0,
    release_s=15.0,
    check_s=6.0,
    telemetry_s=3.0,
    offer_s=4.0,
    round_s=45.0,
    countersign_s=0.5,
    append_retry_s=0.5,
    bound_retry_s=0.5,
    stand_in_s=1.0,
    backoff_min_s=1.0,
    backoff_max_s=30.0,
    waiting_max_s=30.0,
    tick_s=0.1,
    marks_s=1.0,
    hold_s=120.0,
    renew_on_change=True,
    finality="latest",
)
"""The preset for one machine: messages take a millisecond, evaluations share two cores, and people wait in front of it.

A reservation lasts nearly a lease: on a busy machine an append takes many seconds, and one that comes late costs another round.
"""

LAN = PlacementSettings(
    renew_s=5.0,
    lease_s=30.0,
    reserve_s=20.0,
    gather_s=0.5,
    commit_s=2.0,
    release_s=20.0,
    check_s=6.0,
    telemetry_s=5.0,
    offer_s=6.0,
    round_s=75.0,
    countersign_s=2.0,
    append_retry_s=2.0,
    bound_retry_s=2.0,
    stand_in_s=5.0,
    backoff_min_s=5.0,
    backoff_max_s=300.0,
    waiting_max_s=3600.0,
    tick_s=0.1,
    start_beats=((3.0, 0.25), (15.0, 1.0)),
)
"""The preset for machines in one region and a public chain: half a minute of silence before anything is placed twice.

Most containers are ready within 3 s, and those with a probe of the default period within 15 s. The beats add about 21 batches.
"""

PRESETS = {"dev": DEV, "lan": LAN, "wan": LAN}
"""``wan`` uses the LAN figures, because a message crosses the earth within a round's seconds. Only SWIM is slower there."""


def for_small_member(settings: PlacementSettings) -> PlacementSettings:
    """Returns the settings of a node that pays for each byte. Its line shows changes of status, and when it is a candidate."""
    return replace(
        settings, quiet_renewals=QUIET_RENEWALS_MAX, status_min_bytes=128, renew_on_change=True, start_beats=(), cover_tick_s=0
    )
