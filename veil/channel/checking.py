"""Verifies an update of a ledger: its signatures, and the signers' right to sign.

Rights and home nodes are those of the update's block. A node knows them for the last hour of the chain. An older update counts by
the receipts of the present home nodes: they checked its writer when they signed, and each of them signs for the newest update
again when it is asked for the ledger.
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
    """Checks updates against the projection. ``signatures`` are those of the cluster's channel."""

    def __init__(self, projection: Projection, signatures: ChannelSignatures) -> None:
        self._projection = projection
        self._signatures = signatures

    def authority_at(self, update: Update) -> Authority:
        """Returns the rights and home nodes as of the update's block."""
        return Authority(self._projection, update.block)

    def check(self, attested: Attested) -> None:
        """Raises Untrusted unless the update's writer was allowed to write, and a majority of the home nodes signed for it."""
        update = attested.update
        authority = self.authority_at(update)
        self.check_writer(attested, authority)
        seats, signed = authority.seats(update.namespace), self.receivers(attested)
        if has_standby_channel(self._projection.policy()):
            seats = organisation_seats(self._projection)  # as of now: at an earlier block the founder was a majority alone
        count = sum(seat.operator in signed for seat in seats)
        if not seats or count < majority(seats):
            raise Untrusted(f"update {update.number} has the receipts of {count} of {len(seats)} home nodes")

    def check_writer(self, attested: Attested, standing: Authority) -> None:
        """Checks the writer's signature and its right to write. Raises SignatureInvalid, Forbidden."""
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
