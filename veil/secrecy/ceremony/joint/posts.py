"""Names a dealer's posts in one attempt, writes them, and reads those of the others.

Nothing is pushed. A dealer's posts lie with its node, and the others fetch them over the mesh, also while no command runs.

- The greeting (at most 64 KiB) holds the hello, and stays until the next attempt.
- The notice (176 KiB) holds all headers that the dealer has of its last two steps, whom it waits for, how many runs it has
  checked, and whether it has left. It stays until the node clears old posts.
- A payload has its exact size, and holds a message for one dealer, or the part. It stays until all dealers are past its run.
- An accusation (1 MiB) holds a charge, and signed headers as exhibits. It stays like a notice.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from veil.base.types import PeerId
from veil.errors import WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.joint_ceremony import CeremonyStep, DealerAccusation, DealerNotice
from veil.model.wire.signed import Signed, open_signed, sign
from veil.secrecy.ceremony.joint.attempt import CeremonyAttempt
from veil.secrecy.ceremony.joint.limits import ACCUSATION_MAX_BYTES, NOTICE_MAX_BYTES
from veil.secrecy.ceremony.joint.ports import DealerSite, Post
from veil.secrecy.ceremony.joint.transcript import DealerTranscript

_PAYLOAD = "payload."
"""Payloads are large, and are dropped. Notices and accusations are small, and stay for a dealer that comes late."""


@dataclass(frozen=True, slots=True)
class AttemptPosts:
    """Writes and reads the posts of one attempt.

    Reading raises Unavailable, LimitExceeded for too large a post, and Untrusted for one that is not what it claims.
    """

    site: DealerSite
    attempt: CeremonyAttempt

    async def put_notice(
        self,
        transcript: DealerTranscript,
        *,
        waits_for: Sequence[int] = (),
        checked: int = 0,
        state: Literal["working", "accusing", "left"] = "working",
    ) -> None:
        notice = DealerNotice(
            ceremony=self.attempt.name, headers=transcript.echo(), waits_for=tuple(waits_for), checked=checked, state=state
        )
        await self._put(f"notice.{self._name}", sign(self.site.identity, self.site.cluster, notice))

    async def notice(self, dealer: int) -> DealerNotice | None:
        peer = self.attempt.peers[dealer]
        data = await self.site.post.get(peer, f"notice.{self._name}", max_bytes=NOTICE_MAX_BYTES)
        if data is None:
            return None
        notice = open_signed(decode(data, Signed), self.site.cluster, DealerNotice, by=peer)
        if notice.ceremony != self.attempt.name:
            raise WireInvalid("a notice of another ceremony")
        return notice

    async def put_accusation(self, accusation: Signed) -> None:
        await self._put(f"accusation.{self._name}", accusation)

    async def accusation(self, dealer: int) -> tuple[int, DealerAccusation, Signed]:
        """Returns the accuser, the accusation and its signed form. ``dealer`` may be passing on another's."""
        data = await self.site.post.get(self.attempt.peers[dealer], f"accusation.{self._name}", max_bytes=ACCUSATION_MAX_BYTES)
        signed = decode(data or b"", Signed)
        accusation = open_signed(signed, self.site.cluster, DealerAccusation)
        if signed.signer not in self.attempt.peers or accusation.ceremony != self.attempt.name:
            raise WireInvalid("an accusation of another ceremony")
        return self.attempt.peers.index(PeerId(signed.signer)), accusation, signed

    async def put_payload(self, step: CeremonyStep, receiver: int | None, payload: bytes) -> None:
        """Posts a payload for one receiver, or for all dealers if that is None."""
        readers = self.attempt.peers if receiver is None else [self.attempt.peers[receiver]]
        await self.site.post.put(self._payload(step, receiver), payload, readers=readers)

    async def payload(self, dealer: int, step: CeremonyStep, receiver: int | None, size_bytes: int) -> bytes | None:
        return await self.site.post.get(self.attempt.peers[dealer], self._payload(step, receiver), max_bytes=size_bytes)

    async def drop_run(self, run: int) -> None:
        """Drops the payloads of a run as it was played before the pick."""
        await _drop(self.site.post, f"{_PAYLOAD}{self._name}.play-{run}-")

    @property
    def _name(self) -> str:
        return self.attempt.name.hex()[:32]

    def _payload(self, step: CeremonyStep, receiver: int | None) -> str:
        return f"{_PAYLOAD}{self._name}.{step.kind}-{step.run}-{step.turn}.{'all' if receiver is None else receiver}"

    async def _put(self, name: str, signed: Signed) -> None:
        await self.site.post.put(name, encode(signed), readers=self.attempt.peers)


async def drop_payloads(post: Post) -> None:
    """Drops the payloads of all attempts."""
    await _drop(post, _PAYLOAD)


async def _drop(post: Post, prefix: str) -> None:
    for name in list(await post.names()):
        if name.startswith(prefix):
            await post.drop(name)
