"""Presents a relayed connection to a peer (:mod:`veil.cluster.mesh.meshd.relay`) as a connection of libp2p."""

from libp2p.io.abc import ReadWriteCloser
from libp2p.io.exceptions import ConnectionClosedError

from veil.cluster.mesh.meshd.wire import READ_BYTES, Wire
from veil.errors import MeshUnavailable


class RelayedConnection(ReadWriteCloser):
    """Lets a stream take the place of a TCP connection."""

    def __init__(self, wire: Wire) -> None:
        self._wire = wire

    async def read(self, n: int | None = None) -> bytes:
        try:
            return await self._wire.read_up_to(n or READ_BYTES)
        except MeshUnavailable:
            return b""

    async def write(self, data: bytes) -> None:
        try:
            await self._wire.write_bytes(data)
        except MeshUnavailable as error:
            raise ConnectionClosedError(error.message) from error

    async def close(self) -> None:
        await self._wire.reset()

    def get_remote_address(self) -> tuple[str, int] | None:
        """Returns None: the relaying neighbour's address would be wrong, and the peer's is not known."""
        return None
