"""Turns a trial's status into the answer for the user. Pure.

Only a count is an answer. A refusal to decide, such as the hourly limit, says nothing about room and is never shown as "no".
"""

from collections.abc import Sequence
from typing import NamedTuple

from veil.base.types import Obj
from veil.client.fits import FitAnswer
from veil.model.manifest.values.conditions import find_condition
from veil.model.wire.site_rules import SiteRule

TIMED_OUT = "TimedOut"
NO_CANDIDATES = "NoCandidates"
NO_NODE_FITS = "NoNodeFits"
PERMISSION_NEEDED = "PermissionNeeded"
SHARED_CLAIM = "SharedClaim"
CLAIM_MISSING = "ObjectMissing"

REFUSED_BY_SITES = frozenset(rule.value for rule in SiteRule if rule is not SiteRule.RULES_PENDING)

SEARCHED_TO_THE_END = frozenset({"Fits", NO_NODE_FITS, "DataStays", "NoPlaceApart"})
"""With any other reason a trial's count is only a lower bound."""

_DECIDED = "decided"
"""The committee has counted a round that has reached this step, or has found that no node fits."""


class TrialReading(NamedTuple):
    """Holds how a question has ended. ``fitting`` is None if the cluster did not decide."""

    fitting: int | None
    reason: str = ""
    message: str = ""


INTERRUPTED = TrialReading(None, "Interrupted", "the node stopped waiting before the answer came: ask again")
REMOVED = TrialReading(None, "Interrupted", "its trial was deleted before the answer came: ask again")


def reading_of(trial: Obj) -> TrialReading | None:
    """Returns how the question has ended; None while it is open."""
    result = (trial.get("status") or {}).get("trial")
    if not result:
        return None
    if result["reason"] in SEARCHED_TO_THE_END | REFUSED_BY_SITES:
        return TrialReading(result["places"], result["reason"], result.get("message", ""))
    so_far = f" after places for {result['places']} of {result['replicas']} replicas" if result["places"] else ""
    why = result.get("message") or "the cluster did not decide"
    return TrialReading(None, result["reason"], f"the search ended{so_far}: {why}; see `veil why --reason {result['reason']}`")


def timed_out(trial: Obj | None, timeout_s: float) -> TrialReading:
    """Returns the end of a question that took too long, with what its trial waited for."""
    reason = find_condition(trial or {}, "Placed").get("reason")
    waited = f": it waited with the reason {reason}; see `veil why --reason {reason}`" if reason else ""
    return TrialReading(None, TIMED_OUT, f"the cluster did not decide within {timeout_s:g} s{waited}")


def worded(reading: TrialReading, replicas: int, *, together: bool) -> Obj:
    """Returns the fields of an item of a FitReview that hold the answer."""
    fitting = reading.fitting
    if fitting is None:
        answer = FitAnswer.UNKNOWN
        message = reading.message
    elif fitting >= replicas:
        answer = FitAnswer.YES
        message = {0: "it has no replicas", 1: "its replica fits"}.get(replicas, f"all {replicas} replicas fit")
    elif fitting == 0:
        answer = FitAnswer.NO
        message = "its replica does not fit" if replicas == 1 else f"none of {replicas} replicas fits"
    else:
        answer = FitAnswer.SOME
        message = f"{fitting} of {replicas} replicas fit{'s' if fitting == 1 else ''}"
        message += ", so none would start: it needs all places at once" if together else ""
    if fitting == 0 < replicas and reading.reason == NO_CANDIDATES:
        message = "no Active node matches its selector, affinity, datasets, runtime class and tolerations"
    if answer is not FitAnswer.YES and reading.reason in (*REFUSED_BY_SITES, PERMISSION_NEEDED):
        message += f": {reading.message}"
    reason = "" if answer is FitAnswer.YES else reading.reason
    return {"answer": answer.value, "replicas": replicas, "fitting": fitting, "reason": reason, "message": message}


def cost_of(rounds: Sequence[Obj], per_hour: int, *, answered: int) -> Obj:
    """Returns the least that a question has cost, by the ``rounds`` that its coordinators remember.

    ``answered`` is the number of replicas that the answer is about; 0 without an answer. A new template counts as one replica
    more (:mod:`veil.model.store.journal.asked`).
    """
    decided = [
        round_
        for round_ in rounds
        if round_["outcome"] == NO_NODE_FITS or any(step["step"] == _DECIDED for step in round_["steps"])
    ]
    replica_count = len({replica for round_ in decided for replica in round_["replicas"]}) or answered
    decisions = max(len(decided), bool(answered))
    return {
        "decisions": int(decisions),
        "replicas": replica_count + 1 if per_hour and replica_count else 0,
        "replicasPerHour": per_hour,
    }
