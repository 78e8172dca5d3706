"""Runs the search for a group's places: ordinary rounds, whose leaves are held back until every missing replica has one.

A search ends in one of three ways. All leaves go into one append, so the log binds all or none. Or the places are given back, and
the group pauses (:mod:`veil.secrecy.placement.coordinator.groups.pauses`). Or, for a trial, they are counted and given back.

No search waits for room while it holds some, so groups cannot deadlock. One coordinator runs one search at a time, so its groups
do not take each other's places. Nothing here is durable: places that no coordinator asks to keep end by themselves.
"""

import logging
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field

from veil.base.types import Generation, ObjectId, PeerId, ReplicaKey
from veil.model.wire.placement.groups import PlacesHeld, TrialAnswer
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, Open
from veil.model.wire.site_rules import SiteRule
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.appends import WaitingLeaf
from veil.secrecy.placement.coordinator.backlog import Backlog, BacklogEntry
from veil.secrecy.placement.coordinator.conditions import Conditions
from veil.secrecy.placement.coordinator.groups.pauses import MARKS_GRANTED, MarkAccount, SearchCost, least_pause_s, pause_s
from veil.secrecy.placement.coordinator.groups.places import HeldPlaces
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.apart import LEFT_OUT_AS
from veil.secrecy.placement.rules.company import strangers_of
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, eligible_nodes, find_workload
from veil.secrecy.placement.rules.groups import group_size, is_group
from veil.secrecy.placement.rules.mark_counts import AFTER_BACK_OFF, NO_PROGRESS
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.trials import TrialAnswers

log = logging.getLogger(__name__)

TRANSIENT = (
    reasons.DEMAND_NOT_IN_EPOCH,
    reasons.EPOCH_MISSING,
    reasons.QUORUM_MISSING,
    reasons.COMMITTEE_BUSY,
    reasons.FHE_UNAVAILABLE,
    reasons.DECRYPTION_DISPUTED,
    reasons.POLICY_UNREADABLE,
    SiteRule.RULES_PENDING.value,
)
"""The reasons that say nothing about room or permission. A search keeps its places through them, and they answer no trial."""

NO_ROOM = (reasons.NO_NODE_FITS, reasons.NO_PLACE_APART)
"""The reasons whose message says how many places the group needs."""

SETBACKS_MAX = 3
"""How often a search that holds places tries again after a transient failure."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchHost:
    """Holds what searches use of their coordinator."""

    backlog: Backlog
    leases: LeaseTable
    shards: Shards
    conditions: Conditions
    circumstances: Callable[[ReplicaKey], object]
    """Returns what an attempt's outcome depends on, beside capacities."""
    withdraw: Callable[[ReplicaKey], None]
    """Takes a replica out of the open rounds and home offers."""
    appending: Callable[[], Collection[ReplicaKey]]
    """Returns the replicas whose leaves are on their way to being bound."""
    append: Callable[[Sequence[WaitingLeaf]], None]
    """Queues leaves for the log."""


@dataclass(slots=True)
class _Search:
    """Holds one search. Its times are monotonic."""

    workload: AnchoredWorkload
    base: int
    """The count of other nodes' appends when it began."""
    circumstances: object
    """What its outcome depended on when it began: a change meanwhile is a reason to search again."""
    places: HeldPlaces
    held_since_s: float | None = None
    decisions: int = 0
    setbacks: int = 0
    lacking: dict[ReplicaKey, tuple[str, str]] = field(default_factory=dict)
    """The replicas of a trial that got no place, each with the reason and the message."""
    is_over: bool = False
    """True while it only waits for winners to confirm that they gave the places back."""
    answer: TrialAnswer | None = None


class GroupSearches:
    """Runs the searches of one coordinator. Replicas that move away from a drained node run already, and are in no search."""

    def __init__(self, local: Local, host: SearchHost, answers: TrialAnswers) -> None:
        self.local = local
        self._host = host
        self._answers = answers
        self._search: _Search | None = None
        self._accounts: dict[tuple[ObjectId, Generation], MarkAccount] = {}

    @property
    def holders(self) -> dict[ReplicaKey, PeerId]:
        """Returns the node that holds a place for each replica."""
        return self._search.places.holders if self._search else {}

    # rounds

    def hindrance(self, workload: AnchoredWorkload) -> tuple[str, str] | None:
        """Returns why no round may be opened for the workload's missing replicas; an empty reason is not shown."""
        if not is_group(workload.envelope):
            return None
        search = self._search_of(workload.object_id, workload.generation)
        if self._answers.has(workload.object_id, workload.generation) or (search is not None and search.is_over):
            return "", ""
        if (
            self._is_inherited(workload)
            and self._host.shards.acts_for_s(shard_of(workload.object_id)) < self.local.settings.lease_s
        ):
            return reasons.LISTENING, "waiting for one lease, in case nodes hold places for an earlier coordinator"
        if not self._knows_all_replicas(workload):
            return reasons.PLACING, "it waits for the other replicas of its group"
        if search is None and self._search is not None:
            return reasons.PLACING, "it waits for its turn: places for another group are being found"
        return None

    def begin(self, workload: AnchoredWorkload) -> None:
        """Begins the search of a group at its first round or home offer, for all replicas that are missing."""
        if is_group(workload.envelope) and self._search is None:
            base = self._host.shards.foreign_appends(shard_of(workload.object_id))
            circumstances = self._host.circumstances(ReplicaKey(workload.object_id, workload.generation, 0))
            self._search = _Search(workload, base, circumstances, HeldPlaces(self.local))
            for entry in self._unbound_entries(workload):
                entry.due_s = min(entry.due_s, self.local.now())

    def note_round(self, workload: AnchoredWorkload, opened: Open, marks: int) -> None:
        """Notes a round for missing replicas."""
        self.begin(workload)
        if not is_group(workload.envelope) or self._search is None:
            return
        self._search.decisions += 1
        if not strangers_of(self.local.view, workload.object_id).isdisjoint(map(PeerId, opened.candidates)):
            granted = 0 if self._is_inherited(workload) else MARKS_GRANTED  # or each term would grant them again
            account = self._accounts.setdefault((workload.object_id, workload.generation), MarkAccount(granted, self.local.now()))
            account.spend(marks, self.local.view.policy().replicas_per_hour, self.local.now())

    def hold(self, waiting: WaitingLeaf) -> bool:
        """Holds an accepted leaf back and returns True, if it belongs to the search."""
        search = self._search_of(waiting.key.object_id, waiting.key.generation)
        if search is None or waiting.held:
            return False
        search.places.add(waiting)
        if search.held_since_s is None:
            search.held_since_s = self.local.now()
        return True

    def postpone(self, unplaced: Sequence[BacklogEntry], reason: str, message: str) -> Effects | None:
        """Handles replicas that got no place. Returns None if they belong to no group, and so back off alone."""
        key = unplaced[0].wanted.key
        workload = find_workload(self.local.view, key.object_id)
        search = self._search_of(key.object_id, key.generation)
        if (
            workload is None
            or workload.generation != key.generation
            or not is_group(workload.envelope)
            or self._host.leases.get(key)
        ):
            return None
        is_silence = reason == reasons.NO_CANDIDATES and bool(eligible_nodes(self.local.view, workload.envelope))
        is_transient = reason in TRANSIENT or is_silence
        if is_transient and search is not None and self.holders and search.setbacks < SETBACKS_MAX:
            self._host.backlog.back_off(unplaced, None, pause_s=self.local.settings.backoff_min_s * 2**search.setbacks)
            search.setbacks += 1
            return []
        condition = self._host.conditions.adjust_for_data(key, reason, message)
        if not workload.envelope.trial or (is_transient and (search is None or search.held_since_s is None)):
            if condition[0] == reasons.DATA_STAYS:  # the whole group shows it
                condition = (
                    condition[0],
                    f"the node that has the data of replica {key.replica} is unreachable, or does not accept it",
                )
            return self._give_up(workload, *condition)
        if search is None or is_transient or not workload.envelope.steering.leaves_data:
            return self._answer_trial(workload, *condition)
        search.lacking |= {entry.wanted.key: condition for entry in unplaced}  # the others' data may be on other nodes
        self._host.backlog.back_off(unplaced, None, pause_s=self.local.settings.hold_s)
        return []

    def forget(self, key: ReplicaKey) -> None:
        """Gives back the place of a replica that a node holds after all, or that is no longer wanted."""
        if self._search is not None:
            self._search.places.give_back([key])

    def on_held(self, sender: PeerId, answer: PlacesHeld) -> Effects:
        if self._search is not None:
            self._search.places.on_held(sender, answer)
        return self.tick()

    # the end of a search

    def tick(self) -> Effects:
        """Ends the search if it is complete, void or too long, and keeps its places otherwise."""
        self._accounts = {
            template: account for template, account in self._accounts.items() if self._host.backlog.count(*template)
        }
        search = self._search
        if search is None:
            return []
        effects = search.places.tick()
        if not search.is_over:
            effects += self._advance(search) + search.places.tick()
        if search.is_over and search.places.is_empty and self._search is search:
            self._search = None
            effects += self._answers.publish(search.answer) if search.answer else []
        return effects

    def _advance(self, search: _Search) -> Effects:
        shard = shard_of(search.workload.object_id)
        settings = self.local.settings
        workload = find_workload(self.local.view, search.workload.object_id)
        is_current = self._host.shards.is_acting(shard) and self._host.shards.foreign_appends(shard) == search.base
        if workload is None or workload.generation != search.workload.generation or not is_current:
            return self._end(search)
        missing = [entry.wanted.key for entry in self._unbound_entries(workload)]
        if not missing or self._answers.has(workload.object_id, workload.generation):
            return self._end(search)
        search.places.give_back(sorted(self.holders.keys() - missing))
        if self._knows_all_replicas(workload) and search.places.are_fresh(set(missing) - search.lacking.keys()):
            condition = next(iter(search.lacking.values()), ("", ""))
            return self._answer_trial(workload, *condition) if workload.envelope.trial else self._bind(search, workload)
        if search.held_since_s is None:
            return [] if self._knows_all_replicas(workload) else self._end(search)
        if self.local.now() < search.held_since_s + settings.hold_s - settings.reserve_s:
            return []
        late = f"they were not all found within the {settings.hold_s:.0f} s for which nodes hold a place"
        finish = self._answer_trial if workload.envelope.trial else self._give_up
        return finish(workload, reasons.HOLD_EXPIRED, f"{_describe_need(len(missing))}, and {late}")

    def _bind(self, search: _Search, workload: AnchoredWorkload) -> Effects:
        """Queues all leaves for one append. If that fails, the next search begins when these places have ended."""
        missing = self._unbound_entries(workload)
        self._host.append(search.places.take())
        effects = self._end(search)
        self._host.backlog.back_off(missing, None, pause_s=self.local.settings.reserve_s)
        self._accounts.pop((workload.object_id, workload.generation), None)
        return effects + self._host.conditions.show_all(missing, reasons.APPENDING, "all replicas of its group have a place")

    def _give_up(self, workload: AnchoredWorkload, reason: str, message: str) -> Effects:
        """Gives the places back, and has all missing replicas wait for the same moment."""
        missing = self._unbound_entries(workload)
        now = self.local.now()
        search = self._search_of(workload.object_id, workload.generation)
        account = self._accounts.get((workload.object_id, workload.generation))
        effects = self._end(search) if search else []
        if not missing:
            return effects
        cost = SearchCost(
            attempts=min(entry.attempts for entry in missing),
            held_s=now - search.held_since_s if search and search.held_since_s is not None else 0.0,
            decisions=search.decisions if search else 0,
            marks_owed=-account.left if account and len(missing) > 1 and reason not in TRANSIENT else 0.0,
            no_room=reason in (*NO_ROOM, reasons.DATA_STAYS),
        )
        per_hour = self.local.view.policy().replicas_per_hour
        chance = self.local.random.bytes(1)[0] / 255
        circumstances = search.circumstances if search else self._host.circumstances(missing[0].wanted.key)
        for entry in missing if cost.no_room else ():
            entry.decisions = max(entry.decisions, cost.decisions)  # those that found places were in vain, too
        longest_s = pause_s(self.local.settings, cost, per_hour, chance)
        least_s = least_pause_s(cost, per_hour, chance)
        self._host.backlog.back_off(missing, circumstances, pause_s=longest_s, least_s=least_s)
        if cost.no_room and len(missing) > 1:
            for entry in missing:
                self._host.conditions.forget(entry.wanted.key)  # the number in the message may have changed
            if reason == reasons.NO_NODE_FITS:
                reason = reasons.NO_ROOM_FOR_GROUP
                message = "the eligible nodes do not accept all of them"
            message = f"{_describe_need(len(missing))}, and {message}"
        return effects + self._host.conditions.show_all(missing, reason, message)

    def _answer_trial(self, workload: AnchoredWorkload, reason: str, message: str) -> Effects:
        """Counts a trial's places and gives them back. The answer follows once the room is free for the next question."""
        search = self._search_of(workload.object_id, workload.generation)
        places = len(self.holders) if search else 0
        answer = TrialAnswer(
            object_id=workload.object_id,
            generation=workload.generation,
            replicas=workload.envelope.replicas,
            places=places,
            reason=reason,
            message=message[:REASON_MAX_CHARS],
            at_s=self.local.wall_s(),
        )
        if search is None:
            return self._answers.publish(answer)
        search.answer = answer
        return self._end(search)

    def _end(self, search: _Search) -> Effects:
        """Ends the search's round, and gives back what is still held. The next search asks all nodes again.

        That search begins with one mark, unless a strict rule leaves organisations or regions out of its later rounds. These may
        then ask too few strangers (:mod:`veil.secrecy.placement.rules.company`), so the first round needs all its marks.
        """
        search.is_over = True
        narrows = any(rule.by in LEFT_OUT_AS and not rule.preferred for rule in search.workload.envelope.apart)
        for entry in self._host.backlog.of_template(search.workload.object_id, search.workload.generation):
            if self._host.leases.get(entry.wanted.key) is None:
                self._host.withdraw(entry.wanted.key)
                self._host.backlog.restart(entry, NO_PROGRESS if narrows else AFTER_BACK_OFF)
        if held := search.places.holders:
            log.info("a search for a group's places has ended: %d are given back", len(held))
            search.places.give_back(held)
        return search.places.tick()

    # what is known of a group

    def _search_of(self, object_id: ObjectId, generation: Generation) -> _Search | None:
        search = self._search
        return search if search and (search.workload.object_id, search.workload.generation) == (object_id, generation) else None

    def _unbound_entries(self, workload: AnchoredWorkload) -> list[BacklogEntry]:
        """Returns the replicas that are wanted, and that no node is bound to."""
        wanted = self._host.backlog.of_template(workload.object_id, workload.generation)
        return [
            entry
            for entry in wanted
            if entry.wanted.replica < workload.envelope.replicas and not self._host.leases.get(entry.wanted.key)
        ]

    def _knows_all_replicas(self, workload: AnchoredWorkload) -> bool:
        """True if all replicas are wanted here, and each is either missing or sure to start.

        A binding that its winner has not confirmed may come to nothing. Its replica is then to start with the others.
        """
        wanted = [entry.wanted.key for entry in self._host.backlog.of_template(workload.object_id, workload.generation)]
        keys = {key for key in wanted if key.replica < workload.envelope.replicas}
        unsure = any(lease is not None and not lease.could_start for lease in map(self._host.leases.get, keys))
        return len(keys) >= group_size(workload.envelope) and not unsure and keys.isdisjoint(self._host.appending())

    def _is_inherited(self, workload: AnchoredWorkload) -> bool:
        """True if another coordinator, or this one before a restart, may have searched for the same template."""
        return workload.block <= self._host.shards.acts_since_block(shard_of(workload.object_id))


def _describe_need(places: int) -> str:
    return f"{places} places are needed at once"
