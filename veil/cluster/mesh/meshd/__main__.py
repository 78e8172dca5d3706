"""The child process that is a node's end of the mesh: ``python -m veil.cluster.mesh.meshd --fd N``.

It is a process of its own because libp2p runs on trio and its crypto would stall a node's event loop. Its parent hands it
one end of a socket pair; when the other end closes, for whatever reason, it ends. It sees sealed payloads only. It holds
the node's Ed25519 key, which Noise and the signing of claims need.
"""

import argparse
import logging
import random
import socket
import sys

import trio

from veil.base.identity import Identity
from veil.base.processes import memory
from veil.base.types import Secret, SystemClock
from veil.cluster.mesh import control
from veil.cluster.mesh.control import Setup, StartFailed
from veil.cluster.mesh.meshd.turns import QuickLock, receive_some, send_all, send_some
from veil.cluster.mesh.meshd.unused import MDNS, UNUSED, left_out, resolve_nothing
from veil.errors import VeilError, WireInvalid
from veil.model.wire.codec import Message

logger = logging.getLogger(__name__)


class ParentGone(Exception):
    """The parent has closed its end of the socket."""


class ControlSocket:
    """Exchanges messages with the parent."""

    def __init__(self, connected: trio.socket.SocketType) -> None:
        self._socket = connected
        self._lock = QuickLock()
        self._unpacker = control.Unpacker()

    async def send(self, head: control.FromMeshd, payload: bytes = b"") -> None:
        """Sends a whole message, also when the caller is being cancelled. Raises ParentGone."""
        try:
            async with self._lock:
                if rest := send_some(self._socket, control.pack(head, payload)):
                    with trio.CancelScope(shield=True):
                        await send_all(self._socket, rest)
        except OSError as error:
            raise ParentGone from error

    async def receive(self) -> tuple[Message, bytes]:
        """Returns the next head and payload. Raises ParentGone or WireInvalid."""
        while (message := self._unpacker.next()) is None:
            try:
                data = await receive_some(self._socket)
            except OSError as error:
                raise ParentGone from error
            if not data:
                raise ParentGone
            self._unpacker.feed(data)
        return message


async def run(descriptor: int) -> None:
    """Serves one parent to the end."""
    parent = ControlSocket(trio.socket.from_stdlib_socket(socket.socket(fileno=descriptor)))
    setup, seed = await parent.receive()
    if not isinstance(setup, Setup):
        raise WireInvalid("the first message is not Setup")
    with left_out(UNUSED if setup.mdns else (*UNUSED, MDNS)):
        resolve_nothing()
        from veil.cluster.mesh.meshd.daemon import Daemon
    # libp2p logs each refused handshake and each failed dial as an error; its import sets the level. What matters is reported by
    # this package.
    logging.getLogger("libp2p").setLevel(logging.CRITICAL)
    memory.collect_rarely()
    memory.give_back()
    try:
        daemon = Daemon(parent, setup, Identity(Secret(seed)), random.SystemRandom(), SystemClock())
        await daemon.run()
    except* VeilError as group:
        error = _first(group)
        await parent.send(StartFailed(message=error.message, hint=error.hint))
        raise


def _first(group: BaseExceptionGroup[VeilError]) -> VeilError:
    """Returns the first error in a group. trio's nurseries wrap what they raise, as often as they are nested."""
    inner = group.exceptions[0]
    return _first(inner) if isinstance(inner, BaseExceptionGroup) else inner


def main() -> None:
    parser = argparse.ArgumentParser(prog="veil-meshd", description="A node's end of the mesh; started by the node.")
    parser.add_argument("--fd", type=int, required=True, help="the socket to the parent, inherited")
    options = parser.parse_args()
    logging.basicConfig(level=logging.INFO, stream=sys.stderr, format="%(levelname)s %(name)s: %(message)s")
    memory.keep_little()
    try:
        trio.run(run, options.fd)
    except* ParentGone:
        logger.debug("the parent is gone")
    except* VeilError as group:
        error = _first(group)
        logger.error("meshd ends: %s", error.message)
        sys.exit(error.exit_code)


if __name__ == "__main__":
    main()
