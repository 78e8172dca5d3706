"""Says which accounts may write in a namespace and which nodes sign for it, as of a block. All readers get the same answer.

An operator signs with one node for each namespace, the first of its home nodes: two nodes that know nothing of each other could
sign for different updates, and that takes the stake of both. So operators are counted, not nodes. An operator can hand its nodes
to other accounts of its own, so those of one organisation have one seat together.
"""

from collections.abc import Collection
from dataclasses import dataclass

from veil.chain.records import Right
from veil.store.past import Past
from veil.store.projection import Projection
from veil.store.rows import MEMBER_STATUSES
from veil.store.tables import NAMESPACES, NODES, OBJECTS, POLICY, RIGHTS, ROLES
from veil.store.writer import namespace_from, node_from, object_from
from veil.types import Address, NamespaceId, PeerId, namespace_object_id
from veil.wire import compatibility
from veil.wire.channel import RECEIPTS_MAX
from veil.wire.objects import KINDS
from veil.wire.policy import least_version_in


@dataclass(frozen=True, slots=True)
class Seat:
    """A home node that signs, and for whom."""

    peer: PeerId
    operator: Address


def majority(seats: Collection[Seat]) -> int:
    """How many of them have to sign."""
    return len(seats) // 2 + 1


def organisation_seats(projection: Projection) -> tuple[Seat, ...]:
    """Returns the nodes that sign for every namespace of a standby channel: those with the oldest organisations' seats."""
    seats = []
    for organisation in projection.organisations():
        node = projection.members().get(organisation.seat)
        if node is not None and node.confirmed_operator is not None:
            seats.append(Seat(node.peer, node.confirmed_operator))
    return tuple(seats[:RECEIPTS_MAX])


class Authority:
    """As of one block."""

    def __init__(self, projection: Projection, block: int) -> None:
        self._past: Past = projection.past(block)
        self.is_exact = self._past.is_exact

    def seats(self, namespace: NamespaceId) -> tuple[Seat, ...]:
        """The home nodes that sign, in the registry's order; none where it names none."""
        row = self._past.read(NAMESPACES, namespace)
        seats: dict[Address, Seat] = {}
        for peer in namespace_from(row).homes if row else ():
            found = self._past.read(NODES, peer)
            node = node_from(found) if found else None
            operator = node.confirmed_operator if node is not None and node.status in MEMBER_STATUSES else None
            if operator is not None:
                seats.setdefault(self._counted_as(operator), Seat(peer, operator))
        return tuple(seats.values())

    def _counted_as(self, operator: Address) -> Address:
        """Returns its organisation, once all members count those: older ones would accept other majorities."""
        organisation = self._past.organisation_of(operator)
        policy = self._past.read(POLICY, 1) if organisation != operator else None
        return organisation if policy is not None and compatibility.ORGANISATIONS.is_in(least_version_in(policy[1])) else operator

    def may_write(self, namespace: NamespaceId, account: Address, kinds: Collection[int]) -> bool:
        """As the registry would decide."""
        found = self._past.read(OBJECTS, KINDS["Namespace"], namespace_object_id(namespace))
        if found is None:
            return False
        owner = object_from(found).owner
        if owner == account or self._holds_role(owner, account):
            return True
        needed = Right.EDIT if set(kinds) <= {KINDS["GitSource"]} else Right.WRITE
        given = self._past.read(RIGHTS, namespace, owner, account)
        return given is not None and Right(given[3]) & needed == needed

    def is_of_owner(self, namespace: NamespaceId, account: Address) -> bool:
        """True if the account owns the namespace, or belongs to the organisation that does."""
        found = self._past.read(OBJECTS, KINDS["Namespace"], namespace_object_id(namespace))
        if found is None:
            return False
        owner = object_from(found).owner
        return self._holds_role(owner, account) or self._past.organisation_of(owner) == self._past.organisation_of(account)

    def _holds_role(self, owner: Address, account: Address) -> bool:
        """Whether ``owner`` stands for a role that ``account`` held."""
        role = self._past.owner_role(owner)
        found = self._past.read(ROLES, role, account) if role else None
        return found is not None and bool(found[2])
