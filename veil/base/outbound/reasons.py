"""Says in words why a TCP connection did not open, and which side can have caused that."""

import errno
import socket


def why_unconnected(host: str, port: int, error: BaseException) -> str:
    place = f"port {port} of {host}"
    if isinstance(error, socket.gaierror):
        return f"this machine's DNS gives no address for {host}"
    if isinstance(error, TimeoutError):
        return f"{place} is silent: that machine is off, or a firewall on either side drops packets"
    number = error.errno if isinstance(error, OSError) else None
    if number == errno.ENETUNREACH:
        return f"there is no route from this machine to {host}"
    if number in (errno.EPERM, errno.EACCES):
        return f"this machine's own firewall forbids {place}"
    if number in (errno.ECONNREFUSED, errno.EHOSTUNREACH):
        return f"{place} is refused: nothing listens there, or a firewall on either side rejects the connection"
    return f"{place} breaks the connection off"
