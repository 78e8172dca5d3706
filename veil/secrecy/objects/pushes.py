"""Pushes contents to other members, a few at a time to each, for as long as the member makes progress.

The duration of one push says little, because a busy machine or a slow line accepts many contents one after the other. So pushes
queue here without a deadline, and each completed push renews the deadlines of the others to that member.
"""

import asyncio
from collections import defaultdict

from veil.base.concurrency.deadlines import Deadline
from veil.base.identity import peer_id_text
from veil.base.types import Digest, PeerId
from veil.cluster.mesh.ports import Mesh
from veil.errors import DeadlineExceeded

AT_ONCE = 8
"""How many contents may go to one member at once.

That is half of what two nodes exchange at a time, so that other traffic gets through.
"""

SILENCE_MAX_S = 10.0
"""How long a member may complete no push before all pushes to it fail."""

PUSH_MAX_S = 60.0
"""How long one content may be on its way while others arrive."""


class Pushes:
    """Pushes the contents of one node. ``mesh`` carries them."""

    def __init__(self, mesh: Mesh) -> None:
        self._mesh = mesh
        self._slots: defaultdict[PeerId, asyncio.Semaphore] = defaultdict(lambda: asyncio.Semaphore(AT_ONCE))  # noqa: TID251 - one for each member
        self._deadlines: defaultdict[PeerId, set[Deadline]] = defaultdict(set)
        """The time limits of the pushes that are on their way to each member."""
        self._given_up_s: dict[PeerId, float] = {}
        """When this node last gave up on each member, by the event loop's clock."""

    async def push(self, digest: Digest, peer: PeerId) -> None:
        """Sends a local content to ``peer``, which keeps it.

        Raises DeadlineExceeded when ``peer`` completes no push at all, and what :meth:`veil.cluster.mesh.ports.Mesh.push` raises.
        """
        now = asyncio.get_running_loop().time
        queued_s = now()
        async with self._slots[peer]:
            if self._given_up_s.get(peer, queued_s) > queued_s:
                raise _silence_error(peer)
            running_deadlines = self._deadlines[peer]
            try:
                async with Deadline(SILENCE_MAX_S) as deadline:
                    running_deadlines.add(deadline)
                    try:
                        await self._mesh.push(digest, peer, deadline_s=PUSH_MAX_S)
                    finally:
                        running_deadlines.discard(deadline)
            except TimeoutError as error:
                self._given_up_s[peer] = now()
                raise _silence_error(peer) from error
            self._given_up_s.pop(peer, None)
            for other in running_deadlines:
                other.renew()


def _silence_error(peer: PeerId) -> DeadlineExceeded:
    return DeadlineExceeded(f"{peer_id_text(peer)} has accepted no data for {SILENCE_MAX_S:g} s")
