"""What nodes and accusers answer for, in memory: the rules of Stakes and Disputes, and of pauses, which both wait for."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from eth_abi.abi import encode as abi_encode
from eth_hash.auto import keccak

from tests.doubles.chain.ledger import MEMBERS, NONE, Ledger, State, forbidden
from veil.base.types import Address, Digest, PeerId, Shard
from veil.cluster.chain import ports
from veil.cluster.chain.administration import PAUSE_MAX_S, TERMS_NOTICE_S
from veil.cluster.chain.ports import ChainEvent, NodeStatus
from veil.cluster.chain.records import Bond, Dispute, DisputeStatus, StakeTerms, role_id
from veil.errors import Conflict, InvalidInput, LimitExceeded, NotFound
from veil.model.wire.merkle import is_in

PERIOD_MAX_S = 365 * 24 * 3600
"""How long an unbonding or resolving period is at most."""

NOBODY = Address("0x" + "0" * 40)


class FakeLiability:
    """The part of :class:`.chain.client_administration.AdministrationClient` that is about stakes, disputes and pauses."""

    ledger: Ledger
    operator: Address

    def _other(self, change: Callable[[State], str], *, past_guardians: bool = False) -> None:
        """One write whose event the projection does not need: ``change`` gives back its name."""

        def with_event(state: State) -> list[ChainEvent]:
            return [state.other(change(state))]

        self.ledger.write(with_event, past_guardians=past_guardians)

    # stakes

    async def stake(self, peer: PeerId, amount_wei: int) -> None:
        def change(state: State) -> str:
            record, least_wei = state.node(peer), state.dispute_bond_wei(self.ledger.next_timestamp_s)
            if record.status is NodeStatus.LEAVING:
                raise Conflict(f"node {peer.hex()} is Leaving")
            if not amount_wei:
                raise InvalidInput("value is zero")
            if self.operator not in (record.operator, state.payees.get(peer)) and amount_wei < least_wei:
                raise InvalidInput(f"a stake of {amount_wei} wei by a stranger, {least_wei} are needed")
            bond = state.bond(peer)
            state.bonds[peer] = replace(bond, amount_wei=bond.amount_wei + amount_wei)
            return "NodeStaked"

        self._other(change)

    async def slash(self, peer: PeerId, amount_wei: int, reason: Digest) -> None:
        if not amount_wei:
            raise InvalidInput("amount is zero")

        def change(state: State) -> list[ChainEvent]:
            self._role(state, "ARBITER")
            return _slash(state, peer, amount_wei, now_s=self.ledger.next_timestamp_s)

        self.ledger.write(change, past_guardians=True)

    async def pay_pool(self, to: Address, amount_wei: int) -> None:
        def change(state: State) -> str:
            self._role(state, "DEFAULT_ADMIN_ROLE")
            if amount_wei > state.pool_wei:
                raise LimitExceeded(f"{amount_wei} wei of a pool of {state.pool_wei}")
            state.pool_wei -= amount_wei
            state.credit(to, amount_wei)
            return "PoolPaid"

        self._other(change)

    async def withdraw(self, to: Address) -> None:
        def change(state: State) -> str:
            if not state.credits.pop(self.operator, 0):
                raise NotFound(f"{self.operator} is credited with nothing")
            return "Withdrawn"

        self._other(change, past_guardians=True)

    async def set_stake_terms(self, terms: StakeTerms) -> None:
        if max(terms.unbond_period_s, terms.resolve_period_s) > PERIOD_MAX_S:
            raise LimitExceeded(f"a period over PERIOD_MAX_S, {PERIOD_MAX_S}")

        def change(state: State) -> str:
            self._role(state, "POLICY_ADMIN")
            now_s = self.ledger.next_timestamp_s
            before = state.terms_before = replace(state.periods(now_s), dispute_bond_wei=state.dispute_bond_wei(now_s))
            longer = terms.unbond_period_s > before.unbond_period_s or terms.resolve_period_s > before.resolve_period_s
            wait_s = max(before.unbond_period_s, TERMS_NOTICE_S if longer else 0)
            state.terms_from_s = now_s + wait_s if _holds_ether(state) else 0
            state.terms = terms
            return "StakeTermsChanged"

        self._other(change)

    async def stake_terms(self) -> StakeTerms:
        return self.ledger.read().terms

    async def dispute_bond(self) -> int:
        return self.ledger.read().dispute_bond_wei(self.ledger.next_timestamp_s)

    async def stake_of(self, peer: PeerId) -> Bond:
        return self.ledger.read().bond(peer)

    async def credit_of(self, account: Address) -> int:
        return self.ledger.read().credits.get(account, 0)

    async def slashed_pool(self) -> int:
        return self.ledger.read().pool_wei

    async def set_payee(self, peer: PeerId, payee: Address) -> None:
        if payee == NOBODY:
            raise InvalidInput("payee is zero")

        def change(state: State) -> list[ChainEvent]:
            self._keeper(state, peer)
            state.payees[peer] = payee
            return [*state.end_operator_offer(peer), state.other("PayeeChanged")]

        self.ledger.write(change)

    async def payee_of(self, peer: PeerId) -> Address | None:
        return self.ledger.read().payees.get(peer)

    def _keeper(self, state: State, peer: PeerId) -> None:
        """Who decides who speaks for a node and is paid for it: its payee, or without one its operator."""
        if self.operator != state.payees.get(peer, state.node(peer).operator):
            raise forbidden(f"{self.operator} is not the payee of node {peer.hex()}, nor its operator where there is none")

    # disputes

    async def dispute_placement(
        self,
        shard: Shard,
        sequence: int,
        leaf: Digest,
        proof: Sequence[Digest],
        *,
        accused: PeerId,
        evidence: Digest,
        bond_wei: int,
    ) -> Digest:
        root = self.ledger.read().roots.get((shard, sequence))
        if root is None or not is_in(leaf, proof, root):
            raise NotFound(f"leaf {leaf.hex()} is not in append {sequence} of shard {shard}")
        self._was_there(accused, shard, sequence)
        subject = keccak(abi_encode(["uint8", "uint64", "bytes32"], [shard, sequence, leaf]))
        return self._dispute(subject, accused, evidence, bond_wei)

    async def dispute_append(self, shard: Shard, sequence: int, *, accused: PeerId, evidence: Digest, bond_wei: int) -> Digest:
        if (shard, sequence) not in self.ledger.read().roots:
            raise NotFound(f"shard {shard} has no append {sequence}")
        self._was_there(accused, shard, sequence)
        return self._dispute(keccak(abi_encode(["uint8", "uint64"], [shard, sequence])), accused, evidence, bond_wei)

    async def dispute_deployment(self, assignment: Digest, *, accused: PeerId, evidence: Digest, bond_wei: int) -> Digest:
        if assignment not in self.ledger.read().anchored:
            raise NotFound(f"assignment {assignment.hex()} is not anchored")
        return self._dispute(note_subject(assignment), accused, evidence, bond_wei)

    def _was_there(self, accused: PeerId, shard: Shard, sequence: int) -> None:
        if sequence <= self.ledger.read().since.get(accused, {}).get(shard, 0):
            raise Conflict(f"node {accused.hex()} was no member at append {sequence} of shard {shard}")

    def _dispute(self, subject: bytes, accused: PeerId, evidence: Digest, bond_wei: int) -> Digest:
        if not any(evidence):
            raise InvalidInput("evidence is zero")
        key = Digest(bytes(keccak(subject + accused)))

        def change(state: State) -> list[ChainEvent]:
            now_s, status = self.ledger.next_timestamp_s, state.node(accused).status
            if status is NodeStatus.PENDING or (status is NodeStatus.LEAVING and now_s >= state.free_at_s(accused)):
                raise Conflict(f"node {accused.hex()} is {status}, and not liable")
            if bond_wei < state.dispute_bond_wei(now_s):
                raise InvalidInput(f"a bond of {bond_wei} wei, {state.dispute_bond_wei(now_s)} are needed")
            known = state.disputes.get(key)
            if known is not None and known.status in (DisputeStatus.OPEN, DisputeStatus.UPHELD):
                raise Conflict(f"dispute {key.hex()} is {known.status}")
            deadline = state.disputes_end_s(accused, now_s + state.periods(now_s).resolve_period_s)
            state.disputes[key] = Dispute(accused, self.operator, deadline, DisputeStatus.OPEN, bond_wei)
            state.count_dispute(accused, 1)
            by = self.operator
            return [state.emit(lambda rv: ports.DisputeOpened(rv=rv, dispute=key, accused=accused, by=by, evidence=evidence))]

        self.ledger.write(change, past_guardians=True)
        return key

    async def add_evidence(self, dispute: Digest, evidence: Digest) -> None:
        if not any(evidence):
            raise InvalidInput("evidence is zero")

        def change(state: State) -> list[ChainEvent]:
            accused, by = _open_dispute(state, dispute).accused, self.operator
            return [state.emit(lambda rv: ports.EvidenceAdded(rv=rv, dispute=dispute, accused=accused, by=by, evidence=evidence))]

        self.ledger.write(change, past_guardians=True)

    async def resolve_dispute(self, dispute: Digest, *, upheld: bool, slash_wei: int, reason: Digest) -> None:
        def change(state: State) -> list[ChainEvent]:
            self._role(state, "ARBITER")
            event, closed = _close(state, dispute, DisputeStatus.UPHELD if upheld else DisputeStatus.REJECTED)
            slashed = min(slash_wei, state.bond(closed.accused).amount_wei) if upheld else 0
            return [event, *(_slash(state, closed.accused, slashed, now_s=self.ledger.next_timestamp_s) if slashed else [])]

        self.ledger.write(change, past_guardians=True)

    async def lapse_dispute(self, dispute: Digest) -> None:
        def change(state: State) -> list[ChainEvent]:
            event, closed = _close(state, dispute, DisputeStatus.LAPSED)
            end_s = max(state.disputes_end_s(closed.accused, closed.deadline_s), state.held_until_s)
            if self.ledger.next_timestamp_s <= end_s:
                raise Conflict(f"dispute {dispute.hex()} may be decided until {end_s}")
            return [event]

        self.ledger.write(change, past_guardians=True)

    async def get_dispute(self, dispute: Digest) -> Dispute:
        return self.ledger.read().disputes.get(dispute) or Dispute(PeerId(NONE), NOBODY, 0, DisputeStatus.NONE, 0)

    # pauses

    async def set_paused(self, paused: bool) -> None:
        (self._pause if paused else self._unpause)()

    def _pause(self) -> None:
        """A guardian's ends by itself, and the role with it; not that of an administrator."""

        def change(state: State) -> list[ChainEvent]:
            self._role(state, "GUARDIAN")
            now_s, by = self.ledger.next_timestamp_s, self.operator
            lasts = state.has_role("DEFAULT_ADMIN_ROLE", by)
            self.ledger.paused, self.ledger.pause_end_s = True, 0 if lasts else now_s + PAUSE_MAX_S
            events = [state.other("PauseChanged")]
            if not lasts:
                state.roles.discard(("GUARDIAN", by))
                guardian = role_id("GUARDIAN")
                events.append(state.emit(lambda rv: ports.RoleChanged(rv=rv, role=guardian, account=by, held=False)))
            return events

        self.ledger.write(change, past_guardians=self.ledger.state.has_role("DEFAULT_ADMIN_ROLE", self.operator))

    def _unpause(self) -> None:
        def change(state: State) -> list[ChainEvent]:
            self._role(state, "DEFAULT_ADMIN_ROLE")
            now_s = self.ledger.next_timestamp_s
            if not self.ledger.pause_end_s:
                state.held_until_s = now_s + state.periods(now_s).resolve_period_s
            self.ledger.paused = False
            return [state.other("PauseChanged")]

        self.ledger.write(change, while_paused=True)

    def _role(self, state: State, role: str) -> None:
        if not state.has_role(role, self.operator):
            raise forbidden(f"{self.operator} does not hold the role {role}")


def _slash(state: State, peer: PeerId, amount_wei: int, *, now_s: int) -> list[ChainEvent]:
    record, bond = state.node(peer), state.bond(peer)
    taken = min(amount_wei, bond.amount_wei)
    state.bonds[peer] = replace(bond, amount_wei=bond.amount_wei - taken)
    state.pool_wei += taken
    events = [state.other("NodeSlashed")]
    left_wei = bond.amount_wei - taken
    if left_wei < state.terms.min_stake_wei and record.status in MEMBERS:
        if taken and not left_wei:
            events += state.set_status(peer, record, NodeStatus.LEAVING, now_s=now_s)
        elif record.status is NodeStatus.ACTIVE:
            events += state.set_status(peer, record, NodeStatus.CORDONED, now_s=now_s)
    return events


def _holds_ether(state: State) -> bool:
    bonds = [dispute.bond_wei for dispute in state.disputes.values() if dispute.status is DisputeStatus.OPEN]
    stakes = [bond.amount_wei for bond in state.bonds.values()]
    return any([state.pool_wei, *state.credits.values(), *stakes, *bonds])


def _open_dispute(state: State, dispute: Digest) -> Dispute:
    found = state.disputes.get(dispute)
    if found is None:
        raise Conflict(f"there is no dispute {dispute.hex()}")
    if found.status is not DisputeStatus.OPEN:
        raise Conflict(f"dispute {dispute.hex()} is {found.status}")
    return found


def _close(state: State, dispute: Digest, status: DisputeStatus) -> tuple[ChainEvent, Dispute]:
    found = _open_dispute(state, dispute)
    state.disputes[dispute] = replace(found, status=status)
    state.count_dispute(found.accused, -1)
    if status is DisputeStatus.REJECTED:
        state.pool_wei += found.bond_wei
    else:
        state.credit(found.by, found.bond_wei)
    accused = found.accused
    return state.emit(lambda rv: ports.DisputeClosed(rv=rv, dispute=dispute, accused=accused, status=status)), found


def note_subject(assignment: Digest) -> Digest:
    """Returns the subject of a dispute over a note; no append and no leaf has the same."""
    return Digest(bytes(keccak(abi_encode(["string", "bytes32"], ["note", assignment]))))
