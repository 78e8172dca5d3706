"""Makes a renewal's writes to the registry: by the role KEY_ADMIN, or in a founded cluster by this seat's vote."""

from contextlib import suppress
from dataclasses import astuple, dataclass
from typing import Any

from veil.chain.client import RegistryChain
from veil.chain.organisations.council import Council
from veil.chain.records import EpochDigests, role_id
from veil.errors import Conflict
from veil.node.renewal.plan import seats_in
from veil.store.projection import Projection
from veil.types import Address, Epoch, PeerId
from veil.wire.codec import digest
from veil.wire.nodes import KeyEpoch


@dataclass(frozen=True, slots=True)
class RegistryWrites:
    """Implements :class:`veil.node.renewal.ports.EpochWrites` with a node's own account."""

    chain: RegistryChain
    projection: Projection

    def writers(self) -> list[PeerId]:
        if self.projection.council():
            return list(seats_in(self.projection))
        holders = self.projection.roles().get(role_id("KEY_ADMIN"), ())
        return [peer for peer, row in self.projection.members().items() if row.confirmed_operator in holders]

    async def publish(self, epoch: KeyEpoch) -> None:
        if council := self.projection.council():
            await self._vote(council, "publishEpoch", epoch.epoch, digest(epoch), astuple(EpochDigests.of(epoch)))
        else:
            await self.chain.publish_epoch(Epoch(epoch.epoch), digest(epoch), EpochDigests.of(epoch))

    async def activate(self, epoch: Epoch) -> None:
        if council := self.projection.council():
            await self._vote(council, "activateEpoch", epoch)
        else:
            await self.chain.activate_epoch(epoch)

    async def withdraw(self, epoch: Epoch) -> None:
        """Takes back a vote for its activation first: with both calls made, the cluster would have no keys."""
        address = self.projection.council()
        assert address is not None
        council = Council(self.chain, address)
        activation = council.registry_call("activateEpoch", epoch)
        if await council.voter_of(self.chain.operator) in (await council.tally(activation)).votes:
            await council.withdraw_vote(activation)
        if not (await council.tally(activation)).round:
            await self._vote(address, "retireEpoch", epoch)

    async def _vote(self, address: Address, function: str, *args: Any) -> None:
        """Repeats a vote only to have it counted again: a departure can turn the standing votes into a majority."""
        council = Council(self.chain, address)
        tally = await council.tally(call := council.registry_call(function, *args))
        stands = await council.voter_of(self.chain.operator) in tally.votes and len(tally.votes) < tally.needed
        if not tally.round and not stands:
            with suppress(Conflict):  # other votes have just made the call
                await council.vote(call)
