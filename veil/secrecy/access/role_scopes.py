"""Changes and merges the records of roles, so that nodes end with the same ones in whatever order they hear of them.

Of two records with one name the later creation wins. Within one creation a deletion beats every change, also a later one by a
node that had not heard of it. Otherwise the later change wins.

Roles stay off the chain: a sealed object is for a namespace's home nodes, which may be another organisation's, and its editors
can write it.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from veil.errors import LimitExceeded
from veil.model.wire.peers.roles import RoleRecord, RoleScope
from veil.secrecy.access.roles import RoleKey

ROLES_MAX_BYTES = 1 << 20
"""How large all roles and bindings of one scope may be together. With its deletions, a scope has to fit into one message."""

DELETIONS_KEPT = 4096
"""How many deleted names a scope remembers. A node that has missed more can bring the oldest back."""


def merge_records(scope: RoleScope, records: Iterable[RoleRecord]) -> RoleScope:
    """Returns ``scope`` with the winning record of each name, among its own and ``records``."""
    ranked = sorted((*scope.records, *records), key=_precedence)
    winners = {(record.kind, record.name): record for record in ranked}
    deleted = sorted((record.changed, name) for name, record in winners.items() if not record.content)
    for _, name in deleted[:-DELETIONS_KEPT]:
        del winners[name]
    return replace(scope, records=tuple(winners[name] for name in sorted(winners)))


def _precedence(record: RoleRecord) -> tuple[int, bool, int, bytes]:
    """Returns a key by which the winning record sorts last. The content breaks a tie, so that all nodes choose the same."""
    is_deletion = not record.content
    return record.created, is_deletion, record.changed, record.content


def write_record(scope: RoleScope, key: RoleKey, content: bytes, now_s: float) -> RoleScope:
    """Returns ``scope`` after a write, or after a deletion if ``content`` is empty. Raises LimitExceeded."""
    before = next((record for record in scope.records if (record.kind, record.name) == (key.kind, key.name)), None)
    growth = len(content) - (len(before.content) if before else 0)
    if growth > 0 and growth + sum(len(record.content) for record in scope.records) > ROLES_MAX_BYTES:
        raise LimitExceeded(
            f"the roles and bindings of {key.namespace or 'the cluster'} would exceed ROLES_MAX_BYTES={ROLES_MAX_BYTES}",
            hint="delete unused ones, and bind groups instead of single users",
        )
    if before is not None and before.content == content:
        return scope
    changed = max(int(now_s * 1000), before.changed + 1 if before else 0)
    created = before.created if before and before.content else changed
    return merge_records(scope, [RoleRecord(kind=key.kind, name=key.name, created=created, changed=changed, content=content)])
