"""Says whether a claim's backups go on, as a condition of the claim. Nothing of it is stored, so it cannot be deleted."""

from veil.base.types import Obj, rfc3339
from veil.model.manifest.backups import EVERY, backup_rules
from veil.model.manifest.claims import as_own
from veil.model.store.backups.records import RECORD, BackedClaim, backed_claim, rules_name, state_of
from veil.model.store.readers import ObjectReader

BACKED_UP = "BackedUp"
COPY_FAILED = "CopyFailed"

RULE_REMOVED = "RuleRemoved"
"""The owner has ended the backups at another node, so this reason raises no alarm."""

OVERDUE_PERIODS = 2
"""Backups are overdue when the last one began so many periods ago."""


def backup_condition(claim: Obj, store: ObjectReader, now_s: float) -> Obj | None:
    """Returns the claim's condition BackedUp; None if it has no rule, or if its rule is sealed to other nodes."""
    backed = backed_claim(store, claim["metadata"]["namespace"], claim["metadata"]["name"])
    return _condition_of_backups(backed, store, now_s) if backed is not None else _condition_of_annotation(claim, store)


def has_stopped(condition: Obj) -> bool:
    """True if the claim gets no backups, though its owner wants them."""
    return bool(condition["status"] == "False" and condition["reason"] != RULE_REMOVED)


def _condition_of_backups(claim: BackedClaim, store: ObjectReader, now_s: float) -> Obj:
    state = state_of(claim, store)
    rule = claim.rule
    last_s = state.copied_s or claim.since_s
    if rule.problem:
        return _condition("False", "RuleInvalid", rule.problem)
    if store.find("Secret", claim.namespace, rule.secret) is None:
        return _condition("False", "SecretMissing", f"there is no Secret {rule.secret}: create it, as it names the repository")
    if state.failing:
        return _condition("False", COPY_FAILED, state.failure, state.failed_s)
    if claim.place and now_s > (overdue_s := last_s + OVERDUE_PERIODS * rule.period_s):
        message = f"no backup was recorded since {rfc3339(last_s)}: `veil backup now pvc/{claim.name}` makes one, or says why not"
        return _condition("False", "CopyOverdue", message, overdue_s)
    if not state.copied_s:
        return _condition("Unknown", "NoCopyYet", "the first backup follows when the claim has a node", claim.since_s)
    return _condition("True", "CopiesMade", f"the last backup began at {rfc3339(last_s)}", max(claim.since_s, state.failed_s))


def _condition_of_annotation(claim: Obj, store: ObjectReader) -> Obj | None:
    """Returns why an annotation on this node has no effect."""
    namespace = claim["metadata"]["namespace"]
    name = claim["metadata"]["name"]
    workloads = store.list("Workload", namespace) if name[-1].isdigit() else ()
    owners = [claim] if backup_rules(claim) else []
    owners += [workload for workload in workloads if (own := as_own(workload, name)) and own.volume in backup_rules(workload)]
    for owner in owners:
        record = store.find(RECORD, namespace, record_name := rules_name(owner["kind"], owner["metadata"]["name"]))
        if record is None:
            message = f"the ConfigMap {record_name} with the rule is gone: this node writes it again, or its log says why not"
            return _condition("False", "RuleMissing", message)
        if record.get("spec"):
            message = f"{EVERY} was removed at another node: remove it here too, and write it again if you want backups"
            return _condition("False", RULE_REMOVED, message)
    return None


def _condition(status: str, reason: str, message: str, since_s: float = 0) -> Obj:
    since = {"lastTransitionTime": rfc3339(since_s)} if since_s else {}
    return {"type": BACKED_UP, "status": status, "reason": reason, "message": message, **since}
