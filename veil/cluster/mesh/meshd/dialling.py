"""Dials a peer that may have several TCP addresses, some of which never answer.

They are tried one after the other without waiting for the end of each (RFC 8305): an address of another private network costs
a moment, not a timeout. Names are resolved as by every other program of the machine, /etc/hosts included. A tunnel is tried last.
"""

import contextlib
import errno
import os
import socket
from collections.abc import Sequence

import trio

from veil.cluster.mesh.addresses import TcpAddress, leads_away
from veil.errors import MeshUnavailable

STAGGER_S = 0.25
"""How long one address has before the next is tried beside it; RFC 8305's figure."""

HEAD_START_S = 1.5
"""How long the direct ways have before a tunnel is tried. That lets one lost packet be sent again."""

ANSWER_TIMEOUT_S = 4.0
"""How long a TCP connection may take to open. The other machine's kernel answers that, and two packets can be sent again."""

SILENCE_MAX_S = 15
"""A connection ends if sent bytes stay unacknowledged for this long.

TCP alone waits for a quarter of an hour, and a router that has changed its address, or was restarted, tells neither side.
"""

IDLE_S = 60
IDLE_PROBES_S = 5
"""When TCP begins to probe a silent connection, and how often. Many routers forget one after a few minutes."""

_FAMILIES = {"dns4": socket.AF_INET, "dns6": socket.AF_INET6}


async def resolve(place: TcpAddress, *, away: bool = False) -> list[TcpAddress]:
    """Returns ``place`` by its IP addresses; with ``away`` only by those that may be another machine's.

    Raises MeshUnavailable for a name that the system does not know, or that leads to none.
    """
    if place.ip is not None:
        return [place]
    family = _FAMILIES.get(place.kind, socket.AF_UNSPEC)
    try:
        infos = await trio.socket.getaddrinfo(place.host, place.port, family=family, type=socket.SOCK_STREAM)
    except OSError as error:
        raise MeshUnavailable(f"{place.host}: {error.strerror}", hint="check that this machine can resolve the name") from error
    except ValueError as error:
        raise MeshUnavailable(f"{place.host!r} is no host name") from error
    kinds = {socket.AF_INET: "ip4", socket.AF_INET6: "ip6"}
    places = dict.fromkeys(TcpAddress(kinds[info[0]], str(info[4][0]), place.port) for info in infos if info[0] in kinds)
    if away and not (places := {address: None for address in places if leads_away(str(address))}):
        raise MeshUnavailable(f"{place.host} leads to this machine itself", hint="ask its operator to publish another address")
    return list(places)


async def first_to_answer(places: Sequence[TcpAddress], *, away: bool = False) -> tuple[TcpAddress, trio.SocketStream]:
    """Returns a connection to the first of ``places`` that answers. For ``away`` see :func:`resolve`.

    Raises MeshUnavailable with the reason for each.
    """
    reasons: list[str] = []
    answered: list[tuple[TcpAddress, trio.SocketStream]] = []

    async def attempt(place: TcpAddress, failed: trio.Event) -> None:
        try:
            stream = await (_connect_tunnel(place) if place.is_tunnel else _connect(place, away=away))
        except MeshUnavailable as error:
            reasons.append(error.message)
            failed.set()
            return
        answered.append((place, stream))
        racing.cancel_scope.cancel()

    try:
        async with trio.open_nursery() as racing:
            failures: list[trio.Event] = []
            for place in sorted(places, key=lambda place: place.is_tunnel):
                with trio.move_on_after(HEAD_START_S if place.is_tunnel else STAGGER_S):
                    for failure in failures if place.is_tunnel else failures[-1:]:
                        await failure.wait()
                failures.append(trio.Event())
                racing.start_soon(attempt, place, failures[-1])
        if not answered:
            raise MeshUnavailable("; ".join(reasons) or "no known address")
        return answered.pop(0)
    finally:
        for _, unused in answered:
            unused.socket.close()


def notice_breaks(stream: trio.SocketStream) -> None:
    """Makes the kernel end the connection once it is broken."""
    with contextlib.suppress(OSError):  # it has ended already, and its user will see that
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, IDLE_S)
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, IDLE_PROBES_S)
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 1000 * SILENCE_MAX_S)


async def _connect(place: TcpAddress, *, away: bool) -> trio.SocketStream:
    reason = f"{place}: no answer in {ANSWER_TIMEOUT_S} s"
    with trio.move_on_after(ANSWER_TIMEOUT_S):
        for address in await resolve(place, away=away):
            try:
                stream = await trio.open_tcp_stream(address.host, address.port)  # noqa: TID251 - a member, which proves its key
                notice_breaks(stream)
                return stream
            except OSError as error:
                reason = f"{place}: {_kernel_reason(error)}"
            except ValueError:  # the zone of an IPv6 address can be any text
                reason = f"{address.host!r} is no address"
    raise MeshUnavailable(reason)


async def _connect_tunnel(place: TcpAddress) -> trio.SocketStream:
    from veil.cluster.mesh.meshd import tunnels  # it brings asyncio, which most nodes' meshd does without

    try:
        return await tunnels.connect(place.machine)
    except OSError as error:
        raise MeshUnavailable(str(error)) from error


def _kernel_reason(error: OSError) -> str:
    """Returns the kernel's reason for an error, which trio has wrapped."""
    cause = error.__cause__
    while isinstance(cause, BaseExceptionGroup):
        cause = cause.exceptions[0]
    number = cause.errno if isinstance(cause, OSError) else error.errno
    return os.strerror(number).lower() if number else str(error)


def check_free(place: TcpAddress) -> None:
    """Raises MeshUnavailable if this process cannot listen at ``place``, or another has that port: libp2p would share it."""
    family = socket.AF_INET6 if place.kind == "ip6" else socket.AF_INET
    with socket.socket(family, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((place.host, place.port))
        except OSError as error:
            everywhere = TcpAddress(place.kind, "::" if place.kind == "ip6" else "0.0.0.0", place.port)  # noqa: S104 (it is said)
            hints = {
                errno.EADDRNOTAVAIL: f"set VEIL_LIBP2P_LISTEN={everywhere} and VEIL_LIBP2P_ANNOUNCE={place}",
                errno.EADDRINUSE: "is another node using this port?",
                errno.EACCES: "only root may use ports below 1024: choose another in VEIL_LIBP2P_LISTEN",
            }
            reasons = {errno.EADDRNOTAVAIL: "this machine does not have that address", errno.EADDRINUSE: "the port is taken"}
            number = error.errno or 0
            reason = reasons.get(number, os.strerror(number).lower())
            raise MeshUnavailable(f"cannot listen on {place}: {reason}", hint=hints.get(number, "")) from error
