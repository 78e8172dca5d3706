"""Decides whether a node or an account may read something, by this node's current view of the registry."""

from collections.abc import Collection

from veil.base.types import Address, NamespaceId, Obj, PeerId, metadata_of, namespace_object_id, namespace_of
from veil.cluster.chain.records import Right
from veil.errors import Forbidden
from veil.model.store.envelopes import demand_in
from veil.model.store.organisations import names_only, organisations_of_namespace
from veil.model.store.projection import Projection
from veil.model.wire.compatibility import WORK_AT_HOME
from veil.model.wire.objects import KINDS, Envelope, demand_id, namespace_id
from veil.model.wire.policy import least_version_in
from veil.secrecy.access.table import READERS, REQUESTS, Content, Extent, Party, content_of, reads

_ASK_A_HOME = "ask one of the namespace's home nodes (homePeers)"
_OR_VIEW = ", or ask its owner for the right to view it"


class Access:
    """Says what peers and accounts may read of a namespace, by one node's projection."""

    def __init__(self, projection: Projection) -> None:
        self._projection = projection
        self._viewers: dict[tuple[Address, NamespaceId], bool] = {}
        """Caches :meth:`may_view` until the registry changes: it is called for every object that is shown."""
        projection.subscribe(self._viewers.clear)

    def homes(self, namespace: NamespaceId) -> tuple[PeerId, ...]:
        """Returns the namespace's home nodes; none while the registry names none."""
        return self._projection.namespace(namespace).homes

    # nodes

    def is_member(self, peer: PeerId) -> bool:
        """True if the registry has ``peer`` as a member."""
        node = self._projection.node(peer)
        return node is not None and node.is_member

    def common_account(self, account: Address) -> Address:
        """Returns the account that stands for all which share the rights of ``account``.

        Only a founded cluster gives an organisation's accounts common rights. Elsewhere an organisation also includes the buyer
        of one of its nodes.
        """
        return account if self._projection.council() is None else self._projection.organisation_of(account)

    def are_siblings(self, peer: PeerId, other: PeerId) -> bool:
        """True if both are members, and one organisation has agreed to operate both."""
        nodes = map(self._projection.members().get, (peer, other))
        accounts = [self.common_account(node.operator) for node in nodes if node is not None and node.confirmed_operator]
        return len(accounts) == 2 and accounts[0] == accounts[1]

    def siblings(self, peer: PeerId) -> list[PeerId]:
        """Returns the other nodes of the organisation of ``peer``."""
        return [other for other in self._projection.members() if other != peer and self.are_siblings(peer, other)]

    def parties(self, peer: PeerId, namespace: NamespaceId) -> frozenset[Party]:
        """Returns what ``peer`` is to the namespace, as far as the registry says.

        Only a member is more than a reader of the chain.
        """
        node = self._projection.node(peer)
        if node is None or not node.is_member:
            return frozenset({Party.READER})
        parties = {Party.READER, Party.MEMBER}
        if peer in self.homes(namespace):
            parties.add(Party.HOME)
        if node.confirmed_operator is not None and self.may_view(node.confirmed_operator, namespace):
            parties.add(Party.VIEWER)
        return frozenset(parties)

    def readable_contents(
        self, request: str, peer: PeerId, namespace: NamespaceId, also: Collection[Party] = ()
    ) -> frozenset[Content]:
        """Returns the contents that the answer to a ``request`` about the namespace may reveal to ``peer``.

        ``also`` has further parties that the caller knows ``peer`` to be. They count only for a member.
        """
        parties = self.parties(peer, namespace)
        parties = parties.union(also) if Party.MEMBER in parties else parties
        return frozenset(content for content in REQUESTS[request] if reads(parties, content))

    def check(self, request: str, peer: PeerId, namespace: NamespaceId) -> None:
        """Raises Forbidden if ``peer`` may read nothing of the answer to ``request``."""
        if not self.readable_contents(request, peer, namespace):
            content = next(iter(REQUESTS[request]))
            readers = [party for party in Party if READERS[content][party] is Extent.ALL]
            hint = _ASK_A_HOME + (_OR_VIEW if Party.VIEWER in readers else "")
            raise Forbidden(f"{content} are for {' and '.join(readers)} of the namespace", hint=hint)

    def shows_replicas(self, peer: PeerId, namespace: NamespaceId) -> bool:
        """True if ``peer`` gets the whole status of the namespace's replicas, and shows them to its users."""
        return peer in self.homes(namespace) or reads(self.parties(peer, namespace), Content.STATUSES)

    def is_own(self, peer: PeerId, namespace: NamespaceId) -> bool:
        """True if the namespace belongs to the operator of ``peer``."""
        node = self._projection.node(peer)
        return node is not None and node.confirmed_operator in self.confirmed_owners(namespace)

    def own_nodes(self, namespace: NamespaceId) -> list[PeerId]:
        """Returns the members for which :meth:`is_own` holds."""
        owners = self.confirmed_owners(namespace)
        return [peer for peer, node in self._projection.members().items() if node.confirmed_operator in owners]

    def writes(self, peer: PeerId, namespace: NamespaceId) -> bool:
        """True if the registry would accept a Workload in the namespace from the operator of ``peer``."""
        node = self._projection.node(peer)
        space = self._projection.object(KINDS["Namespace"], namespace_object_id(namespace))
        if node is None or space is None or (account := node.confirmed_operator) is None:
            return False
        return account in self.owners(namespace) or Right.WRITE in Right(self._projection.rights(namespace, space.owner, account))

    def knows_names(self, peer: PeerId, namespace: NamespaceId) -> bool:
        """True if ``peer`` may have the key to the namespace's names: as a home node, or for an operator with any right there."""
        node = self._projection.node(peer)
        space = self._projection.object(KINDS["Namespace"], namespace_object_id(namespace))
        if node is None or space is None or not node.is_member:
            return False
        if peer in self.homes(namespace) or (account := node.confirmed_operator) in self.owners(namespace):
            return True
        return account is not None and bool(self._projection.rights(namespace, space.owner, account))

    # accounts

    def sees(self, account: Address, obj: Obj) -> bool:
        """True if ``account`` may read an object that this node stores."""
        metadata = metadata_of(obj)
        name = metadata["name"] if obj["kind"] == "Namespace" else metadata.get("namespace", "")
        is_viewer = bool(name) and self.may_view(account, namespace_id(name))
        return reads((Party.READER, Party.VIEWER) if is_viewer else (Party.READER,), content_of(obj))

    def may_view(self, account: Address, namespace: NamespaceId) -> bool:
        """True if ``account`` has the right to view the namespace, or owns it."""
        if (account, namespace) not in self._viewers:
            self._viewers[account, namespace] = self._views(account, namespace)
        return self._viewers[account, namespace]

    def _views(self, account: Address, namespace: NamespaceId) -> bool:
        space = self._projection.object(KINDS["Namespace"], namespace_object_id(namespace))
        if space is None:
            return False
        rights = Right(self._projection.rights(namespace, space.owner, account))
        return Right.VIEW in rights or account in self.owners(namespace)

    def owners(self, namespace: NamespaceId) -> frozenset[Address]:
        """Returns the namespace's owner. If that is a role, the result has the role's address and all accounts that hold it."""
        space = self._projection.object(KINDS["Namespace"], namespace_object_id(namespace))
        if space is None:
            return frozenset()
        role = self._projection.owner_role(space.owner)
        return frozenset({space.owner, *(self._projection.roles().get(role, ()) if role else ())})

    def confirmed_owners(self, namespace: NamespaceId) -> frozenset[Address]:
        """Returns the accounts whose privileges its workloads have: its owners.

        After a hand-over there are none, until the new owner accepts the namespace by setting its home nodes or its rights.
        """
        return frozenset() if self._projection.namespace(namespace).awaits_owner else self.owners(namespace)

    def owner_in_lists(self, namespace: NamespaceId) -> frozenset[Address]:
        """Returns the accounts by which a list of organisations names the namespace's confirmed owner.

        In a founded cluster these include the accounts of its former machines, so that removing a machine widens no list.
        """
        owners = self.confirmed_owners(namespace)
        if self._projection.council() is None:
            return owners
        organisations = set(map(self.common_account, owners))
        return owners.union(organisations, *map(self._projection.enrolled, organisations))

    def lists_only_owner(self, namespace: NamespaceId, listed: Collection[bytes]) -> bool:
        """True if only the owner's nodes may run a workload that names ``listed``. Without any, the namespace's list counts."""
        return names_only(listed or organisations_of_namespace(self._projection, namespace), self.owner_in_lists(namespace))

    def keeps_at_home(self, namespace: NamespaceId, listed: Collection[bytes]) -> bool:
        """True if a committee is to get nothing of a workload that names ``listed``.

        That also holds while a new owner has not accepted the namespace: no owner has chosen then to let the workload leave.
        """
        is_known = WORK_AT_HOME.is_in(least_version_in(self._projection.policy()))
        return is_known and (self._projection.namespace(namespace).awaits_owner or self.lists_only_owner(namespace, listed))

    def was_shared(self, workload: Envelope) -> bool:
        """True if the committee of any epoch has got shares of the keys to the workload's present parts."""
        ids = (demand_id(workload.object_id, row.epoch) for row in self._projection.epochs())
        demands = filter(None, (demand_in(self._projection.object(KINDS["Demand"], row_id)) for row_id in ids))
        return not workload.unshared or any(
            demand.resources == workload.resources and demand.shared_resources for demand in demands
        )

    def withholds_shares(self, workload: Envelope) -> bool:
        """True if the workload was sealed without shares, and is to get none."""
        return workload.unshared and self.keeps_at_home(namespace_of(workload.object_id), workload.listed_organisations)
