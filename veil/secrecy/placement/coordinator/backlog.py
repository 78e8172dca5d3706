"""Tracks which replicas wait for a place, since when, and when to try again.

Each attempt costs some of the epoch's decryption budget, so attempts that placed nothing are spaced out exponentially, with
jitter. What can change the outcome (another set of nodes, a new demand or epoch) makes the next attempt due at once. So does news
that a node may have more room, as far as the replica has *credit*, its allowance of further decisions
(:mod:`veil.secrecy.placement.coordinator.waiting.credit`).
"""

from collections.abc import Callable, Collection, Container, Sequence
from dataclasses import dataclass, field, replace
from itertools import count

from veil.base.types import Generation, ObjectId, PeerId, ReplicaKey, Shard
from veil.model.wire.placement.rounds import Exclusion
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.coordinator.waiting.credit import Credit
from veil.secrecy.placement.coordinator.waiting.search import RoomSearch
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.rules.draws import DRAWS_AHEAD_MAX
from veil.secrecy.placement.rules.mark_counts import AFTER_BACK_OFF, NO_PROGRESS, PlacementProgress
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.reach import RoundReach

ATTEMPTS_COUNTED_MAX = 30
"""Up to how many attempts the pause is doubled; its limit is reached long before."""

NODE_AWAITED_DOUBLINGS = 2
"""How often the pause is doubled while a replica waits for a node that is away: to 20 s with the preset ``lan``."""


@dataclass(frozen=True, slots=True)
class Pause:
    """Describes the pause of a replica whose attempts have cost decisions."""

    credit: Credit
    earliest_s: float
    """How far news of room may bring the next attempt forward (monotonic)."""


@dataclass(slots=True)
class BacklogEntry:
    """Holds one wanted replica."""

    wanted: WantedReplica
    since_s: float
    """When it was first wanted (monotonic)."""
    due_s: float
    """When it may be tried again.

    The replica that is due longest comes first, so an attempt that goes on at once keeps its place.
    """
    serial: int = 0
    """Orders the replicas that are due at the same moment."""
    attempts: int = 0
    decisions: int = 0
    """How many decisions the present attempt has taken since it last placed a replica."""
    pause: Pause | None = None
    news_s: float = float("-inf")
    """When news of room for it last came."""
    left_out: dict[PeerId, Exclusion] = field(default_factory=dict)
    """Nodes that are not asked until the back-off is over, each with its reason: it refused, or committed and did not deliver."""
    insisted: set[PeerId] = field(default_factory=set)
    """Nodes that are asked until the back-off is over even if they seem gone: members know that they are not."""
    disputes: int = 0
    """Attempts in a row that ended because members would not leave a node out."""
    optimistic: bool = False
    """True if the next attempt rounds in favour of fitting, because the last one found no room."""
    relaxed: bool = False
    """The next attempt drops the preferred rules that keep replicas apart: no node that keeps them has room."""
    spent: bool = False
    """True if candidates were left out because the epoch allows no more decisions about them."""
    progress: PlacementProgress = NO_PROGRESS
    """What the decisions since the last back-off came to, where marks are sealed."""
    refusal: RoundFailure | None = None
    """The last refusal since the back-off that the user should hear of, where marks are sealed."""
    search: RoomSearch = field(default_factory=RoomSearch)
    """Which nodes the next attempt asks, where it cannot ask all."""
    reach: RoundReach | None = None
    """Which nodes the present attempt may ask (:mod:`veil.secrecy.placement.rules.reach`); None before it begins."""
    began_at_home: bool = False
    """True if the present attempt has asked the owner's nodes first."""
    limit: RoundFailure | None = None
    """The limit that has narrowed the present attempt."""
    declined_by: set[PeerId] = field(default_factory=set)
    """The owner's nodes that have not accepted a home offer in the present attempt."""
    home_refusal: RoundFailure | None = None
    """Why one of them did not, if it was not for lack of room."""
    in_turn_s: float = float("inf")
    """From when the owner's nodes get offers in turn, because the committee decides nothing (monotonic)."""
    circumstances: object = None
    """The circumstances that the last outcome depended on, beside capacities. When they change, a new attempt is due."""


class Backlog:
    """Holds the wanted replicas; it is level-triggered, and is told all of a workload's each time."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._entries: dict[ReplicaKey, BacklogEntry] = {}
        self._of_workload: dict[bytes, list[BacklogEntry]] = {}
        self._unheld: dict[ReplicaKey, BacklogEntry] = {}
        """The entries that may lack a holder. Only these cost a tick anything."""
        self._serials = count()
        self._news_s = float("-inf")
        """When news of room for all last came."""

    def __contains__(self, key: ReplicaKey) -> bool:
        return key in self._entries

    def get(self, key: ReplicaKey) -> BacklogEntry | None:
        return self._entries.get(key)

    def set_wanted(self, wanted: list[WantedReplica], among: Collection[ObjectId] | None = None) -> set[ReplicaKey]:
        """Replaces the replicas of the workloads ``among``, or of all, and returns those that are no longer wanted."""
        by_key = {replica.key: replica for replica in wanted}
        workloads = list(self._of_workload) if among is None else among
        gone = {entry.wanted.key for workload in workloads for entry in self._of_workload.pop(workload, ())} - set(by_key)
        for key in gone:
            del self._entries[key]
            self._unheld.pop(key, None)
        now = self.local.now()
        for key, replica in by_key.items():
            if (entry := self._entries.get(key)) is None:
                entry = BacklogEntry(replica, now, now, next(self._serials))
                self._entries[key] = entry
                self._unheld[key] = entry
            entry.wanted = replica
            self._of_workload.setdefault(key.object_id, []).append(entry)
        return gone

    def lost_holder(self, key: ReplicaKey) -> None:
        """Notes that the replica's lease has ended, or that its holder wants to be replaced."""
        if key in self._entries:
            self._unheld[key] = self._entries[key]

    def unheld(self) -> list[BacklogEntry]:
        """Returns the entries that had no holder at the last call of :meth:`due`, or have lost it since."""
        return list(self._unheld.values())

    def due(
        self, needs_node: Callable[[ReplicaKey], bool] = lambda key: True, under_way: Container[ReplicaKey] = ()
    ) -> list[list[BacklogEntry]]:
        """Returns the entries that may be tried now, longest due first, in groups that one round can place."""
        now = self.local.now()
        groups: dict[object, list[BacklogEntry]] = {}
        self._unheld = {key: entry for key, entry in self._unheld.items() if needs_node(key)}
        due = [entry for key, entry in self._unheld.items() if entry.due_s <= now and key not in under_way]
        for entry in sorted(due, key=lambda entry: (entry.due_s, entry.serial)):
            key = entry.wanted.key
            left_out = frozenset((peer, exclusion.round) for peer, exclusion in entry.left_out.items())
            attempt = (entry.optimistic, entry.relaxed, entry.progress, entry.reach, entry.limit is None)
            group_key = (key.object_id, key.generation, left_out, frozenset(entry.insisted), attempt)
            groups.setdefault(group_key, []).append(entry)
        return list(groups.values())

    def count(self, object_id: ObjectId, generation: Generation) -> int:
        """Counts the replicas of that template that are wanted, placed or not."""
        return len(self.of_template(object_id, generation))

    def of_template(self, object_id: ObjectId, generation: Generation) -> list[BacklogEntry]:
        """Returns the replicas of that template that are wanted, placed or not."""
        return [entry for entry in self._of_workload.get(object_id, ()) if entry.wanted.generation == generation]

    def keys_in(self, shard: Shard) -> list[ReplicaKey]:
        """Returns what is wanted in that shard, placed or not."""
        return [key for key in self._entries if shard_of(key.object_id) == shard]

    def entries(self) -> list[BacklogEntry]:
        return list(self._entries.values())

    def back_off(
        self, group: Sequence[BacklogEntry], circumstances: object, *, pause_s: float | None = None, least_s: float = 0.0
    ) -> None:
        """Backs off after an attempt that placed nothing, twice as long each time; then all nodes are asked again.

        The replicas are due again at one moment, so that they share the next round too. ``pause_s`` replaces the usual pause.
        News of room shortens the pause, down to ``least_s``.
        """
        settings = self.local.settings
        now = self.local.now()
        attempts = min(entry.attempts for entry in group)
        decisions = max(entry.decisions for entry in group)
        due_s = now + (self._pause_s(attempts, settings.backoff_max_s) if pause_s is None else pause_s)
        pause = max((entry.pause for entry in group if entry.pause), key=lambda other: other.credit.paid_s, default=None)
        if decisions:
            credit = (pause.credit if pause else Credit()).after(decisions, settings, now)
            soonest_s = now + max(least_s, settings.backoff_min_s)
            pause = Pause(credit, max(soonest_s, credit.allows_at_s(decisions, settings, by_timer=False)))
            due_s = max(due_s, credit.allows_at_s(decisions, settings, by_timer=True))
            if max(entry.news_s for entry in group) > min(entry.due_s for entry in group):  # it came during the attempt
                due_s = min(due_s, pause.earliest_s)
        elif pause is not None:
            pause = Pause(pause.credit, max(pause.earliest_s, now + max(least_s, settings.backoff_min_s)))
        for entry in group:
            entry.attempts = min(attempts + 1, ATTEMPTS_COUNTED_MAX)
            entry.due_s = due_s
            entry.circumstances = circumstances
            entry.decisions = 0
            entry.pause = pause
            entry.progress = NO_PROGRESS if entry.progress is NO_PROGRESS else AFTER_BACK_OFF
            if due_s > now + 2 * settings.backoff_max_s:  # members will have forgotten the decisions that allow a later draw
                entry.search = replace(entry.search, draw=entry.search.draw % (DRAWS_AHEAD_MAX + 1))
            _reset_attempt(entry)

    def wait_for_room(self, group: Sequence[BacklogEntry], circumstances: object) -> None:
        """Backs off for longer after decisions that found no room. The next attempt begins with the optimistic decision."""
        attempts = min(entry.attempts for entry in group)
        decisions = max(entry.decisions for entry in group)
        self.back_off(group, circumstances, pause_s=self._pause_s(attempts, decisions * self.local.settings.waiting_max_s))
        for entry in group:
            entry.optimistic = True

    def wait_for_node(self, group: Sequence[BacklogEntry], circumstances: object) -> None:
        """Backs off briefly after an attempt that cost no decision, because no node was there to answer.

        The node's news of room cannot replace this: it is sent once, and may come while the node still counts as gone.
        """
        for entry in group:
            entry.attempts = min(entry.attempts, NODE_AWAITED_DOUBLINGS)
        self.back_off(group, circumstances)

    def _pause_s(self, attempts: int, most_s: float) -> float:
        pause_s: float = min(most_s, self.local.settings.backoff_min_s * 2**attempts)
        return pause_s * (0.75 + 0.5 * self.local.random.bytes(1)[0] / 255)

    def room_appeared(self, workload: bytes | None = None) -> None:
        """Brings the next attempts forward, as far as each replica has credit: all, or those of one ``workload``."""
        now = self.local.now()
        if workload is None:
            self._news_s = now
        for entry in self._entries.values() if workload is None else self._of_workload.get(workload, ()):
            entry.news_s = now
            if entry.pause is not None:
                entry.due_s = min(entry.due_s, max(now, entry.pause.earliest_s))

    def heed_room(self, group: Sequence[BacklogEntry]) -> None:
        """Lets news of room end the next pause of replicas whose attempt has cost no decision."""
        for entry in group:
            entry.pause = entry.pause or Pause(Credit(), self.local.now())

    def inherit(self, entry: BacklogEntry, pause: Pause, *, due_s: float, attempts: int, optimistic: bool) -> None:
        """Goes on with the pause that another coordinator began. News of room may have come here first."""
        has_news = self.local.now() < self._news_s + self.local.settings.lease_s
        entry.pause = pause
        entry.due_s = pause.earliest_s if has_news else due_s
        entry.attempts = min(attempts, ATTEMPTS_COUNTED_MAX)
        entry.optimistic = optimistic
        entry.progress = AFTER_BACK_OFF
        entry.search = RoomSearch(is_retry=optimistic)

    def retry_without(self, entry: BacklogEntry, *, without: Sequence[Exclusion], spent: bool) -> None:
        """Lets the next attempt begin now, without the nodes that spoilt this one: it has a reason to end differently."""
        entry.left_out |= {PeerId(exclusion.peer): exclusion for exclusion in without}
        entry.spent |= spent
        entry.optimistic = False

    def follow_up(self, group: Sequence[BacklogEntry], progress: PlacementProgress, *, optimistic: bool) -> None:
        """Lets the next decision about these replicas begin now, with the same nodes."""
        for entry in group:
            entry.progress = progress
            entry.optimistic = optimistic

    def relax(self, group: Sequence[BacklogEntry]) -> None:
        """Lets the next attempt begin now, and ask the nodes that only a preference left out."""
        for entry in group:
            entry.relaxed = True
            entry.optimistic = False

    def change_reach(self, group: Sequence[BacklogEntry], reach: RoundReach, limit: RoundFailure | None) -> None:
        """Lets the attempt go on now, with other nodes. A node that has refused gets no second offer."""
        progress = PlacementProgress(refused=group[0].progress.refused) if group[0].progress.refused else NO_PROGRESS
        for entry in group:
            entry.reach = reach
            entry.limit = limit
            entry.progress = progress
            entry.optimistic = limit is not None
            entry.search = RoomSearch(draw=entry.search.draw, is_retry=entry.search.is_retry)

    def forget_refusals(self, group: Sequence[BacklogEntry]) -> None:
        """Has the nodes that refused asked again: a round with sealed marks names no refusal, even of the epoch before."""
        for entry in group:
            entry.left_out = {peer: why for peer, why in entry.left_out.items() if why.reason != reasons.REFUSED}

    def insist(self, entry: BacklogEntry, disputed: frozenset[PeerId]) -> None:
        """Lets the next attempt begin now, with the nodes whose exclusion members have disputed."""
        for peer in disputed:
            entry.left_out.pop(peer, None)
        entry.insisted |= disputed
        entry.disputes += 1

    def reconsider(self, entry: BacklogEntry, circumstances: object) -> None:
        """Makes the entry due at once if ``circumstances`` differs from what its last outcome depended on."""
        if entry.circumstances is not None and entry.circumstances != circumstances:
            entry.due_s = self.local.now()
            entry.attempts = 0
            entry.circumstances = None

    def reset_backoff(self, object_id: ObjectId, generation: Generation) -> None:
        """Lets the template's next back-off be the shortest."""
        for entry in self.of_template(object_id, generation):
            entry.attempts = 0

    def hasten(self, object_id: ObjectId, generation: Generation, due_s: float) -> None:
        """Lets the template's next attempt begin by ``due_s``. Its decisions add to what the replicas owe."""
        for entry in self.of_template(object_id, generation):
            entry.due_s = min(entry.due_s, due_s)

    def restart(self, entry: BacklogEntry, progress: PlacementProgress) -> None:
        """Forgets what the decisions about a replica came to, because the places that they found are given back."""
        entry.due_s = min(entry.due_s, self.local.now())
        entry.progress = progress
        _reset_attempt(entry)

    def note_placed(self, key: ReplicaKey) -> None:
        """Resets the back-off of a replica that has a place."""
        entry = self._entries.get(key)
        if entry is not None:
            entry.attempts = 0
            entry.due_s = self.local.now()
            entry.circumstances = None
            entry.search = RoomSearch()
            entry.progress = NO_PROGRESS
            entry.decisions = 0
            entry.pause = None
            entry.in_turn_s = float("inf")
            _reset_attempt(entry)


def _reset_attempt(entry: BacklogEntry) -> None:
    """Lets all nodes be asked again."""
    entry.left_out.clear()
    entry.insisted.clear()
    entry.search = entry.search.for_next_attempt()
    entry.disputes = 0
    entry.refusal = None
    entry.optimistic = False
    entry.relaxed = False
    entry.spent = False
    entry.reach = None
    entry.limit = None
    entry.declined_by.clear()
    entry.home_refusal = None
