"""The ports of this package on CLEAR tables, for tests of rounds in virtual time. Hides nothing.

Nothing in ``veil`` imports this module (a test asserts it). Tables, slots and decisions are those of the real circuit, the
errors are those of the real ports, and each fake can be made to fail on purpose. A fake vector differs each time, as a real
one does.
"""

import hashlib
import os
import re
import struct
from collections.abc import Callable, Collection, Mapping, Sequence

import numpy as np

from veil.base.types import Digest, Epoch, Figures
from veil.errors import CiphertextInvalid, FheUnavailable, PartialInvalid, VeilError
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption.quorum import Subset, answered, check_quorum, subsets, verdict
from veil.secrecy.fhe.encoding import SELECTED_MAX, SLOTS, Encoding, Table, default_encoding
from veil.secrecy.fhe.encryption.selection import selecting
from veil.secrecy.fhe.pads.batch import OwnBatch
from veil.secrecy.fhe.ports import Evaluation, Opened

TELEMETRY, DEMAND, RESULT, PARTIAL, ROWS = 1, 2, 3, 4, 5
PADS = 8
"""Of a fake batch: few, so that tests see batches end."""
PHASES = 32
_HEADER = struct.Struct(">4sBQ16s")
_SLOTS = struct.Struct(f">{SELECTED_MAX}H")
"""A demand's slots; SLOTS stands for none."""
_MAGIC = b"FAKE"
_ORIGIN_BYTES = 16
"""A partial of some rows begins with a digest of its result and its rows."""
_AFTER_KIND_BYTES = _HEADER.size - len(_MAGIC) - 1
_PARTIAL_NAME = re.compile(
    b"%b(?:%c.{%d}|%c.{%d})" % (_MAGIC, PARTIAL, _AFTER_KIND_BYTES, ROWS, _AFTER_KIND_BYTES + _ORIGIN_BYTES), re.DOTALL
)


class FakeEncryptor:
    """Implements Encryptor in clear. ``random`` makes it repeatable."""

    def __init__(self, epoch: Epoch, encoding: Encoding | None = None, *, random: Callable[[int], bytes] = os.urandom) -> None:
        self.epoch = epoch
        self._random = random
        self.encoding = encoding or default_encoding()

    def left_over(self, free: Figures, capacity: Figures) -> float:
        return self.encoding.left_over_score(free, capacity)

    def telemetry(self, free: Figures, score: float | None, *, optimistic: bool = False) -> bytes:
        return self._vector(TELEMETRY, self.encoding.table(free, score, optimistic=optimistic).tobytes())

    def demand(self, demand: Figures, secret: bytes = b"") -> bytes:
        slots = self.encoding.slots(demand)
        body = _SLOTS.pack(*slots, *[SLOTS] * (SELECTED_MAX - len(slots)))
        return self._vector(DEMAND, body, hashlib.sha256((secret or self._random(32)) + body).digest()[:16])

    def check_telemetry(self, vector: bytes) -> None:
        _open(vector, TELEMETRY, self.epoch, SLOTS)

    def check_demand(self, vector: bytes) -> None:
        _open(vector, DEMAND, self.epoch, _SLOTS.size)

    @property
    def repeats_demands(self) -> bool:
        return self.encoding.demands == "repeated"

    @property
    def uses_pads(self) -> bool:
        return self.encoding.telemetry == "pads"

    @property
    def pads_demands(self) -> bool:
        return self.encoding.demands == "pads"

    def ask(self, pad: Table, demand: Figures) -> bytes:
        return ((selecting(self.encoding.slots(demand)) - pad) % PHASES).tobytes()

    def remake_pad(self, seed: bytes) -> tuple[bytes, Table]:
        table = np.frombuffer(hashlib.shake_256(seed).digest(SLOTS), np.uint8) % np.uint8(PHASES)
        return self._vector(TELEMETRY, table.tobytes(), seed[:16]), table

    def make_pads(self, maker: bytes) -> OwnBatch:
        """Pads are vectors of their tables, in clear; who made them stands before them."""
        seeds = tuple(self._random(32) for _ in range(PADS))
        pads, tables = zip(*map(self.remake_pad, seeds), strict=True)
        digests = tuple(hashlib.sha256(pad).digest() for pad in pads)
        return OwnBatch(hashlib.sha256(maker).digest() + b"".join(pads), np.stack(tables), pads, seeds, digests)

    def check_pads(self, maker: bytes, content: bytes) -> tuple[bytes, ...]:
        size = _HEADER.size + SLOTS
        pads = tuple(content[at : at + size] for at in range(32, len(content), size))
        if content[:32] != hashlib.sha256(maker).digest() or len(pads) != PADS:
            raise CiphertextInvalid("another node's pads, or not as many as there should be", hint="send them as they were made")
        for pad in pads:
            self.check_telemetry(pad)
        return pads

    def difference(self, pad: Table, free: Figures, score: float | None, *, optimistic: bool = False) -> bytes:
        return ((self.encoding.table(free, score, optimistic=optimistic) - pad) % PHASES).tobytes()

    def add(self, pad: bytes, difference: bytes) -> bytes:
        if len(difference) != SLOTS:
            raise CiphertextInvalid("a difference of the wrong length", hint="send it as it was made")
        table = np.frombuffer(pad, np.uint8, offset=_HEADER.size) + np.frombuffer(difference, np.uint8)
        return pad[: _HEADER.size] + bytes(table % PHASES)

    def _vector(self, kind: int, body: bytes, drawn: bytes | None = None) -> bytes:
        return _HEADER.pack(_MAGIC, kind, self.epoch, drawn or self._random(16)) + body


class FakeEvaluator:
    """Implements Evaluator in clear.

    ``circuits`` by name; a number stands for the circuit of the profile ``default`` that chooses among so many. Errors put into
    ``faults`` are raised by the next calls, one each; with ``other_class`` the result differs bit by bit but means the same, as
    that of a faulty machine does.
    """

    def __init__(
        self,
        epoch: Epoch,
        circuits: Mapping[str, CircuitSpec | int],
        *,
        wall_s: float = 0.0,
        other_class: bool = False,
    ) -> None:
        self.epoch = epoch
        self.circuits = dict(circuits)
        self.wall_s = wall_s
        self.other_class = other_class
        self.faults: list[VeilError] = []
        self.started = False
        self.evaluations = 0
        self.wakes = 0

    async def start(self) -> None:
        self._fail()
        self.started = True

    async def close(self) -> None:
        self.started = False

    def wake(self) -> None:
        self.wakes += 1

    async def evaluate_for_audit(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None]) -> Evaluation:
        return await self.evaluate(circuit, demand, telemetry)

    async def evaluate(self, circuit: str, demand: bytes, telemetry: Sequence[bytes | None]) -> Evaluation:
        self._fail()
        if not self.started:
            raise FheUnavailable("the evaluator is not started", hint="call start() first")
        found = self.circuits.get(circuit)
        spec = CircuitSpec("default", "choose", found) if isinstance(found, int) else found
        if spec is None:
            raise CiphertextInvalid(f"no circuit {circuit!r} in epoch {self.epoch}", hint="use one of the key epoch's circuits")
        if len(telemetry) > spec.candidates:
            raise CiphertextInvalid(
                f"{len(telemetry)} candidates for {spec.candidates} places", hint="use a larger circuit or fewer candidates"
            )
        slots = _slots(demand, self.epoch)
        tables = [None if vector is None else list(_open(vector, TELEMETRY, self.epoch, SLOTS)) for vector in telemetry]
        drawn = hashlib.sha256(b"".join(filter(None, telemetry))).digest()[0]
        bits = clear.reference(spec, tables, [slot for slot in slots if slot < SLOTS], drawn)
        seed = hashlib.sha256(repr((circuit, demand, list(telemetry), self.other_class)).encode()).digest()[:16]
        result = _HEADER.pack(_MAGIC, RESULT, self.epoch, seed) + bytes(bits)
        self.evaluations += 1
        return Evaluation(result=result, digest=Digest(hashlib.sha256(result).digest()), wall_s=self.wall_s)

    def _fail(self) -> None:
        if self.faults:
            raise self.faults.pop(0)


class FakeDecryptor:
    """Implements Decryptor in clear: each subset's lowest member gives its bits, the others zeros.

    ``lie_at`` flips the bit of that row, in each subset or in those of ``lie_in`` only.
    """

    def __init__(
        self,
        epoch: Epoch,
        member: int,
        *,
        threshold: int,
        lie_at: int | None = None,
        lie_in: Collection[Subset] | None = None,
    ) -> None:
        self.epoch = epoch
        self.member = member
        self.threshold = threshold
        self.lie_at = lie_at
        self.lie_in = lie_in
        self.released: list[bytes] = []

    def partial(self, result: bytes, quorum: Sequence[int]) -> bytes:
        ordered, parts = self._release(result, quorum)
        return _HEADER.pack(_MAGIC, PARTIAL, self.epoch, _context(self.member, ordered, result)) + b"".join(parts)

    def partials(self, result: bytes, quorum: Sequence[int], groups: Sequence[Sequence[int]]) -> list[bytes]:
        count = len(_open(result, RESULT, self.epoch))
        if not all(group and all(-1 <= row < count for row in group) for group in groups):
            raise CiphertextInvalid("the result has no such rows", hint="name rows of the result")
        ordered, parts = self._release(result, quorum)
        header = _HEADER.pack(_MAGIC, ROWS, self.epoch, _context(self.member, ordered, b""))
        return [
            header + _origin(result, rows) + bytes(part[row] for part in parts for row in rows)
            for rows in ([row % count for row in group] for group in groups)
        ]

    def _release(self, result: bytes, quorum: Sequence[int]) -> tuple[Subset, list[bytes]]:
        """Returns the quorum in order, and this member's part of all rows for each of its subsets."""
        bits = _open(result, RESULT, self.epoch)
        ordered = check_quorum(quorum, self.threshold)
        if self.member not in ordered:
            raise CiphertextInvalid(f"member {self.member} is not in the quorum", hint="name the quorum that decrypts")
        self.released.append(result)
        return ordered, [self._part(bits, subset) for subset in subsets(ordered, self.threshold, self.member)]

    def _part(self, bits: bytes, subset: Subset) -> bytes:
        part = bytearray(bits if self.member == subset[0] else bytes(len(bits)))
        if self.lie_at is not None and (self.lie_in is None or subset in self.lie_in):
            part[self.lie_at] ^= 1
        return bytes(part)


class FakeCombiner:
    """Implements Combiner in clear: a subset opens to the sum modulo 2 of its partials' bits."""

    def __init__(self, epoch: Epoch, *, threshold: int) -> None:
        self.epoch = epoch
        self.threshold = threshold

    def open(self, result: bytes, quorum: Sequence[int], partials: Mapping[int, bytes]) -> Opened:
        ordered = check_quorum(quorum, self.threshold)
        count = len(_open(result, RESULT, self.epoch))
        given = answered(ordered, partials, self.threshold)
        bodies = {member: self._body(partials[member], PARTIAL, member, ordered, result, count) for member in given}
        return verdict(self._openings(ordered, bodies, count), given, self.threshold)

    def open_rows(self, quorum: Sequence[int], partials: Mapping[int, bytes], count: int) -> Opened:
        """Partials of different rows or results add up to no bits, as real ones do."""
        ordered = check_quorum(quorum, self.threshold)
        given = answered(ordered, partials, self.threshold)
        bodies = {member: self._body(partials[member], ROWS, member, ordered, b"", count) for member in given}
        openings = self._openings(ordered, {member: body[_ORIGIN_BYTES:] for member, body in bodies.items()}, count)
        mixed = {subset for subset in openings if len({bodies[member][:_ORIGIN_BYTES] for member in subset}) > 1}
        return verdict({subset: None if subset in mixed else bits for subset, bits in openings.items()}, given, self.threshold)

    def _openings(self, quorum: Subset, bodies: Mapping[int, bytes], count: int) -> dict[Subset, list[int]]:
        openings = {subset: [0] * count for subset in subsets(tuple(bodies), self.threshold)}
        for member, body in bodies.items():
            for place, subset in enumerate(subsets(quorum, self.threshold, member)):
                if subset in openings:
                    part = body[place * count : (place + 1) * count]
                    openings[subset] = [a ^ b for a, b in zip(openings[subset], part, strict=True)]
        return openings

    def _body(self, data: bytes, kind: int, member: int, quorum: Subset, result: bytes, count: int) -> bytes:
        size = count * len(subsets(quorum, self.threshold, member)) + (_ORIGIN_BYTES if kind == ROWS else 0)
        try:
            return _open(data, kind, self.epoch, size, _context(member, quorum, result))
        except CiphertextInvalid as error:
            raise PartialInvalid(error.message, member=member, hint=error.hint) from error


def bits_of(result: bytes) -> list[int]:
    """Returns what a fake result says."""
    return list(result[_HEADER.size :])


def partials_in(data: bytes) -> list[bytes]:
    """Returns a name for each fake partial that stands in ``data``. It differs by member, quorum, result and rows."""
    return _PARTIAL_NAME.findall(data)


def _origin(result: bytes, rows: Sequence[int]) -> bytes:
    return hashlib.sha256(repr((result, list(rows))).encode()).digest()[:_ORIGIN_BYTES]


def _slots(demand: bytes, epoch: Epoch) -> Sequence[int]:
    """Those that a demand selects, in either form."""
    if demand[: len(_MAGIC) + 1] == _MAGIC + bytes([DEMAND]):
        return _SLOTS.unpack(_open(demand, DEMAND, epoch, _SLOTS.size))
    table = np.frombuffer(_open(demand, TELEMETRY, epoch, SLOTS), np.uint8)
    return [int(-place % SLOTS) for place in np.flatnonzero(table)]


def _context(member: int, members: Sequence[int], result: bytes) -> bytes:
    return hashlib.sha256(repr((member, sorted(members), result)).encode()).digest()[:16]


def _open(data: bytes, kind: int, epoch: int, count: int | None = None, context: bytes | None = None) -> bytes:
    body = data[_HEADER.size :]
    if len(data) < _HEADER.size or (count is not None and len(body) != count):
        raise CiphertextInvalid("a fake ciphertext of the wrong length", hint="send it as it was made")
    magic, found_kind, found_epoch, found_context = _HEADER.unpack_from(data)
    if (magic, found_kind, found_epoch) != (_MAGIC, kind, epoch) or context not in (None, found_context):
        raise CiphertextInvalid("a fake ciphertext of another kind, epoch or context", hint="send it as it was made")
    return body
