"""Keeps this machine connected to the other members.

CometBFT learns addresses from its peers, but dials one that failed ever more seldom. The chain may wait for that very machine, so
the service remembers each member that it has met, and has CometBFT dial it every few seconds.
"""

import asyncio
import random
import re
from collections.abc import Set
from contextlib import suppress

from veil.errors import ChainUnavailable
from veil.members_chain.files import ChainFiles
from veil.members_chain.programs.comet import CometClient
from veil.members_chain.programs.comet_setup import HOST_AND_PORT

CONNECTIONS_WANTED = 32


async def connect(files: ChainFiles, comet: CometClient, members: Set[str] | None) -> set[str]:
    """Dials missing members, and returns the connected machines that are no members. ``members`` is None while unknown."""
    connected = {peer.id: peer.address for peer in await comet.peers()}
    stored = files.read_peers()
    known = stored | {peer: address for peer, address in connected.items() if re.fullmatch(HOST_AND_PORT, address)}
    known = {peer: address for peer, address in known.items() if members is None or peer in members}
    if known != stored:
        files.write_peers(known)
    missing = [f"{peer}@{address}" for peer, address in known.items() if peer not in connected]
    random.shuffle(missing)
    await asyncio.gather(*(_dial(comet, peer) for peer in missing[: max(0, CONNECTIONS_WANTED - len(connected))]))
    return set() if members is None else connected.keys() - members


async def _dial(comet: CometClient, peer: str) -> None:
    with suppress(ChainUnavailable):  # a member's name may be bad, or take longer to resolve than CometBFT waits
        await comet.call("dial_peers", peers=[peer], persistent=False, unconditional=False, private=False)
