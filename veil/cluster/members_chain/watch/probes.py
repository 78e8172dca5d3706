"""Finds validators whose connection is dead: CometBFT needs up to 105 s to notice that, and has no setting for it.

A probe opens a connection and reads the first byte of CometBFT's greeting. It sends nothing, and its failure is only a suspicion.
"""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import closing

from veil.cluster.dialling.dialler import dial_directly
from veil.cluster.members_chain.peer_addresses import read_address
from veil.cluster.members_chain.programs.comet import CometPeer
from veil.cluster.members_chain.streams import stream_on

PROBE_S = 2.0
"""The pause between probes, and the deadline of each."""

LONG_CUT_PROBES = 3
"""After so many failed probes, TCP's pauses between its attempts are longer than a restart of CometBFT."""


async def answers(address: str) -> bool:
    """True if the machine's own port greets. A tunnel notices a dead stream by itself."""
    machine, port = read_address(address)
    if not machine.host:
        return False
    try:
        async with asyncio.timeout(PROBE_S):
            reader, writer = await stream_on(await dial_directly(machine.host, port))
            with closing(writer):
                return bool(await reader.read(1))
    except OSError:
        return False


class ProbeResults:
    """Judges connected machines. One that has never answered may be behind a NAT, and is not suspected."""

    def __init__(self) -> None:
        self._failures: dict[str, int] = {}

    @property
    def cut_off(self) -> frozenset[str]:
        return frozenset(peer for peer, count in self._failures.items() if count)

    def note(self, peers: Sequence[CometPeer], answered: Mapping[str, bool]) -> bool:
        """Records one round of probes. True if a machine answers again while its old, dead connection keeps a new one out."""
        before = self._failures
        self._failures = {}
        is_blocked = False
        for peer in peers:
            is_quiet = peer.quiet_s >= PROBE_S
            if answered.get(peer.id):
                self._failures[peer.id] = 0
                is_blocked |= is_quiet and before.get(peer.id, 0) >= LONG_CUT_PROBES
            elif peer.id in answered and peer.id in before:
                self._failures[peer.id] = before[peer.id] + 1 if is_quiet else 0
        return is_blocked
