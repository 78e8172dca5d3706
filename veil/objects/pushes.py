"""Pushes contents to other members: a few at a time to each, for as long as the member takes any.

How long one content takes says little of a member: a busy machine, or a slow line, takes many of them one after the other.
A member is away when it has taken nothing for a while. So what is to go to one member waits here, where no time runs, and
each content that arrives gives the others of that member their time anew.
"""

import asyncio
from collections import defaultdict

from veil.concurrency.deadlines import Deadline
from veil.errors import DeadlineExceeded
from veil.identity import peer_id_text
from veil.mesh.ports import Mesh
from veil.types import Digest, PeerId

AT_ONCE = 8
"""How many contents may go to one member at once: half of what two nodes exchange at a time, so that others get through."""

SILENCE_MAX_S = 10.0
"""A member that takes nothing for so long, while something is on its way to it, is given up."""

PUSH_MAX_S = 60.0
"""How long one content may be on its way while others arrive."""


class Pushes:
    """Pushes the contents of one node. ``mesh`` carries them."""

    def __init__(self, mesh: Mesh) -> None:
        self._mesh = mesh
        self._room: defaultdict[PeerId, asyncio.Semaphore] = defaultdict(lambda: asyncio.Semaphore(AT_ONCE))  # noqa: TID251 - one for each member
        self._deadlines: defaultdict[PeerId, set[Deadline]] = defaultdict(set)
        """The time limits of the pushes that are on their way to each member."""
        self._given_up_s: dict[PeerId, float] = {}
        """When each member was last given up, by the event loop's clock."""

    async def push(self, digest: Digest, peer: PeerId) -> None:
        """Has ``peer`` keep a content that is here.

        Raises DeadlineExceeded when ``peer`` takes nothing, neither this one nor any other, and what
        :meth:`veil.mesh.ports.Mesh.push` raises.
        """
        now = asyncio.get_running_loop().time
        asked_s = now()
        async with self._room[peer]:
            if self._given_up_s.get(peer, asked_s) > asked_s:
                raise _silent(peer)
            on_their_way = self._deadlines[peer]
            try:
                async with Deadline(SILENCE_MAX_S) as deadline:
                    on_their_way.add(deadline)
                    try:
                        await self._mesh.push(digest, peer, deadline_s=PUSH_MAX_S)
                    finally:
                        on_their_way.discard(deadline)
            except TimeoutError as error:
                self._given_up_s[peer] = now()
                raise _silent(peer) from error
            self._given_up_s.pop(peer, None)
            for other in on_their_way:
                other.renew()


def _silent(peer: PeerId) -> DeadlineExceeded:
    return DeadlineExceeded(f"{peer_id_text(peer)} has accepted no data for {SILENCE_MAX_S:g} s")
