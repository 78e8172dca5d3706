"""Decides what follows a round that left replicas: another attempt at once, or a back-off with a reason for the user.

Where marks are sealed, a decision that leaves replicas is usually no failure: it marked only some nodes, and a follow-up
decision places the rest. Every follow-up has placed a replica, has found another node that refuses, or asks for more marks, so
they come to an end.
"""

from collections.abc import Sequence
from dataclasses import replace

from veil.base.types import PeerId
from veil.model.wire.nodes import KeyEpoch, Profile
from veil.model.wire.placement.rounds import Open
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.backlog import Backlog, BacklogEntry
from veil.secrecy.placement.coordinator.conditions import condition_of
from veil.secrecy.placement.coordinator.offers import Handout
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.rules.eligibility import circuit_of, mark_steps, marks_asked
from veil.secrecy.placement.rules.mark_counts import OfferAnswers, marks_for
from veil.secrecy.placement.rules.policies import Manner
from veil.secrecy.placement.settings import DISPUTES_MAX

NO_NODE_LEFT = RoundFailure(reasons.NO_NODE_FITS, "no eligible node accepts it")

REPORTED_REFUSALS = (reasons.KEY_UNAVAILABLE, reasons.STORAGE_UNAVAILABLE)
"""Refusals by a node that has room. The user sees them in place of ``NoNodeFits``, because adding room would not help."""


def handout_for(epoch: KeyEpoch, profile: Profile, manner: Manner, group: Sequence[BacklogEntry], candidates: int) -> Handout:
    """Returns how many marks the next round about ``group`` asks for, and how it hands out the replicas."""
    if not epoch.seals_marks:
        return Handout(manner)
    steps = mark_steps(epoch, profile, candidates)
    progress = group[0].progress
    marks = marks_for(manner, len(group), steps, progress)
    return Handout(manner, progress, marks, marks_all=marks == steps[-1])


def advance_search(backlog: Backlog, group: Sequence[BacklogEntry], alike: Sequence[BacklogEntry], round: Round) -> bool:
    """Advances the search after a round that did not place ``group``. True if the next draw of nodes is asked at once.

    ``alike`` are further waiting replicas that need the same room. They share the search.
    """
    failure = round.failure
    opened = round.open
    before = group[0].search
    assert failure is not None, "the round left replicas"
    search = replace(before, draw=0 if failure.reason == reasons.CANDIDATES_WRONG else round.slice.draw)
    answers = failure.answers
    epoch = round.parts.key_epoch
    has_none = failure.reason == reasons.NO_NODE_FITS if answers is None else _is_exhausted(epoch, opened, answers)
    if round.decided and (has_none or answers is None or answers.taken or not round.slice.sought):
        search = replace(search, draw=search.draw + 1)
    is_full = round.decided and has_none and opened.optimistic
    if is_full:
        search = search.after_full([PeerId(peer) for peer in opened.candidates], round.slice.sought)
    for entry in (*group, *(entry for entry in alike if entry.search == before)):
        entry.search = search
    if not (is_full and search.goes_on):
        return False
    backlog.follow_up(group, group[0].progress.after_none_fits() if epoch.seals_marks else group[0].progress, optimistic=True)
    for entry in group if not search.is_retry else ():
        entry.decisions = max(0, entry.decisions - 1)  # the first search costs no credit, however large the cluster is
    return True


def try_again(backlog: Backlog, group: Sequence[BacklogEntry], epoch: KeyEpoch, opened: Open, failure: RoundFailure) -> bool:
    """Makes ``group`` due at once and returns True, if the next attempt has a reason to end differently."""
    if failure.answers is not None:
        return _follow_up(backlog, group, epoch, opened, failure, failure.answers)
    if failure.reason == reasons.NO_NODE_FITS and not opened.optimistic:
        progress = group[0].progress.after_none_fits() if epoch.seals_marks else group[0].progress
        backlog.follow_up(group, progress, optimistic=True)
        return True
    if failure.disputed and group[0].disputes < DISPUTES_MAX:
        for entry in group:
            backlog.insist(entry, failure.disputed)
        return True
    if all({exclusion.peer for exclusion in failure.without} - set(entry.left_out) for entry in group):
        for entry in group:
            backlog.retry_without(entry, without=failure.without, spent=failure.reason == reasons.BUDGET_EXHAUSTED)
        return True
    return False


def condition_after(failure: RoundFailure) -> tuple[str, str]:
    """Returns the reason and the message for replicas that wait after ``failure``."""
    cause = failure if failure.answers is None else NO_NODE_LEFT
    return condition_of(cause.reason), cause.message


def explain_no_room(entry: BacklogEntry, message: str) -> tuple[str, str]:
    """Returns what the user is told when no node is left for a replica: what kept nodes away, if anything did."""
    if entry.refusal is not None:
        return entry.refusal.reason, entry.refusal.message
    if entry.spent:
        return (
            reasons.BUDGET_EXHAUSTED,
            "no other node accepts it, and the epoch allows no more decisions about the remaining nodes",
        )
    return reasons.NO_NODE_FITS, message


def _follow_up(
    backlog: Backlog, group: Sequence[BacklogEntry], epoch: KeyEpoch, opened: Open, failure: RoundFailure, answers: OfferAnswers
) -> bool:
    """Schedules a follow-up after a decision in which some node fits; False if none can help.

    If all that fit were marked and none got an offer, the *optimistic* decision, which rounds in favour of fitting, is still due:
    a liar that always fits must not prevent it.
    """
    exhausted = _is_exhausted(epoch, opened, answers)
    if exhausted and opened.optimistic:
        return False
    if failure.reason == reasons.DECRYPTION_DISPUTED or (answers.refused and failure.reason in REPORTED_REFUSALS):
        for entry in group:
            entry.refusal = failure
    backlog.follow_up(group, group[0].progress.after(answers, _marks(epoch, opened)), optimistic=opened.optimistic or exhausted)
    return True


def _is_exhausted(epoch: KeyEpoch, opened: Open, answers: OfferAnswers) -> bool:
    """True if all nodes that fit were marked, and none got an offer."""
    return _marks(epoch, opened) == len(opened.candidates) and not answers.taken and not answers.refused


def _marks(epoch: KeyEpoch, opened: Open) -> int:
    circuit = circuit_of(epoch, opened.circuit)
    assert circuit is not None, "the coordinator chose the circuit from this epoch"
    return marks_asked(circuit, len(opened.candidates))
