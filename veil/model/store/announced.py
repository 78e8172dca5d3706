"""Describes the weaker limits that are announced and not yet in force (:mod:`veil.cluster.chain.events.notices`)."""

from contextlib import suppress

from veil.base.types import rfc3339
from veil.errors import WireInvalid
from veil.model.store.projection import EVERY_NAMESPACE, Projection
from veil.model.store.rows import Announced, NoticeRow
from veil.model.store.weakening import weakened
from veil.model.wire.policy import policy_fields, read_policy


def announcements(projection: Projection) -> list[str]:
    """Returns one sentence for each change that waits, the nearest first."""
    rows = sorted(projection.notices(), key=lambda row: row.due_s)
    return [f"from {rfc3339(row.due_s)} on {_change(projection, row)}" for row in rows]


def _change(projection: Projection, row: NoticeRow) -> str:
    if row.what is Announced.ASK_FREELY:
        return f"the workloads of {row.key.decode()} may ask any node alone, as often as they like"
    if row.what is Announced.DECISION_LIMIT:
        scope = "every namespace" if row.key == EVERY_NAMESPACE else f"the namespace with the id {row.key.hex()}"
        return f"the limit of decisions for {scope} is {int(row.value) or 'removed'}"
    with suppress(WireInvalid):
        policy = read_policy(row.value)
        signers = " and ".join(signer.name for signer in policy.signers) or "none"
        unset = {"leastVersion": "none", "sealedByDefault": "off"}
        values = {**unset, **policy_fields(policy), "signers": signers, "noticeSeconds": policy.notice_s}
        return "the policy has " + ", ".join(f"{name} {values[name]}" for name in weakened(projection.policy(), row.value))
    return "a policy applies that this version cannot read"
