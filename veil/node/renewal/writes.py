"""Writes a key renewal's epochs to the registry: with the role KEY_ADMIN or, in a founded cluster, by a vote in the council."""

from contextlib import suppress
from dataclasses import astuple, dataclass
from typing import Any

from veil.base.types import Address, Epoch, PeerId
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.organisations.council import Council
from veil.cluster.chain.records import EpochDigests, role_id
from veil.errors import Conflict
from veil.model.store.projection import Projection
from veil.model.wire.codec import digest
from veil.model.wire.nodes import KeyEpoch
from veil.node.renewal.plan import seats_in


@dataclass(frozen=True, slots=True)
class RegistryWrites:
    """Implements :class:`veil.node.renewal.ports.EpochWrites` with a node's own account."""

    chain: RegistryChain
    projection: Projection

    def writers(self) -> list[PeerId]:
        """Returns the nodes that may write: the organisations' seats in a founded cluster, else those of a KEY_ADMIN."""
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
        """Votes to retire a prepared epoch, unless the council has activated it.

        It first takes back its own vote for the activation: if both calls were made, the cluster would have no keys.
        """
        address = self.projection.council()
        assert address is not None
        council = Council(self.chain, address)
        activation = council.registry_call("activateEpoch", epoch)
        if await council.voter_of(self.chain.operator) in (await council.tally(activation)).votes:
            await council.withdraw_vote(activation)
        was_activated = (await council.tally(activation)).round > 0
        if not was_activated:
            await self._vote(address, "retireEpoch", epoch)

    async def _vote(self, address: Address, function: str, *args: Any) -> None:
        """Votes for a call to the registry, unless the council has made it, or this node's vote stands and waits for others.

        It repeats a vote that has a majority, to have it counted again: a member's departure can turn standing votes into one.
        """
        council = Council(self.chain, address)
        call = council.registry_call(function, *args)
        tally = await council.tally(call)
        has_voted = await council.voter_of(self.chain.operator) in tally.votes
        waits_for_others = has_voted and len(tally.votes) < tally.needed
        was_made = tally.round > 0
        if not was_made and not waits_for_others:
            with suppress(Conflict):  # other votes have just made the call
                await council.vote(call)
