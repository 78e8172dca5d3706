"""Delays a change that weakens a limit which protects nodes. Their operators are warned during that delay, the *notice*.

The registry accepts a change at once. The projection keeps the stricter limit in force, and the weaker one in a row that says
when it is due. It takes effect with the first block of that time or later, before that block's events. So all nodes agree on the
limits in every block, whichever empty blocks they have seen. A stricter limit takes effect at once, and withdraws a weaker one.

Nothing waits before a cluster's first key epoch: nodes answer no question until then.
"""

from dataclasses import replace

from veil.base.types import Address, NamespaceId
from veil.cluster.chain.records import ASK_FREELY, role_id
from veil.model.store.projection import EVERY_NAMESPACE
from veil.model.store.rows import Announced, NoticeRow
from veil.model.store.weakening import meanwhile, notice_s, raises_limit, weakened
from veil.model.store.writer import Writer

_ASK_FREELY_ID = role_id(ASK_FREELY)


def apply_due(writer: Writer, now_s: int) -> None:
    """Puts in force what is due in a block of the time ``now_s``."""
    for row in writer.notices():
        if row.due_s > now_s:
            continue
        writer.end_notice(row.what, row.key)
        if row.what is Announced.POLICY:
            writer.put_policy(row.value)
        elif row.what is Announced.DECISION_LIMIT:
            writer.put_namespace(replace(writer.namespace(NamespaceId(row.key)), decision_limit=int(row.value)))


def set_policy(writer: Writer, policy: bytes, now_s: int) -> None:
    """Applies a new policy. What it weakens waits for a notice; a running notice keeps its end unless it weakens more."""
    in_force = writer.policy()
    waits_s = _notice_s(writer)
    earlier = writer.end_notice(Announced.POLICY, b"")
    if waits_s and weakened(in_force, policy):
        due_s = earlier.due_s if earlier is not None and not weakened(earlier.value, policy) else now_s + waits_s
        writer.put_notice(NoticeRow(what=Announced.POLICY, key=b"", value=policy, due_s=due_s))
        policy = meanwhile(in_force, policy)
    writer.put_policy(policy)


def set_decision_limit(writer: Writer, namespace: NamespaceId, limit: int, now_s: int) -> None:
    """Applies a namespace's limit, after a notice if it rises. A namespace without its own limit has EVERY_NAMESPACE's."""
    row = writer.namespace(namespace)
    default_limit = writer.namespace(EVERY_NAMESPACE).decision_limit
    waits_s = _notice_s(writer)
    writer.end_notice(Announced.DECISION_LIMIT, namespace)
    new_limit = limit if namespace == EVERY_NAMESPACE else limit or default_limit
    if waits_s and raises_limit(row.decision_limit or default_limit, new_limit):
        writer.put_notice(NoticeRow(what=Announced.DECISION_LIMIT, key=namespace, value=b"%d" % limit, due_s=now_s + waits_s))
    else:
        writer.put_namespace(replace(row, decision_limit=limit))


def set_role(writer: Writer, role: bytes, account: Address, now_s: int, *, held: bool) -> None:
    """Records a role. The account holds ASK_FREELY at once, as in the registry, but nodes honour it only after its notice."""
    writer.put_role(role, account, held=held)
    if role == _ASK_FREELY_ID:
        writer.end_notice(Announced.ASK_FREELY, account.encode())
        if held and (waits_s := _notice_s(writer)):
            writer.put_notice(NoticeRow(what=Announced.ASK_FREELY, key=account.encode(), value=b"", due_s=now_s + waits_s))


def _notice_s(writer: Writer) -> int:
    return notice_s(writer.policy()) if writer.epochs() else 0
