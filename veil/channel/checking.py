"""Verifies an update of a ledger: its signatures, and the signers' right to sign.

Rights and home nodes are those of the update's block. What is older than this node can tell (an hour of the chain) counts by
receipts of the present home nodes: they looked at its writer when they signed, and every one of them signs for the newest
update again when it is asked for the ledger.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from veil.channel.authority import Authority, Seat, majority, organisation_seats
from veil.channel.signatures import ChannelSignatures
from veil.errors import Forbidden, SignatureInvalid, Untrusted
from veil.store.projection import Projection
from veil.types import Address
from veil.wire.channel import RECEIPTS_MAX, Attested, Update
from veil.wire.policy import has_standby_channel


class Checking:
    """``signatures``: of the cluster's channel."""

    def __init__(self, projection: Projection, signatures: ChannelSignatures) -> None:
        self._projection = projection
        self._signatures = signatures

    def standing(self, update: Update) -> Authority:
        """As of the update's block."""
        return Authority(self._projection, update.block)

    def check(self, attested: Attested) -> None:
        """Raises Untrusted unless its writer might write and a majority of the home nodes signed for it."""
        update = attested.update
        standing = self.standing(update)
        self.check_writer(attested, standing)
        seats, signed = standing.seats(update.namespace), self.receivers(attested)
        if has_standby_channel(self._projection.policy()):
            seats = organisation_seats(self._projection)  # as of now: at an earlier block the founder was a majority alone
        count = sum(seat.operator in signed for seat in seats)
        if not seats or count < majority(seats):
            raise Untrusted(f"update {update.number} has the receipts of {count} of {len(seats)} home nodes")

    def check_writer(self, attested: Attested, standing: Authority) -> None:
        """Raises SignatureInvalid, Forbidden."""
        update = attested.update
        writer = self._signatures.writer_of(update, attested.signature)
        if writer is None:
            raise SignatureInvalid("an update without a valid signature")
        kinds = {row.kind for row in update.rows} | {kind for kind, _ in update.dropped}
        if standing.is_exact and not standing.may_write(update.namespace, writer, kinds):
            raise Forbidden(
                f"{writer} may not write in the namespace 0x{update.namespace.hex()}",
                hint="sign with the account that may do this, or ask its owner",
            )
        is_for_owners = standing.is_exact and has_standby_channel(self._projection.policy())
        if is_for_owners and not standing.is_of_owner(update.namespace, writer):
            raise Forbidden(f"{writer} does not own the namespace 0x{update.namespace.hex()}", hint="repeat it when blocks come")

    def receivers(self, attested: Attested) -> set[Address]:
        """Whose receipts it has."""
        found = (self._signatures.receiver_of(attested.update, receipt) for receipt in attested.receipts)
        return {account for account in found if account is not None}

    def joined(self, attested: Attested, receipts: Iterable[bytes], seats: tuple[Seat, ...]) -> Attested:
        """With the receipts of both, each signer's once, those of ``seats`` first."""
        known: dict[Address, bytes] = {}
        for receipt in (*attested.receipts, *receipts):
            account = self._signatures.receiver_of(attested.update, receipt)
            if account is not None:
                known.setdefault(account, receipt)
        operators = {seat.operator for seat in seats}
        ordered = sorted(known, key=lambda account: (account not in operators, account))
        return replace(attested, receipts=tuple(known[account] for account in ordered[:RECEIPTS_MAX]))
