"""Says which organisations' nodes may run a workload, and so get its keys. All nodes compute the same from what is public."""

import math
from collections.abc import Collection
from typing import Protocol

from veil.base.types import NamespaceId, ObjectId, namespace_object_id, namespace_of
from veil.model.store.envelopes import envelope_of
from veil.model.store.rows import NodeRow, ObjectRow
from veil.model.wire.objects import KINDS, Envelope
from veil.model.wire.peers.restrictions import NOBODY, Restriction


class _Chain(Protocol):
    def object(self, kind: int, object_id: ObjectId) -> ObjectRow | None: ...

    def restriction(self, namespace: NamespaceId) -> Restriction | None: ...


def organisations_for(chain: _Chain, workload: Envelope, *, before: float = math.inf) -> tuple[bytes, ...]:
    """Returns the accounts that the workload names, or else those that its namespace names; none where all may run it.

    The namespace counts only if it was last written before the block ``before``.
    """
    return workload.listed_organisations or organisations_of_namespace(chain, namespace_of(workload.object_id), before=before)


def organisations_of_namespace(chain: _Chain, namespace: NamespaceId, *, before: float = math.inf) -> tuple[bytes, ...]:
    """Returns the accounts that the Namespace names, if it was last written before the block ``before``.

    A restriction is in no block, so it counts only without ``before``.
    """
    row = chain.object(KINDS["Namespace"], namespace_object_id(namespace))
    envelope = envelope_of(row) if row is not None and row.block < before else None
    listed = envelope.organisations if envelope is not None else ()
    restriction = chain.restriction(namespace) if before == math.inf else None
    return listed if restriction is None else restriction.organisations_left(listed)


def is_among(node: NodeRow | None, organisations: Collection[bytes]) -> bool:
    """True if there is no list, or it has the node's operator or organisation. An account has to agree to operating a node."""
    if not organisations:
        return True
    if node is None or node.confirmed_operator is None:
        return False
    return any(f"0x{account.hex()}" in (node.operator.lower(), node.organisation.lower()) for account in organisations)


def names_only(organisations: Collection[bytes], accounts: Collection[str]) -> bool:
    """True if there is a list, and it has nothing but some of ``accounts``. NOBODY names no stranger either."""
    if tuple(organisations) == NOBODY:
        return True
    return bool(organisations) and {f"0x{account.hex()}" for account in organisations} <= set(map(str.lower, accounts))
