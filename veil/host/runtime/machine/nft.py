"""Keeps one table of nftables with exactly the given rules, beside the tables of other programs.

A table's name ends in the digest of its rules. So the node can see later, also after a restart, whether the right table is there.
New rules are a new table, which is whole before the old one goes: where one transaction replaces a table, packets that are under
way meet old rules with sets that are empty already, and get through.

Others remove tables as well: ``nft flush ruleset`` is the first line of Debian's /etc/nftables.conf. The kernel reports each
removal.

The program ``nft`` translates the rules. Tables are listed and deleted by netlink, so new rules cost one process.
Source: nft(8), linux/netfilter/nfnetlink.h, linux/netfilter/nf_tables.h.
"""

import asyncio
import contextlib
import hashlib
import json
import shutil
import socket
import struct
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from veil.base.processes import subprocesses
from veil.errors import ContainerFailed, NotFound
from veil.host.runtime.machine import netlink
from veil.host.runtime.machine.netlink import NetlinkMessage
from veil.host.runtime.machine.netns import in_namespace, in_new_thread, run_to_completion

PROGRAM = "nft"
DEADLINE_S = 30.0

LISTINGS_MAX = 10
"""How often a listing of the tables is tried, if other programs change rules during it."""

_NEEDS = "the kernel needs nf_tables with fib, nat and reject: modprobe nft_fib_inet"

_NETLINK_NETFILTER = 12
_GROUP_NFTABLES = 7
_SUBSYSTEM = 10
_NEW_TABLE, _GET_TABLE, _DELETE_TABLE = (_SUBSYSTEM << 8 | kind for kind in range(3))
_BATCH_BEGIN = 16
_BATCH_END = 17
_TABLE_NAME = 1
_INET = struct.pack("!B3x", 1)
"""``struct nfgenmsg``, with which each message begins, for the family ``inet``."""
_BATCH = struct.pack("!2xH", _SUBSYSTEM)


class FirewallTable:
    """Keeps the one table whose name begins with ``prefix``."""

    def __init__(self, prefix: str) -> None:
        self._prefix = f"{prefix}_"
        self._name = ""
        self._wanted = ""

    def is_needed(self, name: str) -> bool:
        """True for the table that is in force, and for the one that is to replace it."""
        return name in (self._name, self._wanted)

    async def put(self, rules: str) -> bool:
        """Makes the table say ``rules``, and nothing else. True if it did not do so before.

        Raises NotFound without nft, ContainerFailed with what it complains of.
        """
        name = self._prefix + hashlib.sha256(rules.encode()).hexdigest()[:16]
        self._wanted = name
        with _netfilter() as kernel:
            present = self._own_tables(kernel)
            if name not in present:
                await _nft("-f", "-", given=f"table inet {name} {{\n{rules}}}\n")
            self._name = name
            await _delete(kernel, present - {name})
        return name not in present

    async def elements(self, set: str) -> list[list[Any]]:
        """Returns what the kernel has put into a set of several fields. Raises NotFound, ContainerFailed."""
        listed = json.loads(await _nft("--json", "list", "set", "inet", self._name, set))["nftables"]
        elements = [element for entry in listed for element in entry.get("set", {}).get("elem", ())]
        return [element.get("elem", element).get("val", element)["concat"] for element in elements]

    async def remove(self) -> None:
        """Removes the table, if it is there. Raises NotFound, ContainerFailed."""
        with _netfilter() as kernel:
            await _delete(kernel, self._own_tables(kernel))

    def names(self) -> set[str]:
        """Returns the names under which the kernel has the table; none without nftables, or the right to ask."""
        with contextlib.suppress(ContainerFailed, NotFound), _netfilter() as kernel:
            return self._own_tables(kernel)
        return set()

    def _own_tables(self, kernel: socket.socket) -> set[str]:
        return {name for name in _tables(kernel) if name.startswith(self._prefix)}


async def load_into(namespace: Path, tables: str) -> None:
    """Adds tables to another network namespace, with which they end. Raises NotFound, ContainerFailed, OSError."""
    await run_to_completion(lambda: in_namespace(namespace, lambda: asyncio.run(_nft("-f", "-", given=tables))), "nftables")


def may_have_table(name: str) -> bool:
    """False if the kernel says that the family ``inet`` has no such table."""
    try:
        with _netfilter() as kernel:
            return name in _tables(kernel)
    except ContainerFailed, NotFound:
        return True


def _tables(kernel: socket.socket) -> set[str]:
    """Returns the names of the ``inet`` tables. The kernel takes no lock for a list, so this does not wait. Raises OSError."""
    for _ in range(LISTINGS_MAX):
        with contextlib.suppress(InterruptedError):
            return set(map(_table_of, netlink.ask(kernel, NetlinkMessage(_GET_TABLE, _INET, netlink.DUMP))))
    raise InterruptedError("other programs change the tables without a pause")


@contextlib.contextmanager
def _netfilter() -> Iterator[socket.socket]:
    """Yields a socket, and turns its OSError into NotFound or ContainerFailed.

    A background thread closes it, because closing returns only when the kernel has freed deleted tables, after some 20 ms.
    """
    try:
        kernel = netlink.open_socket(_NETLINK_NETFILTER)
        try:
            yield kernel
        finally:
            in_new_thread(kernel.close, "nftables")
    except OSError as error:
        if shutil.which(PROGRAM) is None:
            raise _missing() from error
        raise ContainerFailed(f"nftables: {error}", hint=_NEEDS) from error


async def _delete(kernel: socket.socket, names: Iterable[str]) -> None:
    """Deletes tables, also those that another program removes meanwhile: a missing one is made first, in the same transaction."""
    tables = [_INET + netlink.attribute(_TABLE_NAME, name) for name in sorted(names)]
    if tables:
        changes = [NetlinkMessage(kind, table) for table in tables for kind in (_NEW_TABLE, _DELETE_TABLE)]
        batch = NetlinkMessage(_BATCH_BEGIN, _BATCH, 0), *changes, NetlinkMessage(_BATCH_END, _BATCH, 0)
        await run_to_completion(lambda: netlink.ask(kernel, *batch), "nftables")


def _table_of(message: NetlinkMessage) -> str:
    return netlink.attributes(message.body[len(_INET) :]).get(_TABLE_NAME, b"").rstrip(b"\0").decode(errors="replace")


def _missing() -> NotFound:
    return NotFound("nft is not installed on this machine, and the node needs it to keep Pods apart", hint="install nftables")


async def _nft(*arguments: str, given: str = "") -> str:
    pipe = asyncio.subprocess.PIPE
    try:
        process = await subprocesses.start(PROGRAM, *arguments, stdin=pipe, stdout=pipe, stderr=pipe)
    except FileNotFoundError as error:
        raise _missing() from error
    try:
        output, complaint = await subprocesses.finish(process, given.encode(), deadline_s=DEADLINE_S)
    except TimeoutError as error:
        raise ContainerFailed(f"nft took over {DEADLINE_S:.0f} s", hint="is the machine overloaded?") from error
    if process.returncode:
        first_line = (complaint.decode(errors="replace").strip() or "no output").splitlines()[0]
        raise ContainerFailed(f"nft: {first_line}", hint=_NEEDS)
    return output.decode()


class Removals:
    """Reports that a table was removed whose name ``matters``, whichever program did it."""

    def __init__(self, matters: Callable[[str], bool]) -> None:
        """Raises OSError where the kernel has no nftables, or this process no right to listen."""
        self._matters = matters
        self._socket = netlink.open_socket(_NETLINK_NETFILTER)
        try:
            self._socket.bind((0, 1 << (_GROUP_NFTABLES - 1)))
        except OSError:
            self._socket.close()
            raise

    async def next(self) -> None:
        """Returns after the next removal, and after messages that were lost."""
        loop = asyncio.get_running_loop()
        while True:
            try:
                received = await loop.sock_recv(self._socket, netlink.BUFFER_BYTES)
            except OSError:
                return  # ENOBUFS: more than the buffer holds
            if any(message.kind == _DELETE_TABLE and self._matters(_table_of(message)) for message in netlink.messages(received)):
                return

    def close(self) -> None:
        self._socket.close()
