"""Makes sockets in another process's network namespace, and new namespaces that outlive their maker.

A socket belongs to the network namespace of the thread that made it, for as long as it lives. So a thread goes there, makes one
and ends: no thread that anything else runs in ever changes its network. A namespace lasts while something is in it or a file is
mounted from it. Source: setns(2), unshare(2), network_namespaces(7), netdevice(7).
"""

import asyncio
import fcntl
import logging
import socket
import struct
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path
from threading import Thread
from typing import TypeVar

from veil.base.processes import libc
from veil.errors import ContainerFailed
from veil.host.runtime.isolation import OPEN_TO_ALL_USERS
from veil.host.runtime.machine.mounts import bind
from veil.host.runtime.machine.userns import IDS, any_namespace, id_outside, process_inside

log = logging.getLogger(__name__)

_CLONE_NEWNET = 0x40000000
_SIOCSIFFLAGS = 0x8914
_IFF_UP = 1

T = TypeVar("T")


def tcp_socket() -> socket.socket:
    """Returns a TCP socket (IPv4, non-blocking, not connected) in this process's network."""
    new_socket = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    new_socket.setblocking(False)
    return new_socket


def tcp_socket_of(pid: int) -> socket.socket:
    """Returns a TCP socket (IPv4, non-blocking, not connected) in the network of ``pid``.

    Blocks for a moment. Raises ContainerFailed when the process is gone.
    """

    return _in_network_of(pid, tcp_socket)


def set_up_network_of(pid: int) -> None:
    """Sets a container's own new network up as runc does; gVisor leaves that to others. Raises ContainerFailed."""
    _in_network_of(pid, _set_up_own)


def in_namespace(path: Path, make: Callable[[], T]) -> T:
    """Returns what ``make`` gives in the network namespace at ``path``. Blocks for a moment. Raises OSError."""

    def run() -> T:
        with path.open("rb", buffering=0) as namespace:
            libc.call("setns", namespace.fileno(), _CLONE_NEWNET)
        return make()

    return in_new_thread(run, f"network {path}").result()


def _in_network_of(pid: int, make: Callable[[], T]) -> T:
    try:
        return in_namespace(Path(f"/proc/{pid}/ns/net"), make)
    except OSError as error:
        raise ContainerFailed(
            f"the network of process {pid} cannot be entered: {error}", hint="the process has probably ended"
        ) from error


def make_namespace(path: Path) -> None:
    """Makes a namespace at ``path``, a new file, with loopback up; it lasts until that is unmounted. Raises OSError.

    It belongs to a user namespace of its own, where there can be one: containers that are in one can enter no other network.
    """
    path.touch()
    try:
        any_namespace()
    except OSError as error:
        log.info("network %s belongs to the machine's root: %s", path, error)
        _set_up(path, lambda: libc.call("unshare", _CLONE_NEWNET))
        return
    with process_inside("--net") as pid, Path(f"/proc/{pid}/ns/net").open("rb") as namespace:
        _set_up(path, lambda: libc.call("setns", namespace.fileno(), _CLONE_NEWNET))


def _set_up(path: Path, enter: Callable[[], object]) -> None:
    def make() -> None:
        enter()
        _set_up_own()
        bind(Path(f"/proc/self/task/{threading.get_native_id()}/ns/net"), path)

    in_new_thread(make, f"namespace {path}").result()


def _set_up_own() -> None:
    """Sets up the network of the thread that calls this."""
    with tcp_socket() as any_socket:
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sh14x", b"lo", _IFF_UP))
    for name, value in OPEN_TO_ALL_USERS.items():
        Path("/proc/sys", *name.split(".")).write_text(value)
    with suppress(OSError):  # an older kernel accepts no group above 2^31 - 1 here
        Path("/proc/sys/net/ipv4/ping_group_range").write_text(f"0 {id_outside(IDS - 1)}")


async def run_to_completion(work: Callable[[], T], name: str) -> T:
    """Runs ``work`` by :func:`in_new_thread`. A caller that is cancelled waits for it, so that it can clean up after it."""
    running = asyncio.wrap_future(in_new_thread(work, name))
    try:
        return await asyncio.shield(running)
    except asyncio.CancelledError:
        await asyncio.wait([running])
        raise


def in_new_thread(make: Callable[[], T], name: str) -> Future[T]:
    """Starts ``make`` in a thread that nothing else runs in, and that begins in the network of its caller."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(make())
        except BaseException as error:  # noqa: BLE001 - handed to the thread that waits
            future.set_exception(error)

    Thread(target=run, name=name, daemon=True).start()
    return future
