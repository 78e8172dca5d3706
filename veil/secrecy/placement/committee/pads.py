"""A committee member fetches, checks and holds other nodes' pads, before a round needs them, or as soon as one does.

Telemetry arrives as a difference from a pad, and counts only if its signer has proved that pad. So whatever a candidate sends in
a round, the member evaluates a ciphertext whose maker knows what it holds.
"""

import logging
from collections import OrderedDict, deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from veil.base.types import Digest, PeerId, RoundId
from veil.errors import StorageUnavailable
from veil.model.wire.codec import decode, sha256
from veil.model.wire.merkle import root_of
from veil.model.wire.placement.pads import Difference, PadsAnswer, PadsQuestion, PadsVouched, PadsVoucher
from veil.secrecy.fhe.pads.batch import BATCH_BYTES
from veil.secrecy.fhe.pads.difference import lasting_part
from veil.secrecy.placement.effects import CheckPads, DropContent, Effects, FetchContent
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import EpochParts

log = logging.getLogger(__name__)

CHECKED_MAX = 60
CHECKED_WITHIN_S = 3600.0
"""One node has at most CHECKED_MAX batches checked in that time: 15 s of a core. A node that restarts each minute is served."""

WANTED_MAX = 2
"""How many batches of one node may be on their way at one time."""

WANTED_S = 60.0
"""How long a member tries to fetch a batch, unless its maker asks again."""

AT_ONCE = 4
"""So many batches are fetched or wait for their check; the others wait in the order in which their makers asked.

With a new epoch all nodes ask at once, and a batch is in memory until it is checked. A batch that a round needs does not wait.
"""

TURN_S = 10.0
"""A fetch that takes longer goes on, but no longer counts against AT_ONCE: a slow maker must not hold the others up."""


class PadStore(Protocol):
    """Keeps the batches that were checked, by the node that made them."""

    def has(self, maker: PeerId, batch: Digest) -> bool: ...

    def put(self, epoch: int, maker: PeerId, batch: Digest, pads: Sequence[bytes]) -> list[Digest]:
        """Keeps a batch, and returns the older batches that it displaces. Raises StorageUnavailable."""
        ...

    def get(self, maker: PeerId, batch: Digest, place: int) -> bytes | None: ...

    def digests(self, maker: PeerId, batch: Digest) -> list[Digest]:
        """Returns the digests of all pads of the batch, in their order."""
        ...


class CandidateVector(NamedTuple):
    """Holds one candidate's telemetry vector."""

    vector: bytes
    pad: Digest | None = None
    """The name of the pad under which it came, by batch and place. Journals that version 0.4.0 wrote hold such names."""
    pad_digest: Digest | None = None
    """The name of that pad by its ciphertext, which is the same in every batch that proves it."""

    def pad_name(self, used_by: Callable[[Digest], tuple[PeerId, RoundId] | None]) -> Digest | None:
        """Returns the name that no second round may use: by ciphertext, unless the journal knows the pad by batch and place."""
        return self.pad if self.pad is not None and used_by(self.pad) is not None else self.pad_digest


class MissingPad(NamedTuple):
    """Says that telemetry came as a difference from a pad that is not held here yet, and names that pad's batch."""

    batch: Digest


@dataclass(slots=True)
class _BatchFetch:
    epoch: int
    until_s: float
    is_here: bool = False
    """True while the batch is being checked."""
    is_new: bool = False
    """True if the content came only for this check. A node can name any digest, so no other content may be dropped."""
    turn_ends_s: float | None = None
    """When the fetch stops counting against AT_ONCE; None while the batch waits for its turn."""


class HeldPads:
    """Fetches and checks other nodes' pads; ``store`` keeps what was checked, over restarts."""

    def __init__(self, local: Local, store: PadStore) -> None:
        self.local = local
        self._store = store
        self._fetches: OrderedDict[tuple[PeerId, Digest], _BatchFetch] = OrderedDict()
        """Batches on their way, by the node that claims to have made them: the proof is checked for that node."""
        self._checked_s: dict[PeerId, deque[float]] = {}

    def on_question(self, sender: PeerId, question: PadsQuestion) -> tuple[PadsAnswer | PadsVouched, Effects]:
        """Tells a node whether its batch is held, with a voucher where demands need one; fetches a batch that is not held.

        A *voucher* is this member's signature under the maker and the Merkle root of the batch's pads.
        """
        batch = Digest(question.batch)
        parts = self.local.parts_including_next(question.epoch)
        vouches = parts is not None and parts.encryptor.pads_demands
        is_held = self._store.has(sender, batch)
        effects = [] if is_held else self.look_for(sender, question.epoch, batch, in_turn=True)
        if not vouches:
            return PadsAnswer(held=is_held), effects
        voucher = self._voucher(sender, batch) if is_held else b""
        return PadsVouched(held=bool(voucher), voucher=voucher), effects

    def _voucher(self, maker: PeerId, batch: Digest) -> bytes:
        digests = self._store.digests(maker, batch)
        return self.local.sign(PadsVoucher(maker=maker, root=root_of(digests))).signature if digests else b""

    def keep(self, epoch: int, batch: Digest, pads: Sequence[bytes]) -> Effects:
        """Keeps this node's own batch without a proof, and drops what it made before a restart. Raises StorageUnavailable."""
        return [DropContent(digest) for digest in self._store.put(epoch, self.local.peer, batch, pads)]

    def look_for(self, maker: PeerId, epoch: int, batch: Digest, *, in_turn: bool = False) -> Effects:
        """Fetches a batch that is not held here.

        With ``in_turn`` the fetch waits until fewer than AT_ONCE others count as running.
        """
        parts = self.local.parts_including_next(epoch)
        now = self.local.now()
        if parts is None or not parts.encryptor.uses_pads or self.local.peer not in parts.key_epoch.committee:
            return []
        fetch = self._fetches.get((maker, batch))
        if fetch is None:
            if sum(peer == maker for peer, _ in self._fetches) >= WANTED_MAX or not self._may_check(maker):
                return []
            fetch = _BatchFetch(epoch, now)
            self._fetches[maker, batch] = fetch
            self._give_turns()
        fetch.until_s = now + WANTED_S
        if fetch.turn_ends_s is None and not in_turn:
            fetch.turn_ends_s = now + TURN_S
        return [] if fetch.is_here or fetch.turn_ends_s is None else [self._fetch_of(batch)]

    def tick(self) -> Effects:
        """Asks for the batches whose turn it is, and again for those that have not come."""
        now = self.local.now()
        for key in [key for key, fetch in self._fetches.items() if now > fetch.until_s and not fetch.is_here]:
            del self._fetches[key]
        self._give_turns()
        begun = (batch for (_, batch), fetch in self._fetches.items() if not fetch.is_here and fetch.turn_ends_s is not None)
        return [self._fetch_of(batch) for batch in begun]

    def _give_turns(self) -> None:
        now = self.local.now()
        busy = sum(
            fetch.is_here or (fetch.turn_ends_s is not None and now < fetch.turn_ends_s) for fetch in self._fetches.values()
        )
        waiting = [fetch for fetch in self._fetches.values() if fetch.turn_ends_s is None and not fetch.is_here]
        for fetch in waiting[: max(0, AT_ONCE - busy)]:
            fetch.turn_ends_s = now + TURN_S

    def _fetch_of(self, batch: Digest) -> FetchContent:
        """Returns the fetch of a batch from the nodes that claim to have made it, or from members if those are gone.

        A small member sends its batch only once, and the other members fetch it from the first.
        """
        makers = [maker for maker, digest in self._fetches if digest == batch and not self.local.seems_gone(maker)]
        members = sorted(self.local.committee())
        others = (member for member in members if member != self.local.peer and not self.local.seems_gone(member))
        nearer = tuple(others) if any(map(self.local.is_small, makers)) else ()
        return FetchContent(batch, tuple(makers or members), size_bytes=BATCH_BYTES, nearer=nearer)

    def on_content(self, batch: Digest, content: bytes | None, *, is_new: bool = False) -> Effects:
        effects: Effects = []
        for (maker, digest), fetch in self._fetches.items():
            if digest == batch and content is None:
                fetch.turn_ends_s = self.local.now()
            if digest == batch and content is not None and not fetch.is_here:
                fetch.is_here = True
                fetch.is_new = is_new
                self._checked_s.setdefault(maker, deque(maxlen=CHECKED_MAX)).append(self.local.now())
                effects.append(CheckPads(fetch.epoch, maker, batch, content))
        return effects

    def on_checked(self, maker: PeerId, batch: Digest, pads: tuple[bytes, ...] | None) -> Effects:
        """Stores a batch that was checked; ``pads`` is None when the proof does not hold."""
        fetch = self._fetches.pop((maker, batch), None)
        if fetch is None:
            return []
        if pads is None:
            log.warning("a batch of pads from %s has an invalid proof", maker.hex()[:16])
            return [DropContent(batch)] if fetch.is_new else []
        try:
            replaced = self._store.put(fetch.epoch, maker, batch, pads)
        except StorageUnavailable as error:
            log.error("pads cannot be stored: %s", error.message)
            return []
        return [DropContent(digest) for digest in replaced]

    def read(self, parts: EpochParts, signer: PeerId, payload: bytes) -> CandidateVector | MissingPad:
        """Reads what ``signer`` sent in a round of that epoch. Raises CiphertextInvalid, WireInvalid."""
        if not parts.encryptor.uses_pads:
            parts.encryptor.check_telemetry(payload)
            return CandidateVector(payload)
        difference = decode(payload, Difference)
        pad = self._store.get(signer, Digest(difference.batch), int.from_bytes(difference.place, "big"))
        if pad is None:
            return MissingPad(Digest(difference.batch))
        vector = parts.encryptor.add(pad, difference.difference)
        return CandidateVector(vector, name_of(difference), sha256(b"veil/pad/2" + lasting_part(pad)))

    def _may_check(self, maker: PeerId) -> bool:
        checked_s = self._checked_s.get(maker)
        return checked_s is None or len(checked_s) < CHECKED_MAX or self.local.now() - checked_s[0] > CHECKED_WITHIN_S


def name_of(difference: Difference) -> Digest:
    """Returns the name of a pad by its batch and place."""
    return sha256(b"veil/pad/1" + difference.batch + difference.place)
