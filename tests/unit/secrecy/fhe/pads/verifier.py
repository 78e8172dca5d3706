"""A second verifier of batches of pads, written from docs/internals/pads.md: integers of any length, nothing of veil's, no numpy.

A ring element is one long number with a coefficient in every so many digits, so that one product or sum computes with all of
them. Products are decimal: that module multiplies long numbers by number-theoretic transforms, Python's integers do not.
"""

import hashlib
import struct
from collections.abc import Sequence
from dataclasses import dataclass
from decimal import Context, Decimal

N = 2048
Q = 2**64
DIGITS = 42
"""Of a coefficient in a product: N * 2^64 * 2^64 is below 10^42."""
LONG = Context(prec=2 * N * DIGITS, Emax=2 * N * DIGITS)
BYTES = 10
"""Of a coefficient in a sum of up to 2^16 elements."""

Numbers = Sequence[int]


@dataclass(frozen=True)
class Answer:
    """One row: r, e1, e2, m."""

    r: Numbers
    mask_error: Numbers
    body_error: Numbers
    table: Numbers


def public_key(data: bytes) -> tuple[Decimal, Decimal]:
    """a and b."""
    header = struct.Struct(">4sBxHQId32s")
    seed = header.unpack_from(data)[-1]  # after b there may be the key's square
    a = hashlib.shake_256(b"veil/public-key-mask/1" + seed).digest(8 * N)
    return factor(struct.unpack(f"<{N}Q", a)), factor(struct.unpack(f"<{N}Q", data[header.size : header.size + 8 * N]))


def factor(numbers: Numbers) -> Decimal:
    """The constant coefficient last."""
    return Decimal("".join(f"{number % Q:0{DIGITS}}" for number in reversed(numbers)))


def product(a: Decimal, small: Numbers) -> list[int]:
    """Modulo X^N + 1 and 2^64."""
    digits = f"{LONG.multiply(a, factor(small)):0{2 * N * DIGITS}f}"
    long = [int(digits[at : at + DIGITS]) for at in range(0, len(digits), DIGITS)][::-1]
    return [(low - high) % Q for low, high in zip(long[:N], long[N:], strict=True)]


def term(numbers: Numbers) -> int:
    return int.from_bytes(b"".join(number.to_bytes(BYTES, "little") for number in numbers), "little")


def summed(terms: Sequence[int]) -> list[int]:
    data = sum(terms).to_bytes(N * BYTES, "little")
    return [int.from_bytes(data[at : at + BYTES], "little") for at in range(0, len(data), BYTES)]


def accepts(
    key: bytes,
    context: bytes,
    pads: Sequence[tuple[Numbers, Numbers]],
    seed: bytes,
    answers: Sequence[Answer],
    *,
    bounded: bool = True,
) -> bool:
    """``pads`` are masks and bodies. As many rows are drawn as there are answers. Narrow proofs have other bounds."""
    for answer in answers if bounded else ():
        if not all(-(2**27) + 256 <= number < 2**27 - 256 for number in answer.r):
            return False
        if not all(-(2**42) + 2**23 <= number < 2**42 - 2**23 for number in answer.mask_error):
            return False
        if not all(-(2**47) + 2**23 <= number < 2**47 - 2**23 for number in answer.body_error):
            return False
        if not all(0 <= number < 32 for number in answer.table):
            return False
    a, b = public_key(key)
    drawn = int.from_bytes(hashlib.shake_256(b"veil/pads-matrix/1" + seed).digest(len(answers) * len(pads) // 8), "big")
    bits = f"{drawn:0{len(answers) * len(pads)}b}"
    terms = [(term(mask), term(body)) for mask, body in pads]
    blinds = hashlib.sha256()
    for row, answer in enumerate(answers):
        chosen = [pad for pad, bit in zip(terms, bits[row * len(pads) :], strict=False) if bit == "1"]
        masks, bodies = (summed([pad[part] for pad in chosen]) for part in (0, 1))
        mask = zip(product(a, answer.r), answer.mask_error, masks, strict=True)
        blinds.update(struct.pack(f"<{N}Q", *((ar + error - pad) % Q for ar, error, pad in mask)))
        body = zip(product(b, answer.r), answer.body_error, answer.table, bodies, strict=True)
        blinds.update(struct.pack(f"<{N}Q", *((br + error + (value << 59) - pad) % Q for br, error, value, pad in body)))
    content = b"".join(struct.pack(f"<{N}Q", *part) for pad in pads for part in pad)
    digests = [hashlib.sha256(part).digest() for part in (key, context, content)]
    return hashlib.sha256(b"veil/pads-proof/1" + b"".join(digests) + blinds.digest()).digest() == seed


def accepts_batch(key: bytes, context: bytes, batch: bytes) -> bool:
    """The same for the bytes of a batch of 256 pads and 128 rows."""
    epoch = struct.unpack_from(">Q", key, 8)[0]
    header = struct.pack(">4sBxHQ16s", b"VLPB", 1, 256, epoch, hashlib.sha256(key).digest()[:16])
    if len(batch) != 10_747_968 or batch[:32] != header:
        return False
    at = 32

    def numbers(count: int, size: int, *, signed: bool) -> list[int]:
        nonlocal at
        begin, at = at, at + count * size
        return [int.from_bytes(batch[place : place + size], "little", signed=signed) for place in range(begin, at, size)]

    sent = [number << 16 for number in numbers(256 * 2 * N, 6, signed=False)]
    pads = [(sent[begin : begin + N], sent[begin + N : begin + 2 * N]) for begin in range(0, len(sent), 2 * N)]
    seed, at = batch[at : at + 32], at + 32
    r, errors = numbers(128 * N, 4, signed=True), numbers(128 * 2 * N, 6, signed=True)
    tables = numbers(128 * N, 1, signed=False)
    answers = [
        Answer(
            r[row * N : (row + 1) * N],
            errors[2 * row * N : (2 * row + 1) * N],
            errors[(2 * row + 1) * N : (2 * row + 2) * N],
            tables[row * N : (row + 1) * N],
        )
        for row in range(128)
    ]
    return accepts(key, context, pads, seed, answers)
