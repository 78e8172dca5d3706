"""The registry's own functions in memory: the rules of Access, Admission, Epochs, Images and Turns."""

from collections.abc import Sequence
from dataclasses import replace

from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak

from tests.doubles.chain.ledger import MEMBERS, NONE, State, forbidden, require_proof
from tests.doubles.chain.liability import FakeLiability
from veil.base.types import Address, Digest, Epoch, NamespaceId, PeerId, Shard, namespace_object_id
from veil.cluster.chain import ports
from veil.cluster.chain.administration import COMMITTEE_MAX, HOME_PEERS_MAX, TURN_S
from veil.cluster.chain.ports import ChainEvent, NodeStatus
from veil.cluster.chain.records import EpochDigests, EpochRecord, EpochStatus, NamespaceOwner, Right, role_address, role_id
from veil.errors import Conflict, InvalidInput, LimitExceeded, NotFound, NotYet
from veil.model.wire.merkle import is_in
from veil.model.wire.objects import KINDS

EPOCH_AHEAD_MAX = 2**32
"""How far the number of a new key epoch may be ahead of the last one."""

NAMESPACE = KINDS["Namespace"]
NOBODY = Address("0x" + "0" * 40)


class FakeAdministration(FakeLiability):
    """Does what :class:`veil.cluster.chain.client_administration.AdministrationClient` does."""

    # namespaces

    def _owner(self, state: State, namespace: NamespaceId) -> Address:
        record = state.live_object(NAMESPACE, namespace + bytes(16))
        if self.ledger.acl and not state.owns(record.owner, self.operator):
            raise forbidden(f"{self.operator} does not own the namespace {namespace.hex()}")
        return record.owner

    async def set_access(self, namespace: NamespaceId, account: Address, rights: Right) -> None:
        def change(state: State) -> list[ChainEvent]:
            state.rights[namespace, self._owner(state, namespace), account] = rights
            return [state.emit(lambda rv: ports.AccessChanged(rv=rv, namespace=namespace, account=account, rights=int(rights)))]

        self.ledger.write(change)

    async def rights_of(self, namespace: NamespaceId, account: Address) -> Right:
        return self.ledger.read().rights_of(namespace, account)

    async def set_namespace_owner(self, namespace: NamespaceId, owner: Address) -> None:
        if owner == NOBODY:
            raise InvalidInput("owner is zero")
        self._hand(namespace, owner, b"")

    async def set_namespace_owner_role(self, namespace: NamespaceId, role: bytes) -> None:
        if not any(role):
            raise InvalidInput("role is zero")
        self._hand(namespace, role_address(role), role)

    def _hand(self, namespace: NamespaceId, owner: Address, role: bytes) -> None:
        def change(state: State) -> list[ChainEvent]:
            record = state.live_object(NAMESPACE, namespace + bytes(16))
            is_named = any(role_id(name) == role and who == self.operator for name, who in state.roles) or owner == self.operator
            offered = state.offered_owners.get(namespace)
            if not (is_named and offered == owner) and not state.has_role("DEFAULT_ADMIN_ROLE", self.operator):
                self._owner(state, namespace)
            if owner == record.owner and offered:
                return state.end_owner_offer(namespace)
            if owner != record.owner and not is_named and self.ledger.asks_consent:
                state.offered_owners[namespace] = owner
                return [state.other("NamespaceOffered")]
            return [*state.end_owner_offer(namespace), *self._change_owner(state, namespace, owner, role)]

        self.ledger.write(change)

    def _change_owner(self, state: State, namespace: NamespaceId, owner: Address, role: bytes) -> list[ChainEvent]:
        object_id = namespace_object_id(namespace)
        state.objects[NAMESPACE, object_id] = replace(state.live_object(NAMESPACE, object_id), owner=owner)
        if role:
            state.owner_roles[owner] = role
        role = state.owner_roles.get(owner, b"")
        events = [state.emit(lambda rv: ports.NamespaceOwnerChanged(rv=rv, object_id=object_id, owner=owner, role=role))]
        events.append(state.end_rights(namespace, self.operator))
        if state.home_peers.pop(namespace, None):
            events.append(state.emit(lambda rv: ports.HomePeersChanged(rv=rv, namespace=namespace, peers=())))
        return events

    async def offered_owner(self, namespace: NamespaceId) -> Address | None:
        return self.ledger.read().offered_owners.get(namespace)

    async def namespace_owner(self, namespace: NamespaceId) -> NamespaceOwner:
        state = self.ledger.read()
        record = state.objects.get((NAMESPACE, namespace + bytes(16)))
        if record is None or not record.live:
            return NamespaceOwner(NOBODY)
        return NamespaceOwner(record.owner, state.owner_roles.get(record.owner, b""))

    async def set_home_peers(self, namespace: NamespaceId, peers: Sequence[PeerId]) -> None:
        if len(peers) > HOME_PEERS_MAX:
            raise LimitExceeded(f"{len(peers)} peers, HOME_PEERS_MAX is {HOME_PEERS_MAX}")

        def change(state: State) -> list[ChainEvent]:
            self._owner(state, namespace)
            for peer in peers:
                state.node(peer)
            state.home_peers[namespace] = Digest(bytes(keccak(abi_encode(["bytes32[]"], [list(peers)]))))
            return [state.emit(lambda rv: ports.HomePeersChanged(rv=rv, namespace=namespace, peers=tuple(peers)))]

        self.ledger.write(change)

    async def home_peers_digest(self, namespace: NamespaceId) -> Digest:
        return self.ledger.read().home_peers.get(namespace, NONE)

    async def set_decision_limit(self, namespace: NamespaceId, per_epoch: int) -> None:
        def change(state: State) -> list[ChainEvent]:
            self._role(state, "POLICY_ADMIN")
            state.decision_limits[namespace] = per_epoch
            return [state.emit(lambda rv: ports.DecisionLimitChanged(rv=rv, namespace=namespace, per_epoch=per_epoch))]

        self.ledger.write(change)

    async def decision_limit(self, namespace: NamespaceId) -> int:
        limits = self.ledger.read().decision_limits
        return limits.get(namespace, 0) or limits.get(bytes(16), 0)

    async def set_restricted(self, restricted: bool) -> None:
        def change(state: State) -> str:
            self._role(state, "POLICY_ADMIN")
            state.restricted = restricted
            return "NamespacesRestricted"

        self._other(change)

    async def is_restricted(self) -> bool:
        return self.ledger.read().restricted

    # nodes

    async def set_node_labels(self, peer: PeerId, labels: Digest) -> None:
        def change(state: State) -> list[ChainEvent]:
            if self.operator != state.node(peer).operator and not state.has_role("NODE_ADMIN", self.operator):
                raise forbidden(f"{self.operator} does not operate node {peer.hex()}")
            state.labels[peer] = labels
            by = self.operator
            return [state.emit(lambda rv: ports.NodeLabelsChanged(rv=rv, peer=peer, labels=labels, by=by))]

        self.ledger.write(change)

    async def approve_node_of(self, peer: PeerId, operator: Address) -> None:
        def change(state: State) -> list[ChainEvent]:
            self._role(state, "NODE_ADMIN")
            if (found := state.node(peer).operator) != operator:
                raise Conflict(f"node {peer.hex()} is operated by {found}, not {operator}")
            return self._approve(state, peer)

        self.ledger.write(change)

    def _approve(self, state: State, peer: PeerId) -> list[ChainEvent]:
        record = state.node(peer)
        if record.status is not NodeStatus.PENDING or not record.proven:
            raise Conflict(f"node {peer.hex()} is {record.status}, proven: {record.proven}")
        if record.awaits_operator:
            raise Conflict(f"{record.operator} has not confirmed that it operates node {peer.hex()}")
        state.since[peer] = dict(state.sequences)
        events = state.enrol(record.operator, record.operator)
        return [*events, *state.set_status(peer, record, NodeStatus.ACTIVE, now_s=self.ledger.next_timestamp_s)]

    async def set_operator(self, peer: PeerId, operator: Address, proof: bytes) -> None:
        require_proof(proof)
        if operator == NOBODY:
            raise InvalidInput("operator is zero")

        def change(state: State) -> list[ChainEvent]:
            record, offered = state.node(peer), state.offered_operators.get(peer)
            if not self.operator == operator == offered:
                self._keeper(state, peer)
            if record.status is NodeStatus.PENDING:
                raise Conflict(f"node {peer.hex()} is Pending")
            if operator == record.operator and offered:
                return state.end_operator_offer(peer)
            if operator not in (record.operator, self.operator) and self.ledger.asks_consent:
                state.offered_operators[peer] = operator
                return [state.other("OperatorOffered")]
            return [*state.end_operator_offer(peer), *self._change_operator(state, peer, operator, proof)]

        self.ledger.write(change)

    def _change_operator(self, state: State, peer: PeerId, operator: Address, proof: bytes) -> list[ChainEvent]:
        record, by = state.node(peer), self.operator
        counts = record.status in MEMBERS and self.ledger.asks_consent
        events = state.enrol(operator, state.organisation_of(record.operator)) if counts else []
        state.nodes[peer] = replace(record, operator=operator, down=False)
        events.append(state.emit(lambda rv: ports.NodeRegistered(rv=rv, peer=peer, operator=operator, proof=proof)))
        events.append(state.emit(lambda rv: ports.NodeStatusChanged(rv=rv, peer=peer, status=record.status)))
        if state.labels.pop(peer, None):
            events.append(state.emit(lambda rv: ports.NodeLabelsChanged(rv=rv, peer=peer, labels=NONE, by=by)))
        return events

    async def asks_consent(self) -> bool:
        self.ledger.reachable()
        return self.ledger.asks_consent

    async def offered_operator(self, peer: PeerId) -> Address | None:
        return self.ledger.read().offered_operators.get(peer)

    async def awaits_operator(self, peer: PeerId) -> bool:
        record = self.ledger.read().nodes.get(peer)
        return record is not None and record.status is NodeStatus.PENDING and record.awaits_operator

    async def organisation_of(self, account: Address) -> Address:
        return self.ledger.read().organisation_of(account)

    async def take_turn(self, shard: Shard) -> int:
        begins = []

        def change(state: State) -> list[ChainEvent]:
            if not state.is_member(self.operator):
                raise forbidden(f"{self.operator} operates no Active node")
            present_s = self.ledger.next_timestamp_s // TURN_S * TURN_S
            taken = {begin_s: by for (where, begin_s), by in state.turns.items() if where == shard and begin_s >= present_s}
            own = [at_s for at_s, by in taken.items() if state.organisation_of(by) == state.organisation_of(self.operator)]
            if own:
                raise _not_yet(f"{self.operator} has a turn in shard {shard}", own[0])
            begins.append(max(taken, default=present_s) + TURN_S)
            state.turns[shard, begins[0]] = self.operator
            return [state.other("TurnTaken")]

        self.ledger.write(change)
        return begins[0]

    def _in_turn(self, state: State, shard: Shard) -> None:
        """No other organisation appends in a member's turn."""
        begin_s = self.ledger.next_timestamp_s // TURN_S * TURN_S
        holder = state.turns.get((shard, begin_s), self.operator)
        if state.organisation_of(holder) != state.organisation_of(self.operator) and state.is_member(holder):
            raise _not_yet(f"shard {shard}: it is the turn of {holder}", begin_s + TURN_S)

    async def node_labels(self, peer: PeerId) -> Digest:
        return self.ledger.read().labels.get(peer, NONE)

    # key epochs

    async def publish_epoch(self, epoch: Epoch, digest: Digest, parts: EpochDigests) -> None:
        if not all(map(any, (digest, parts.public_key, parts.evaluation_keys, parts.circuits, parts.committee))):
            raise InvalidInput("a digest is zero")
        if parts.size > COMMITTEE_MAX:
            raise LimitExceeded(f"{parts.size} members, COMMITTEE_MAX is {COMMITTEE_MAX}")
        if not 0 < parts.threshold <= parts.size:
            raise InvalidInput(f"threshold {parts.threshold} of {parts.size}")

        def change(state: State) -> list[ChainEvent]:
            self._role(state, "KEY_ADMIN")
            if epoch <= max(state.epochs, default=0):
                raise Conflict(f"epoch {epoch} is not over the last one, {max(state.epochs, default=0)}")
            if epoch > (limit := max(state.epochs, default=0) + EPOCH_AHEAD_MAX):
                raise LimitExceeded(f"epoch {epoch}, the registry takes {limit}")
            state.epochs[epoch] = EpochRecord(EpochStatus.PREPARED, digest, parts)
            _activate_oldest(state)
            return [state.emit(lambda rv: ports.EpochPublished(rv=rv, epoch=epoch, digest=digest))]

        self.ledger.write(change)

    async def activate_epoch(self, epoch: Epoch) -> None:
        def change(state: State) -> list[ChainEvent]:
            self._role(state, "KEY_ADMIN")
            _require_epoch(state, epoch, EpochStatus.PREPARED)
            for number in [number for number in state.epochs if number < epoch]:
                _retire(state, number)
            _activate_oldest(state)
            return [state.emit(lambda rv: ports.EpochActivated(rv=rv, epoch=epoch))]

        self.ledger.write(change)

    async def retire_epoch(self, epoch: Epoch) -> None:
        def change(state: State) -> list[ChainEvent]:
            self._role(state, "KEY_ADMIN")
            _require_epoch(state, epoch, EpochStatus.PREPARED, EpochStatus.ACTIVE)
            _retire(state, epoch)
            _activate_oldest(state)
            return [state.emit(lambda rv: ports.EpochRetired(rv=rv, epoch=epoch))]

        self.ledger.write(change)

    async def get_epoch(self, epoch: Epoch) -> EpochRecord:
        return self.ledger.read().epochs.get(epoch, EpochRecord(EpochStatus.NONE, NONE, None))

    async def active_epoch(self) -> Epoch:
        epochs = self.ledger.read().epochs
        return Epoch(next((number for number, record in epochs.items() if record.status is EpochStatus.ACTIVE), 0))

    # images

    async def set_image_root(self, root: Digest, images: Digest) -> None:
        def change(state: State) -> list[ChainEvent]:
            self._role(state, "POLICY_ADMIN")
            state.image_root = root
            return [state.emit(lambda rv: ports.ImageRootChanged(rv=rv, root=root, images=images))]

        self.ledger.write(change)

    async def is_image_allowed(self, manifest: Digest, proof: Sequence[Digest]) -> bool:
        root = self.ledger.read().image_root
        return not any(root) or is_in(Digest(bytes(keccak(keccak(manifest)))), proof, root)

    async def commit_image(self, name: Digest, manifest: Digest) -> None:
        if not any(name):
            raise InvalidInput("name is zero")

        def change(state: State) -> list[ChainEvent]:
            self._role(state, "POLICY_ADMIN")
            state.images[name] = manifest
            return [state.emit(lambda rv: ports.ImageCommitted(rv=rv, name=name, manifest=manifest))]

        self.ledger.write(change)

    async def image_manifest(self, name: Digest) -> Digest:
        return self.ledger.read().images.get(name, NONE)

    # roles and pause

    async def grant_role(self, role: str, account: Address) -> None:
        self._change_role(role, account, held=True)

    async def revoke_role(self, role: str, account: Address) -> None:
        self._change_role(role, account, held=False)

    def _change_role(self, role: str, account: Address, *, held: bool) -> None:
        """Nothing is told of what was so before."""

        def change(state: State) -> list[ChainEvent]:
            self._role(state, state.role_admins.get(role, "DEFAULT_ADMIN_ROLE"))
            if state.has_role(role, account) == held:
                return []
            (state.roles.add if held else state.roles.discard)((role, account))
            return [state.emit(lambda rv: ports.RoleChanged(rv=rv, role=role_id(role), account=account, held=held))]

        self.ledger.write(change, while_paused=True)

    async def set_role_admin(self, role: str, admin_role: str) -> None:
        def change(state: State) -> list[ChainEvent]:
            self._role(state, "DEFAULT_ADMIN_ROLE")
            state.role_admins[role] = admin_role
            return [state.other("RoleAdminSet")]

        self.ledger.write(change, while_paused=True)

    async def has_role(self, role: str, account: Address) -> bool:
        return self.ledger.read().has_role(role, account)


def _not_yet(what: str, at_s: int) -> NotYet:
    error = NotYet(f"{what}: {at_s}", hint="wait until then")
    error.at_s = at_s
    return error


def _require_epoch(state: State, epoch: int, *wanted: EpochStatus) -> None:
    found = state.epochs.get(epoch)
    if found is None:
        raise NotFound(f"epoch {epoch} was never published")
    if found.status not in wanted:
        raise Conflict(f"epoch {epoch} is {found.status}")


def _retire(state: State, epoch: int) -> None:
    state.epochs[epoch] = replace(state.epochs[epoch], status=EpochStatus.RETIRED)


def _activate_oldest(state: State) -> None:
    """The oldest that is not retired is the active one."""
    live = [number for number, record in sorted(state.epochs.items()) if record.status is not EpochStatus.RETIRED]
    if live:
        state.epochs[live[0]] = replace(state.epochs[live[0]], status=EpochStatus.ACTIVE)
