"""Gives out the addresses of a subnet, and records in files which container has which.

The files are those of the CNI plugin ``host-local``, which gives addresses of the same subnet to what is on a bridge: one for
each address that is taken, one with the address that was given last, and a lock. Source: host-local's ``backend/disk``.
"""

import contextlib
import fcntl
import itertools
import os
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from veil.base import presence
from veil.errors import ContainerFailed

INTERFACE = "eth0"
"""A container's end of its link has this name."""

_LAST = "last_reserved_ip.0"
_OWN_LAST = "last_own_ip"
_LOCK = "lock"


class Leases:
    """Keeps the addresses that are taken in ``directory``. The subnet's first address is the gateway's. All methods block."""

    def __init__(self, directory: Path, subnet: IPv4Network) -> None:
        self._directory = directory
        self._subnet = subnet

    def within(self, subnet: IPv4Network) -> Leases:
        """Returns leases of another subnet in the same files, so that either frees what the other gave."""
        return Leases(self._directory, subnet)

    def take(self, id: str, *, own: bool = False) -> IPv4Address:
        """Returns the next free address after the one that was given last, so that none is used again soon.

        Guests have the lower half and the ``own`` containers the upper, or a guest's address would count the owner's starts.
        A side whose half is full goes on in the other. Raises ContainerFailed when all are taken, OSError.
        """
        self._directory.mkdir(parents=True, exist_ok=True)
        path = self._directory / (_OWN_LAST if own else _LAST)
        with self._locked(), open(os.open(path, os.O_RDWR | os.O_CREAT, 0o644), "r+b", buffering=0) as last:
            for address in self._after(last.read(), own=own):
                if self._reserve(address, id):
                    # In place: ext4 sends a file that was emptied or replaced to the disk at once, and the next writer waits.
                    last.truncate(os.pwrite(last.fileno(), str(address).encode(), 0))
                    return address
        raise ContainerFailed(
            f"all addresses of {self._subnet} are taken", hint="the node's operator can set a larger VEIL_NETWORK_SUBNET"
        )

    def give_back(self, id: str) -> None:
        """Frees the addresses of ``id``, if it has any. Raises OSError."""
        for address in self.held_by(id):
            (self._directory / address).unlink(missing_ok=True)

    def held_by(self, id: str) -> list[str]:
        """Returns the addresses that ``id`` has."""
        addresses = []
        for path in presence.glob(self._directory, "*.*.*.*"):
            with contextlib.suppress(FileNotFoundError):  # another's, which was given back meanwhile
                if path.read_bytes().split()[:1] == [id.encode()]:
                    addresses.append(path.name)
        return addresses

    def _after(self, last: bytes, *, own: bool) -> Iterator[IPv4Address]:
        first = int(self._subnet.network_address) + 2
        end = int(self._subnet.broadcast_address)
        middle = (first + end + 1) // 2
        if own:
            half = range(middle, end)
            other = range(first, middle)
        else:
            half = range(first, middle)
            other = range(middle, end)
        try:
            passed = half.index(int(IPv4Address(last.decode().strip()))) + 1
        except ValueError:
            passed = 0
        return map(IPv4Address, itertools.chain(half[passed:], half[:passed], other))

    def _reserve(self, address: IPv4Address, id: str) -> bool:
        """True if the address was free."""
        path = self._directory / str(address)
        try:
            with path.open("xb") as file:
                file.write(f"{id}\r\n{INTERFACE}".encode())
        except FileExistsError:
            return False
        except OSError:
            path.unlink(missing_ok=True)  # on a full disk: a file without an id would never be given back
            raise
        return True

    @contextlib.contextmanager
    def _locked(self) -> Iterator[None]:
        lock = os.open(self._directory / _LOCK, os.O_RDONLY | os.O_CREAT, 0o750)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield
        finally:
            fcntl.flock(lock, fcntl.LOCK_UN)  # a child that is being started has the descriptor too
            os.close(lock)
