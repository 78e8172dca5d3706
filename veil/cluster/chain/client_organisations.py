"""Changes the records of organisations in a real registry, and finds its council."""

from collections.abc import Sequence
from typing import Any

from veil.base.types import Address, PeerId
from veil.cluster.chain.client_administration import NOBODY, AdministrationClient, too_old
from veil.cluster.chain.organisation_names import name_word
from veil.errors import Refused


class OrganisationsClient(AdministrationClient):
    """Adds the calls about organisations. Methods raise the contract's errors."""

    async def read_newer(self, function: str, *args: Any) -> Any:
        """Returns the value of a view about organisations, or None if the registry's code is too old to have it."""
        return await self._read_newer(function, *args)

    async def council(self) -> Address | None:
        """Returns the address of a founded cluster's council, or None where an administrator runs the registry."""
        try:
            address = Address(await self._contract.read("council"))
        except Refused:
            return None
        return None if address == NOBODY else address

    async def record_nodes(self, organisation: Address, members: Sequence[PeerId]) -> None:
        """Makes the registry store the organisation's record with these nodes. Sends only the nodes that the record lacks."""
        stored = await self.read_newer("nodesOf", organisation)
        if stored is None:
            raise too_old("keep records of organisations")
        if missing := [peer for peer in members if peer not in stored]:
            await self._send("recordNodes", missing)

    async def rename_organisation(self, organisation: Address, name: str) -> None:
        await self._send("renameOrganisation", organisation, name_word(name))

    async def set_organisation_key(self, organisation: Address, key: Address) -> None:
        """Offers to make ``key`` the organisation's key. The present key makes the offer; the same call by ``key`` accepts it."""
        await self._send("setOrganisationKey", organisation, key)

    async def set_seat(self, organisation: Address, peer: PeerId) -> None:
        await self._send("setSeat", organisation, peer)

    async def remove_own_node(self, organisation: Address, peer: PeerId) -> None:
        await self._send("removeOwnNode", organisation, peer)

    async def expel(self, organisation: Address) -> None:
        await self._send("expel", organisation)

    async def leave_cluster(self, organisation: Address) -> None:
        await self._send("leaveCluster", organisation)
