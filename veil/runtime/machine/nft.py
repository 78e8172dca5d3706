"""Keeps one table of nftables with exactly the given rules, beside the tables of other programs.

A table's name ends in the digest of its rules. So who comes later, after a restart too, sees whether the right one is there. New
rules are a new table, which is whole before the old one goes: where one transaction replaces a table, packets that are under way
meet old rules with sets that are empty already, and get through.

Others remove tables as well: ``nft flush ruleset`` is the first line of Debian's /etc/nftables.conf. The kernel tells of it.
Source: nft(8), linux/netfilter/nfnetlink.h, linux/netfilter/nf_tables.h.
"""

import asyncio
import contextlib
import hashlib
import json
import socket
import struct
from collections.abc import Iterator
from typing import Any

from veil.child import environment
from veil.errors import ContainerFailed, NotFound

PROGRAM = "nft"
DEADLINE_S = 30.0

_NETLINK_NETFILTER = 12
_GROUP_NFTABLES = 7
_TABLE_REMOVED = 10 << 8 | 2
"""The subsystem of nftables, and its message NFT_MSG_DELTABLE."""

_HEADER = struct.Struct("=IHHII")
_BUFFER_BYTES = 1 << 16


class FirewallTable:
    """Keeps the one table whose name begins with ``prefix``."""

    def __init__(self, prefix: str) -> None:
        self._prefix = f"{prefix}_"
        self._name = ""

    async def put(self, rules: str) -> bool:
        """Makes the table say ``rules``, and nothing else. True if it did not do so before.

        Raises NotFound without nft, ContainerFailed with what it complains of.
        """
        name = self._prefix + hashlib.sha256(rules.encode()).hexdigest()[:16]
        there = await self._there()
        if name not in there:
            await _nft("-f", "-", given=f"table inet {name} {{\n{rules}}}\n")
        await self._delete(there - {name})
        self._name = name
        return name not in there

    async def elements(self, set: str) -> list[list[Any]]:
        """Returns what the kernel has put into a set of several fields. Raises NotFound, ContainerFailed."""
        listed = json.loads(await _nft("--json", "list", "set", "inet", self._name, set))["nftables"]
        found = [element for one in listed for element in one.get("set", {}).get("elem", ())]
        return [element.get("elem", element).get("val", element)["concat"] for element in found]

    async def remove(self) -> None:
        """Removes the table. Not there = done. Raises NotFound, ContainerFailed."""
        await self._delete(await self._there())

    async def _there(self) -> set[str]:
        listed = [line.split()[-1] for line in (await _nft("list", "tables", "inet")).splitlines()]
        return {name for name in listed if name.startswith(self._prefix)}

    async def _delete(self, names: set[str]) -> None:
        """Deletes tables, also those that another program removes meanwhile: a missing one is made first, in the same
        transaction.
        """
        if names:
            lines = [f"add table inet {name}\ndelete table inet {name}\n" for name in sorted(names)]
            await _nft("-f", "-", given="".join(lines))


async def _nft(*arguments: str, given: str = "") -> str:
    pipe = asyncio.subprocess.PIPE
    try:
        process = await asyncio.create_subprocess_exec(
            PROGRAM, *arguments, env=environment(), stdin=pipe, stdout=pipe, stderr=pipe
        )
    except FileNotFoundError as error:
        raise NotFound(
            "nft is not installed on this machine, and the node needs it to keep instances apart", hint="install nftables"
        ) from error
    try:
        async with asyncio.timeout(DEADLINE_S):
            output, complaint = await process.communicate(given.encode())
    except BaseException as error:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.wait()
        if isinstance(error, TimeoutError):
            raise ContainerFailed(f"nft took over {DEADLINE_S:.0f} s", hint="is the machine overloaded?") from error
        raise
    if process.returncode:
        said = (complaint.decode(errors="replace").strip() or "no output").splitlines()[0]
        raise ContainerFailed(f"nft: {said}", hint="the kernel needs nf_tables with fib, nat and reject: modprobe nft_fib_inet")
    return output.decode()


class Removals:
    """Reports that a table was removed, whichever program it belonged to."""

    def __init__(self) -> None:
        """Raises OSError where the kernel has no nftables, or this process no right to listen."""
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER)
        try:
            self._socket.setblocking(False)
            self._socket.bind((0, 1 << (_GROUP_NFTABLES - 1)))
        except OSError:
            self._socket.close()
            raise

    async def next(self) -> None:
        """Returns after the next removal, and after messages that were lost."""
        loop = asyncio.get_running_loop()
        while True:
            try:
                messages = await loop.sock_recv(self._socket, _BUFFER_BYTES)
            except OSError:
                return  # ENOBUFS: more than the buffer holds
            if _TABLE_REMOVED in _kinds(messages):
                return

    def close(self) -> None:
        self._socket.close()


def _kinds(messages: bytes) -> Iterator[int]:
    """Yields the kind of each message of netlink (netlink(7))."""
    at = 0
    while at + _HEADER.size <= len(messages):
        length, kind, *_ = _HEADER.unpack_from(messages, at)
        yield kind
        at += max(_HEADER.size, length + 3 & ~3)
