"""A node makes its own pads in the background, has the committee hold them before they are needed, and uses each once.

A pad's plaintext, its *table* of random values, is in this process's memory and nowhere else. Telemetry is sent as a difference
from that table. Two differences under one pad would reveal how the two vectors that they hide differ, so a journal that is lost,
or rolled back, must not bring a pad back: a node that restarts makes new ones. So does one whose clock has jumped, because it may
have resumed from a snapshot of its memory.
"""

import logging
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from veil.base.types import NOTHING, Digest, Figures, PeerId
from veil.errors import SignatureInvalid
from veil.model.wire.codec import encode, sha256
from veil.model.wire.merkle import proof_of, root_of
from veil.model.wire.placement.pads import Difference, PadsQuestion, PadsVoucher
from veil.model.wire.signed import verify_signature
from veil.secrecy.fhe.encoding import SLOTS, Table
from veil.secrecy.fhe.pads.batch import OwnBatch
from veil.secrecy.objects.padded import ProvenPad
from veil.secrecy.placement.effects import AskPads, DropContent, Effects, MakePads
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.policies import NEVER

log = logging.getLogger(__name__)

ASKED_AGAIN_S = 1.0
"""How long to wait before a member that lacks a batch is asked again: 80 bytes, and a check takes a quarter of a second."""

ASKED_AGAIN_SHARE = 0.1
ASKED_AGAIN_MAX_S = 20.0
"""The pause grows to this share of the batch's age, up to the maximum: with a new epoch, all nodes wait for the same members."""

PATIENCE_S = 10.0
"""How long to wait until all committee members hold a new batch.

SWIM does not declare a member dead that it never heard, so without this limit one absent member would block the node.
"""

UPLOAD_S = 300.0
"""A small member asks one member first, so that its batch crosses its line once. After each such time it asks one more."""

FAILED_S = 30.0
"""How long to wait after a batch could not be made."""

PAUSE_S = 30.0
"""A node gives up its pads if its clock moves further than this between two looks at them."""


def maker(cluster: bytes, peer: PeerId) -> bytes:
    """Returns the name of the maker that a proof of pads is about: a node in one cluster."""
    return b"veil/pads-maker/1" + cluster + peer


class RoundTelemetry(NamedTuple):
    """Holds what a node says in one round about what it has free."""

    digest: Digest
    """The digest of the vector that members evaluate: the node commits to it before anything is sent."""
    sent: bytes
    """What the committee gets."""


class OwnPad(NamedTuple):
    batch: Digest
    place: int
    table: Table
    pad: bytes
    """The pad's ciphertext, as members have it."""


@dataclass(slots=True)
class _Batch:
    epoch: int
    digest: Digest
    made: OwnBatch
    made_s: float
    used: int = 0
    holders: dict[PeerId, bytes] = field(default_factory=dict)
    """The members that hold the batch, each with its *voucher*: its signature, or no bytes where demands use no pads."""
    asked_s: float = float("-inf")

    @property
    def left(self) -> int:
        return len(self.made.pads) - self.used


class OwnPads:
    """Makes and gives out this node's pads, in the epochs that it works with."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._batches: list[_Batch] = []
        """The batches, oldest first."""
        self._making = False
        self._is_making_outdated = False
        self._looked_s = local.wall_s()
        self._again_s = float("-inf")
        self._seen: set[PeerId] = set()
        """The members that were seen alive since this node started."""

    @property
    def problem(self) -> str:
        """Returns what keeps this node from answering in rounds of this epoch; empty also if absent members are the cause.

        With fewer members than its threshold the committee chooses no node at all. A node that is back first must not wait.
        """
        parts = self.local.epoch
        if parts is None or not parts.encryptor.uses_pads:
            return ""
        own = [batch for batch in self._batches if batch.epoch == parts.key_epoch.epoch]
        seen = self.local.committee() if self.local.is_small(self.local.peer) else self._seen  # it asks only one at first
        present = {peer for peer in seen if peer in parts.key_epoch.committee and not self.local.seems_gone(peer)}
        is_able = len(present) >= parts.key_epoch.threshold
        if any(self._is_held(batch, parts) or not (is_able or self._is_waited_for(batch, parts)) for batch in own):
            return ""
        if own and self.local.is_small(self.local.peer):
            return "this node is sending its pads to the committee: 11 MB, which can take minutes"
        return "too few members of the committee hold this node's pads" if own else "this node's first pads are being made"

    def make_telemetry(
        self, parts: EpochParts, free: Figures, score: float | None, *, optimistic: bool = False
    ) -> RoundTelemetry | None:
        """Returns telemetry as :meth:`Encryptor.telemetry` does; None while an epoch with pads has none for this node.

        Raises FheUnavailable.
        """
        if not parts.encryptor.uses_pads:
            vector = parts.encryptor.telemetry(free, score, optimistic=optimistic)
            return RoundTelemetry(sha256(vector), vector)
        pad = self.take(parts.key_epoch.epoch)
        if pad is None:
            return None
        difference = parts.encryptor.difference(pad.table, free, score, optimistic=optimistic)
        sent = encode(Difference(batch=pad.batch, place=pad.place.to_bytes(2, "big"), difference=difference))
        return RoundTelemetry(sha256(parts.encryptor.add(pad.pad, difference)), sent)

    def cover(self, parts: EpochParts) -> bytes:
        """Returns bytes that look like telemetry on the wire and say nothing. It uses up no pad."""
        if not parts.encryptor.uses_pads:
            return parts.encryptor.telemetry(NOTHING, NEVER)
        noise = np.frombuffer(self.local.random.bytes(SLOTS), np.uint8)
        return encode(
            Difference(
                batch=self.local.random.bytes(32), place=bytes(2), difference=parts.encryptor.difference(noise, NOTHING, NEVER)
            )
        )

    def take(self, epoch: int) -> OwnPad | None:
        """Returns a pad that was never given out, and that enough members hold; None while there is none."""
        if (unused := self._take_next(self.local.parts_of(epoch))) is None:
            return None
        batch, place = unused
        return OwnPad(batch.digest, place, batch.made.tables[place], batch.made.pads[place])

    def take_proven(self, epoch: int) -> ProvenPad | None:
        """Returns an unused pad for a demand, also of the next epoch, with proof for members that have lost the batch by then."""
        parts = self.local.parts_including_next(epoch)
        if parts is None or (unused := self._take_next(parts)) is None:
            return None
        batch, place = unused
        made = batch.made
        signed = [(member, batch.holders.get(PeerId(peer))) for member, peer in enumerate(parts.key_epoch.committee, 1)]
        return ProvenPad(
            pad=made.pads[place],
            table=made.tables[place],
            seed=made.seeds[place],
            path=proof_of([Digest(digest) for digest in made.digests], place),
            vouchers=tuple((member, voucher) for member, voucher in signed if voucher)[: parts.key_epoch.threshold],
        )

    def _take_next(self, parts: EpochParts | None) -> tuple[_Batch, int] | None:
        self._give_up_after_pause()
        for batch in self._batches:
            if parts is not None and batch.epoch == parts.key_epoch.epoch and batch.left and self._is_held(batch, parts):
                batch.used += 1
                return batch, batch.used - 1
        return None

    def _give_up_after_pause(self) -> None:
        now_s = self.local.wall_s()
        if abs(now_s - self._looked_s) > PAUSE_S:
            self._is_making_outdated = self._making
            for batch in self._batches:
                batch.used = len(batch.made.pads)
        self._looked_s = now_s

    def tick(self) -> Effects:
        """Makes the next batch when half of the last is used; asks members until they hold it."""
        self._give_up_after_pause()
        epochs = (self.local.epoch, self.local.next_epoch())
        return self._forget() + [effect for parts in epochs if parts is not None for effect in self._prepare(parts)]

    def _prepare(self, parts: EpochParts) -> Effects:
        if not parts.encryptor.uses_pads:
            return []
        effects: Effects = []
        own = [batch for batch in self._batches if batch.epoch == parts.key_epoch.epoch]
        if (
            not self._making
            and self.local.now() >= self._again_s
            and all(2 * batch.left <= len(batch.made.pads) for batch in own)
        ):
            self._making = True
            effects.append(MakePads(parts.key_epoch.epoch))
        return effects + [effect for batch in own for effect in self._ask(batch, parts)]

    def on_made(self, epoch: int, digest: Digest, made: OwnBatch | None) -> Effects:
        """Takes a new batch; ``made`` is None when it could not be made."""
        self._give_up_after_pause()
        is_outdated = self._is_making_outdated
        self._making = False
        self._is_making_outdated = False
        if made is None:
            self._again_s = self.local.now() + FAILED_S
            return []
        self._batches.append(_Batch(epoch, digest, made, self.local.now(), used=len(made.pads) if is_outdated else 0))
        return self.tick()

    def on_seen(self, peer: PeerId) -> None:
        """Notes that a committee member runs, whether or not it holds a batch."""
        self._seen.add(peer)

    def on_held(self, peer: PeerId, digest: Digest, voucher: bytes = b"") -> None:
        """Notes that a committee member holds a batch, and has found its proof sound. Where demands are pads it signs that."""
        for batch in self._batches:
            if batch.digest == digest and self._is_vouched(batch, peer, voucher):
                batch.holders[peer] = voucher

    def _is_vouched(self, batch: _Batch, peer: PeerId, voucher: bytes) -> bool:
        parts = self.local.parts_including_next(batch.epoch)
        if parts is None or not parts.encryptor.pads_demands:
            return True
        root = root_of([Digest(digest) for digest in batch.made.digests])
        try:
            verify_signature(voucher, self.local.cluster, PadsVoucher(maker=self.local.peer, root=root), by=peer)
        except SignatureInvalid:
            log.warning("%s holds pads, but its voucher for them has an invalid signature", peer.hex()[:16])
            return False
        return True

    def _is_held(self, batch: _Batch, parts: EpochParts) -> bool:
        """True once threshold + 1 committee members hold it, or exactly the threshold if the rest do not answer in time."""
        threshold = parts.key_epoch.threshold
        holders = len(batch.holders.keys() & set(parts.key_epoch.committee))
        return holders > threshold or (holders == threshold and not self._is_waited_for(batch, parts))

    def _is_waited_for(self, batch: _Batch, parts: EpochParts) -> bool:
        """True if a living member lacks the batch, and still has time to fetch it."""
        return bool(self._members_without(batch, parts)) and self.local.now() < batch.made_s + PATIENCE_S

    def _members_without(self, batch: _Batch, parts: EpochParts) -> list[PeerId]:
        """Returns the living members that do not hold the batch."""
        committee = {PeerId(peer) for peer in parts.key_epoch.committee}
        return [peer for peer in sorted(committee - batch.holders.keys()) if not self.local.seems_gone(peer)]

    def _ask(self, batch: _Batch, parts: EpochParts) -> Effects:
        lacking = self._members_without(batch, parts)
        if self.local.is_small(self.local.peer) and not batch.holders:
            in_turn = sorted(lacking, key=lambda peer: sha256(batch.digest + peer))
            lacking = in_turn[: 1 + int((self.local.now() - batch.made_s) / UPLOAD_S)]
        pause_s = min(max(ASKED_AGAIN_S, ASKED_AGAIN_SHARE * (batch.asked_s - batch.made_s)), ASKED_AGAIN_MAX_S)
        if not lacking or self.local.now() < batch.asked_s + pause_s:
            return []
        batch.asked_s = self.local.now()
        return [AskPads(peer, PadsQuestion(epoch=batch.epoch, batch=batch.digest)) for peer in lacking]

    def _forget(self) -> Effects:
        """Drops batches that are used up, and those of epochs that are over."""
        over = [batch for batch in self._batches if not batch.left or self.local.parts_including_next(batch.epoch) is None]
        self._batches = [batch for batch in self._batches if batch not in over]
        return [DropContent(batch.digest) for batch in over]
