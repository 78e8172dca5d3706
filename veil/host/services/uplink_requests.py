"""Sends and checks the request by which a home node attaches to an uplink. The host's carrier answers it."""

import asyncio
import time
from collections.abc import Collection

from veil.base.identity import Identity
from veil.base.types import ClusterId, Generation, ObjectId, PeerId, ReplicaKey
from veil.errors import Forbidden, NotFound
from veil.host.services.encryption import client_context, peer_of
from veil.host.services.meeting import COMES, greeting
from veil.host.services.relay import Failed, Stream
from veil.host.services.sockets import YES, dial, stream
from veil.host.services.state import ServiceAddress
from veil.host.services.tickets import CLOCKS_S
from veil.model.wire.codec import decode, decode_one_of, encode
from veil.model.wire.peers.services import OPEN_MAX_BYTES, AddressOpen, ServiceOpen, UplinkOpen
from veil.model.wire.signed import Signed, sign, verify_signature


async def request_uplink(me: Identity, cluster: ClusterId, host: ServiceAddress, key: ReplicaKey) -> Stream:
    """Returns the stream of a replica's uplink. Raises NotFound, OSError, EOFError."""
    shared = await _connect(host)
    try:
        request = UplinkOpen(
            to=host.peer, at_s=int(time.time()), object_id=key.object_id, generation=key.generation, replica=key.replica
        )
        signed = encode(sign(me, cluster, request))
        shared.writer.write(len(signed).to_bytes(4) + signed)
        if await shared.reader.readexactly(1) != YES:
            raise NotFound("the Pod's node offers no uplink for it", hint="it needs the field uplink, and has to have started")
    except BaseException:
        shared.abort()
        raise
    return shared


async def _connect(address: ServiceAddress) -> Stream:
    error: Exception = ConnectionError("it is at none of its addresses")
    for host in address.hosts:
        try:
            connection = await dial(host, address.port)
            if address.token:
                await asyncio.get_running_loop().sock_sendall(connection, greeting(COMES, address.token))
            shared = await stream(connection, client_context())
        except Failed as failure:
            error = failure
            continue
        if peer_of(shared.writer) == address.peer:
            return shared
        shared.abort()
    raise error


def requested_uplink(
    data: bytes, *, cluster: ClusterId, me: PeerId, now_s: float, members: Collection[PeerId]
) -> tuple[PeerId, ReplicaKey] | None:
    """Returns the member that asks and the replica; None for another request. Raises Forbidden, SignatureInvalid, WireInvalid."""
    signed = decode(data, Signed, max_bytes=OPEN_MAX_BYTES)
    request = decode_one_of(signed.body, ServiceOpen, AddressOpen, UplinkOpen)
    if not isinstance(request, UplinkOpen):
        return None
    verify_signature(signed.signature, cluster, request, by=PeerId(signed.signer))
    if signed.signer not in members or request.to != me or abs(now_s - request.at_s) > CLOCKS_S:
        raise Forbidden("it was signed by no member, for another node, or at another time")
    return PeerId(signed.signer), ReplicaKey(ObjectId(request.object_id), Generation(request.generation), request.replica)
