"""A home node attaches to an Instance's uplink, at the port where the Instance's host accepts connections for services."""

import asyncio

from veil.base.types import Obj
from veil.errors import Forbidden, MeshUnavailable
from veil.host.services.relay import Failed, Stream
from veil.host.services.state import ServiceAddress
from veil.host.services.supervisor import CarrierSupervisor
from veil.host.services.uplink_requests import request_uplink
from veil.node.instances.holders import Holders
from veil.node.instances.location import replica_of
from veil.node.peers.member import LocalMember
from veil.node.peers.reachability import Reachability

ATTACH_S = 20.0


class HomeUplinks:
    """Implements the API's UplinkSource. ``listen`` is where this node's own carrier listens, if it has one."""

    def __init__(
        self, member: LocalMember, holders: Holders, reachability: Reachability, carrier: CarrierSupervisor | None, listen: str
    ) -> None:
        self._member = member
        self._holders = holders
        self._reachability = reachability
        self._carrier = carrier
        host = listen.rpartition(":")[0]
        self._own_host = "127.0.0.1" if host in ("", "0.0.0.0") else host  # noqa: S104 - nothing is bound

    async def attach(self, instance: Obj) -> Stream:
        """Returns the stream of the Instance's uplink. Raises Forbidden, NotFound, MeshUnavailable."""
        key = replica_of(instance)
        me = self._member.identity
        if me.peer_id not in self._member.projection.namespace(key.namespace_id).homes:
            raise Forbidden("only a home node of the namespace attaches to an uplink", hint="ask one of its homePeers")
        peer = (await self._holders.require(instance)).peer
        try:
            async with asyncio.timeout(ATTACH_S):
                address = (
                    ServiceAddress(peer=peer, hosts=(), port=0)
                    if peer == me.peer_id
                    else await self._reachability.address_of(peer)
                )
                if address is None:
                    raise ConnectionError("it names no port for services")
                if self._carrier is not None and not address.hosts and (address.token or peer == me.peer_id):
                    address = ServiceAddress(peer=peer, hosts=(self._own_host,), port=self._carrier.port, token=address.token)
                return await request_uplink(me, self._member.cluster, address, key)
        except Failed as error:
            raise MeshUnavailable(f"the Pod's node does not answer: {error}", hint="see `veil doctor`") from error
