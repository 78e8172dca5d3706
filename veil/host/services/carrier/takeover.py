"""Lets a newer process take the ports of an older one without losing the clients that connect meanwhile.

Both listen at the same port for a while. The kernel would share new connections out among them, and reset those that the older
one has not accepted when it closes. So all are led to the newer one first, and the older one closes when it has accepted the
rest. Source: socket(7), SO_ATTACH_REUSEPORT_CBPF.
"""

import ctypes
import socket
import struct
from asyncio.trsock import TransportSocket

REST_S = 1.0
"""How long an older process has to accept the clients that had begun to connect to it."""

_SO_ATTACH_REUSEPORT_CBPF = 51
_RETURN = 0x06
"""linux/bpf_common.h: BPF_RET | BPF_K."""

_NEWER = 1
"""This is the newer socket's index. Sockets of a port count from 0 in the order in which they began to listen.

A socket that is alone gets all connections in any case.
"""


def take_over(listener: socket.socket | TransportSocket) -> None:
    """Leads all new connections to ``listener``, which listens already, and to no socket that listened before."""
    rule = ctypes.create_string_buffer(struct.pack("HBBI", _RETURN, 0, 0, _NEWER))
    listener.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_REUSEPORT_CBPF, struct.pack("HP", 1, ctypes.addressof(rule)))
