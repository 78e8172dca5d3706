"""Copies contents (blobs) to other members before a transaction names them, so that they survive the loss of this node.

This node remembers which members accepted a copy, so that it can add missing copies when absent members return.
"""

import asyncio
from collections.abc import Collection, Sequence

from tenacity import AsyncRetrying, retry_if_exception, wait_random_exponential

from veil.base.types import Digest, PeerId, Random
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import CopyRefused, MeshUnavailable, NotFound, Unavailable, Untrusted
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.kept import KEPT_MAX, KeptContents
from veil.secrecy.objects.pushes import Pushes

COPIES = 2
"""How many other members keep a content; all of them where there are fewer."""

TRIED_FOR_S = 20.0
"""How long the node retries while no member accepts a content. A busy or restarting member accepts it a little later."""

PAUSE_MAX_S = 2.0
"""The longest pause between two attempts to hand a content out."""

KEPT_PROTOCOL = "kept/1"
ASKED_MAX = 32
"""How many members are asked at once what they keep."""


class Copies:
    """Copies the contents of one node, and remembers which members said that they keep them."""

    def __init__(self, mesh: Mesh, random: Random) -> None:
        self._mesh = mesh
        self._random = random
        self._pushes = Pushes(mesh)
        self._holders: dict[Digest, set[PeerId]] = {}
        self._here: set[Digest] = set()
        """The contents that were seen here since the node started."""
        mesh.serve(KEPT_PROTOCOL, CheckedHandler(any_member, self._serve))

    def receivers(self, homes: Collection[PeerId]) -> list[PeerId]:
        """Returns the other living members: home nodes first, the rest in random order.

        If none is alive, it returns the suspected ones: SWIM suspects busy members, and all members just after this node's mesh
        starts. The list is empty in a cluster of one node. Raises MeshUnavailable if all other members are dead.
        """
        states = self._peer_states()
        alive = [peer for peer, state in states.items() if state is PeerState.ALIVE]
        alive = alive or [peer for peer, state in states.items() if state is PeerState.SUSPECT]
        if states and not alive:
            raise MeshUnavailable(
                f"none of the {len(states)} other members is alive to keep a copy, so nothing was sent",
                hint="check this node's network, then apply again",
            )
        return self._homes_first(alive, homes)

    async def keep(self, contents: Sequence[bytes], homes: Collection[PeerId]) -> list[Digest]:
        """Keeps ``contents`` here, on COPIES other members (if there are so many) and on every home node that is reached.

        Returns their digests. Raises MeshUnavailable if there are other members and none accepted a copy within TRIED_FOR_S.
        """
        digests = await asyncio.gather(*map(self._mesh.put, contents))
        now = asyncio.get_running_loop().time
        until_s = now() + TRIED_FOR_S
        async for attempt in AsyncRetrying(
            stop=lambda _: now() >= until_s,
            wait=wait_random_exponential(multiplier=0.1, max=PAUSE_MAX_S),
            retry=retry_if_exception(_is_worth_another_try),
            reraise=True,
        ):
            with attempt:
                await self._hand_out(digests, homes)
        return digests

    async def _hand_out(self, digests: Sequence[Digest], homes: Collection[PeerId]) -> None:
        """Makes one attempt to hand the contents out. Raises MeshUnavailable."""
        others = self.receivers(homes)
        wanted_copies = max(min(COPIES, len(others)), sum(peer in homes for peer in others))
        accepted, failures = await self._spread(digests, others, wanted_copies)
        if others and not accepted:
            message = f"no other member accepted a copy: {failures[0].message}"
            if all(isinstance(failure, CopyRefused) for failure in failures):
                raise CopyRefused(message, hint="free disk on the other members, or raise VEIL_MESH_PEER_DISK_MIB there")
            raise MeshUnavailable(message, hint="check this node's network, then apply again") from failures[0]

    async def find_holders(self, digests: Collection[Digest]) -> None:
        """Asks members which of ``digests`` they keep, where too few copies are known. After a restart none are known."""
        states = self._peer_states()
        living = [peer for peer, state in states.items() if state is PeerState.ALIVE]
        target_copies = min(COPIES, len(states))
        alive = set(living)
        to_check = [digest for digest in digests if len(self._holders.get(digest, set()) & alive) < target_copies]
        peers = self._homes_first(living, ())[:ASKED_MAX]
        for start in range(0, len(to_check), KEPT_MAX):
            question = encode(KeptContents(digests=tuple(to_check[start : start + KEPT_MAX])))
            await asyncio.gather(*(self._ask(peer, question) for peer in peers))

    async def _ask(self, peer: PeerId, question: bytes) -> None:
        try:
            answer = decode(await self._mesh.request(peer, KEPT_PROTOCOL, question), KeptContents)
        except Unavailable, Untrusted:
            return  # an older version lacks this protocol, so it may be sent a content that it has
        for digest in answer.digests:
            self._holders.setdefault(Digest(digest), set()).add(peer)

    async def _serve(self, request: AdmittedRequest[bytes]) -> bytes:
        digests = decode(request.body, KeptContents).digests
        return encode(KeptContents(digests=tuple([digest for digest in digests if await self._mesh.has(Digest(digest))])))

    def under_replicated(self, digests: Collection[Digest]) -> set[Digest]:
        """Returns the digests whose content has too few copies, or is not known to be on this node."""
        living, target_copies = self._peers_and_target()
        return {
            digest
            for digest in digests
            if digest not in self._here or len(self._holders.get(digest, set()) & living) < target_copies
        }

    def _peers_and_target(self) -> tuple[set[PeerId], int]:
        """Returns the other members that are not dead, and how many are to keep a content."""
        states = self._peer_states()
        return {peer for peer, state in states.items() if state in (PeerState.ALIVE, PeerState.SUSPECT)}, min(COPIES, len(states))

    async def complete(self, digests: Collection[Digest], homes: Collection[PeerId]) -> bool:
        """Pushes the contents that have too few copies to living members. Returns True if all have enough copies afterwards.

        Copies on dead members do not count. This node first fetches a content that it lacks itself.
        """
        living, target_copies = self._peers_and_target()
        is_complete = True
        for digest in digests:
            missing_copies = target_copies - len(self._holders.get(digest, set()) & living)
            if missing_copies <= 0 and digest in self._here:
                continue
            if await self._ensure_local(digest) and missing_copies > 0:
                candidates = [peer for peer in self._homes_first(living, homes) if peer not in self._holders.get(digest, ())]
                missing_copies -= (await self._spread([digest], candidates, missing_copies))[0]
            is_complete = is_complete and missing_copies <= 0
        return is_complete

    def forget(self, but: Collection[Digest]) -> None:
        """Forgets the holders of all contents except ``but``."""
        self._holders = {digest: holders for digest, holders in self._holders.items() if digest in but}
        self._here.intersection_update(but)

    def _peer_states(self) -> dict[PeerId, PeerState]:
        """Returns the states of the other members. It leaves out small members, which keep no copies for others."""
        others = (member for member in self._mesh.members() if member.peer != self._mesh.peer_id)
        return {member.peer: member.state for member in others if not member.is_small}

    def _homes_first(self, peers: Collection[PeerId], homes: Collection[PeerId]) -> list[PeerId]:
        return sorted(peers, key=lambda peer: (peer not in homes, self._random.bytes(8)))

    async def _ensure_local(self, digest: Digest) -> bool:
        if not await self._mesh.has(digest):
            try:
                await self._mesh.get(digest)
            except Unavailable, NotFound:
                return False
        self._here.add(digest)
        return True

    async def _spread(self, digests: Sequence[Digest], peers: Sequence[PeerId], wanted: int) -> tuple[int, list[Unavailable]]:
        """Pushes until ``wanted`` of ``peers`` have accepted all contents. Returns how many did, and why others failed."""
        waiting = list(peers)
        accepted = 0
        failures = []
        while waiting and accepted < wanted:
            batch = waiting[: wanted - accepted]
            waiting = waiting[wanted - accepted :]
            for failure in await asyncio.gather(*(self._push(digests, peer) for peer in batch)):
                accepted += failure is None
                failures += [failure] if failure else []
        return accepted, failures

    async def _push(self, digests: Sequence[Digest], peer: PeerId) -> Unavailable | None:
        try:
            await asyncio.gather(*(self._pushes.push(digest, peer) for digest in digests))
        except Unavailable as error:
            return error
        for digest in digests:
            self._holders.setdefault(digest, set()).add(peer)
        return None


def _is_worth_another_try(error: BaseException) -> bool:
    return isinstance(error, MeshUnavailable) and not isinstance(error, CopyRefused)
