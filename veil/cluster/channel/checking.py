"""Verifies an update of a ledger: its signatures, and the signers' right to sign.

The writer chooses the block that an update names, so its right counts as of now. Any account can have owned a namespace's name
once, and a founder was once the whole cluster. For the same reason a node accepts no update before it has read the chain.

The receipts may be those of the home nodes at the update's block, which a node knows for the chain's last hour. A ledger outlasts
its home nodes and its last writer if their successors have it: they sign its newest update again when they are asked for it.

On standby an update needs no receipts, only the signature of a machine of the owner that is or was a home node. Ledgers of
0.9.0 have no such writer, and count with the receipts of a majority of the organisations.
"""

from collections.abc import Collection, Iterable
from contextlib import suppress

from msgspec.structs import replace

from veil.base.types import Address, NamespaceId, ObjectId, PeerId, namespace_object_id
from veil.cluster.channel.authority import Authority, Seat, majority, organisation_seats, standby_majority
from veil.cluster.channel.generations import FILLED_MAX, is_in_reach
from veil.cluster.channel.ledger import TERM_SHIFT
from veil.cluster.channel.signatures import ChannelSignatures
from veil.errors import ChainUnavailable, DeadlineExceeded, Forbidden, SignatureInvalid, Untrusted
from veil.model.store.projection import Projection
from veil.model.wire.channel import EVERY_BLOCK, RECEIPTS_MAX, Attested, Row, Update, WriterUpdate
from veil.model.wire.objects import KINDS
from veil.model.wire.policy import has_standby_channel

WORKLOAD = KINDS["Workload"]

SEEN_WITHIN_S = 2.0
"""How long a node waits for a block that an update's writer has seen."""


class Checking:
    """Checks updates against the projection. ``signatures`` are those of the cluster's channel."""

    def __init__(self, projection: Projection, signatures: ChannelSignatures) -> None:
        self._projection = projection
        self._signatures = signatures
        self.has_read_chain = False
        """True once the projection has reached the chain's head."""
        self.inheriting: set[NamespaceId] = set()
        """In these namespaces this node now fetches what a machine of its organisation has written, also one that has left."""

    def require_chain_read(self) -> None:
        """Raises ChainUnavailable unless :attr:`has_read_chain`."""
        if not self.has_read_chain:
            raise ChainUnavailable("this node has not read the chain since its start", hint="`veil doctor` says why")

    def needs_no_receipts(self, update: Update) -> bool:
        return self._is_standby and isinstance(update, WriterUpdate)

    @property
    def _is_standby(self) -> bool:
        return has_standby_channel(self._projection.policy())

    @property
    def _present(self) -> Authority:
        return Authority(self._projection, self._newest_block)

    @property
    def _newest_block(self) -> int:
        tip = self._projection.tip()
        return tip.number if tip else 0

    async def check(self, attested: Attested, rows: Collection[Row]) -> None:
        """Checks a certified update, and the ``rows`` that this node would take or give up with it.

        Raises Untrusted, Forbidden, ChainUnavailable.
        """
        await self.check_origin(attested, rows)
        update = attested.update
        if self.needs_no_receipts(update):
            return
        if self._is_standby:
            seats = organisation_seats(self._projection)
            needed = standby_majority(seats)
        else:
            seats = Authority(self._projection, update.block).seats(update.namespace)
            needed = majority(seats)
        signed = self.receivers(attested)
        count = sum(seat.operator in signed for seat in seats)
        if count < needed:
            raise Untrusted(f"update {update.number} has the receipts of {count} of {len(seats)} home nodes")

    async def check_origin(self, attested: Attested, rows: Collection[Row]) -> None:
        """Checks all but the receipts. Raises as :meth:`check` does."""
        self.require_chain_read()
        block = self.needed_block(attested.update, rows)
        with suppress(DeadlineExceeded):
            await self._projection.wait_until(lambda: self._newest_block >= block, SEEN_WITHIN_S)
        if self.is_of_earlier_life(attested):
            raise Untrusted(f"update {attested.update.number} is of a deleted namespace of that name")
        if not self.writer_counts(attested, rows):
            raise _not_a_writer(self._writer_of(attested), attested.update)
        if self._newest_block < block:
            raise Untrusted(f"update {attested.update.number} names block {block}, which this node has not read")
        if not self.are_in_reach(rows):
            raise _too_far_ahead(attested.update)

    def are_in_reach(self, rows: Iterable[Row]) -> bool:
        """True unless a row takes its object further than FILLED_MAX ahead of the chain. What this node has already passes."""
        for row in rows:
            key = (row.kind, ObjectId(row.object_id))
            is_new = row.generation > self._projection.last_generation(*key)
            if is_new and not is_in_reach(row.generation, self._projection.anchored_generation(*key)):
                return False
        return True

    def needed_block(self, update: Update, rows: Collection[Row]) -> int:
        """Returns the block that this node must have read before it takes the update.

        What names a block that is yet to come would outlast its namespace, and count in the next one of that name. A standstill
        can keep the very last block from some nodes.

        The series of the update's number counts as such a block, or no later writer could get above it. In a channel that is
        always on, it may also be the Namespace's generation.
        """
        blocks = [row.template_block for row in rows if row.envelope or row.template_block != EVERY_BLOCK]
        series = update.number >> TERM_SHIFT
        generation = self._projection.anchored_generation(KINDS["Namespace"], namespace_object_id(update.namespace))
        if self._is_standby or series > generation:
            blocks.append(series)
        return max([update.block, *blocks]) - self._is_standby

    def is_of_earlier_life(self, head: Attested) -> bool:
        """True if the update is of a deleted namespace of this name, and so void.

        On standby an update of 0.9.0 by the present owner still counts, because nodes of that release build on it.
        """
        is_earlier = head.update.block < self._projection.life_block(head.update.namespace)
        is_built_on = self._is_standby and not isinstance(head.update, WriterUpdate)
        return is_earlier and not (is_built_on and self.writer_counts(head, ()))

    def check_proposal(self, proposal: Attested) -> None:
        """Checks that the writer may make this new update. Raises SignatureInvalid, Forbidden, Untrusted."""
        writer = self._writer_of(proposal)
        if not self.may_write(writer, proposal.update):
            raise _not_a_writer(writer, proposal.update)
        if not self.are_in_reach(proposal.update.rows):
            raise _too_far_ahead(proposal.update)

    def may_write(self, account: Address, update: Update, rows: Collection[Row] = ()) -> bool:
        """True if the registry would accept the update's changes, and these further ``rows``, from ``account`` now."""
        kinds = {row.kind for row in (*update.rows, *rows)} | {kind for kind, _ in update.dropped}
        return self._present.may_write(update.namespace, account, kinds)

    def writer_counts(self, attested: Attested, rows: Collection[Row]) -> bool:
        """True if a certified update and ``rows`` count by its writer."""
        writer = self._signatures.writer_of(attested.update, attested.signature)
        if writer is not None and self._is_standby and isinstance(attested.update, WriterUpdate):
            return self._is_namespaces_writer(writer, attested.update)
        return writer is not None and self._answers_for(writer, attested.update, rows)

    def _is_namespaces_writer(self, account: Address, update: WriterUpdate) -> bool:
        """True if the update's writer is or was a home node, belongs to the owner now, and has the signing ``account``.

        A removed machine, or a replaced account, could sign at any later time. So only its own organisation accepts its
        signature, and only while it is :attr:`inheriting`.
        """
        node = self._projection.node(PeerId(update.writer))
        if node is None or node.peer not in self._projection.home_history(update.namespace):
            return False
        if node.is_member and account == node.operator and self._present.writes_for_owner(update.namespace, node, WORKLOAD):
            return True
        was_operator = account == node.operator or any(account == former for former, _ in node.former)
        is_own = self._projection.organisation_of(account) == self._projection.organisation_of(self._signatures.account)
        return update.namespace in self.inheriting and was_operator and is_own

    def _answers_for(self, account: Address, update: Update, rows: Collection[Row]) -> bool:
        """True if a certified update counts with the signature of ``account``.

        On standby that includes a machine that the present owner has removed since: another organisation has checked its right,
        and its writes may still wait for the chain.
        """
        if not self._is_standby:
            return self.may_write(account, update, rows)
        is_of_owner = self.may_write(account, update, rows) and self._present.is_of_owner(update.namespace, account)
        return is_of_owner or self._present.has_held_owners_role(update.namespace, account)

    async def with_present_writer(self, head: Attested, rows: Collection[Row]) -> Attested:
        """Returns the head of a checked ledger. If its writer lacks the right that this node has, this node signs it."""
        if self.writer_counts(head, rows) or self.is_of_earlier_life(head):
            return head
        if not self._answers_for(self._signatures.account, head.update, rows):
            return head
        return replace(head, signature=await self._signatures.write(head.update))

    def _writer_of(self, attested: Attested) -> Address:
        writer = self._signatures.writer_of(attested.update, attested.signature)
        if writer is None:
            raise SignatureInvalid("an update without a valid signature")
        return writer

    def receivers(self, attested: Attested) -> set[Address]:
        """Returns the accounts whose receipts ``attested`` has."""
        signers = (self._signatures.receiver_of(attested.update, receipt) for receipt in attested.receipts)
        return {account for account in signers if account is not None}

    def joined(self, attested: Attested, receipts: Iterable[bytes], seats: tuple[Seat, ...]) -> Attested:
        """Returns ``attested`` with ``receipts`` added. It keeps one receipt for each signer, and those of ``seats`` first."""
        by_signer: dict[Address, bytes] = {}
        for receipt in (*attested.receipts, *receipts):
            account = self._signatures.receiver_of(attested.update, receipt)
            if account is not None:
                by_signer.setdefault(account, receipt)
        operators = {seat.operator for seat in seats}
        ordered = sorted(by_signer, key=lambda account: (account not in operators, account))
        return replace(attested, receipts=tuple(by_signer[account] for account in ordered[:RECEIPTS_MAX]))


def _not_a_writer(account: Address, update: Update) -> Forbidden:
    return Forbidden(
        f"{account} may not write in the namespace 0x{update.namespace.hex()}",
        hint="sign with the account that may do this, or ask its owner",
    )


def _too_far_ahead(update: Update) -> Untrusted:
    return Untrusted(f"update {update.number} has an object that is more than FILLED_MAX={FILLED_MAX} generations ahead")
