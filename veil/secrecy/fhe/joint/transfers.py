"""Makes oblivious transfers between two dealers.

For each bit of the *chooser*, the *holder* has two pads, and the chooser the one that its bit selects. The holder does not learn
which, and the chooser does not learn the other.

WIDTH transfers on Ed25519 (Chou and Orlandi 2015), with the roles reversed, are extended to any number by hashing (Ishai, Kilian,
Nissim and Petrank 2003). Both hold against a dealer that follows the steps; the ceremony's opened runs check that it does.

    chooser                                holder, with secret bits d
    A = a G                     ------>
                                <------    B_j = b_j G + d_j A
    columns T_j + U_j + bits    ------>    columns Q_j = T_j + d_j bits

T_j and U_j are streams under a B_j and a (B_j - A), of which the holder has one. So row i of Q is row i of T, plus d where the
chooser's bit i is 1, and the pads are hashes of that row of Q with and without d.

A pad is SHA-256 of the pair, the purpose, the place and the transfer's row, so none serves twice. A pad of more than 32 bytes
is the stream of AES-256 under that hash.
"""

import hashlib

import numpy as np
import numpy.typing as npt
from nacl import bindings as curve

from veil.secrecy.fhe.joint.draws import Bits, Draws, derived

WIDTH = 128
"""This many transfers on the curve carry all others. A chooser would have to guess as many bits to get a second pad."""

POINT_BYTES = 32
ANSWER_BYTES = WIDTH * POINT_BYTES

Octets = npt.NDArray[np.uint8]


def columns_bytes(count: int) -> int:
    """Returns the size of the chooser's second message for ``count`` bits."""
    return WIDTH * _octets(count)


def are_points(message: bytes) -> bool:
    """True if ``message`` consists of points of prime order. Both sides accept no others: a multiple of those would leak bits."""
    return all(map(curve.crypto_core_ed25519_is_valid_point, _points(message)))


class TransferChooser:
    """Plays the side that has the bits. ``name`` identifies this pair of dealers, in this run and direction."""

    def __init__(self, name: bytes, draws: Draws, bits: Bits) -> None:
        self._name = name
        self._bits = bits
        self._scalar = _scalar(draws)
        self.point: bytes = curve.crypto_scalarmult_ed25519_base_noclamp(self._scalar)
        self._rows = np.empty((0, WIDTH // 8), np.uint8)

    def extend(self, answer: bytes) -> bytes:
        """Returns the columns for the holder, given its answer."""
        square = curve.crypto_scalarmult_ed25519_noclamp(self._scalar, self.point)
        firsts = [curve.crypto_scalarmult_ed25519_noclamp(self._scalar, point) for point in _points(answer)]
        seconds = [curve.crypto_core_ed25519_sub(first, square) for first in firsts]
        kept, other = (_columns(self._name, shared, len(self._bits)) for shared in (firsts, seconds))
        self._rows = _transposed(kept)
        return (kept ^ other ^ np.packbits(self._bits)).tobytes()

    def pads(self, purpose: bytes, places: slice, size_bytes: int) -> bytes:
        """Returns the pad that each bit at ``places`` selects. Each purpose has pads of its own."""
        return _pads(derived(self._name, purpose), self._rows[places], size_bytes)


class TransferHolder:
    """Plays the side that gets both pads of each of ``count`` bits. ``point`` is the chooser's."""

    def __init__(self, name: bytes, draws: Draws, count: int, point: bytes) -> None:
        self._name = name
        self._secret = draws.bits(WIDTH)
        scalars = [_scalar(draws) for _ in range(WIDTH)]
        plain = [curve.crypto_scalarmult_ed25519_base_noclamp(scalar) for scalar in scalars]
        both = [(base, curve.crypto_core_ed25519_add(base, point)) for base in plain]
        self.answer = b"".join(points[bit] for points, bit in zip(both, self._secret.tolist(), strict=True))
        self._columns = _columns(name, [curve.crypto_scalarmult_ed25519_noclamp(scalar, point) for scalar in scalars], count)
        self._rows = np.empty((0, WIDTH // 8), np.uint8)

    def extend(self, columns: bytes) -> None:
        """Takes the chooser's columns. Any bytes of the right size are valid columns."""
        sent = np.frombuffer(columns, np.uint8).reshape(self._columns.shape)
        self._rows = _transposed(self._columns ^ (sent * self._secret[:, None]))

    def pads(self, purpose: bytes, places: slice, size_bytes: int) -> tuple[bytes, bytes]:
        """Returns the pads that a 0 selects at ``places``, and those that a 1 selects."""
        name = derived(self._name, purpose)
        rows = self._rows[places]
        return _pads(name, rows, size_bytes), _pads(name, rows ^ np.packbits(self._secret), size_bytes)


def _scalar(draws: Draws) -> bytes:
    return curve.crypto_core_ed25519_scalar_reduce(draws.take(64))


def _points(message: bytes) -> list[bytes]:
    return [message[start : start + POINT_BYTES] for start in range(0, len(message), POINT_BYTES)]


def _octets(bits: int) -> int:
    return -(-bits // 8)


def _columns(name: bytes, shared: list[bytes], count: int) -> Octets:
    """Returns a stream of ``count`` bits under each of the ``shared`` points."""
    streams = (Draws(derived(name, b"column %d" % place, point)).take(_octets(count)) for place, point in enumerate(shared))
    return np.frombuffer(b"".join(streams), np.uint8).reshape(WIDTH, -1)


def _transposed(columns: Octets) -> Octets:
    """Returns the rows of a matrix of bits. Both are packed, eight bits to a byte."""
    by_octet = np.ascontiguousarray(columns.T)
    rows = [np.packbits((by_octet >> np.uint8(7 - bit)) & np.uint8(1), axis=1) for bit in range(8)]
    return np.stack(rows, axis=1).reshape(-1, WIDTH // 8)


def _pads(name: bytes, rows: Octets, size_bytes: int) -> bytes:
    """Returns ``size_bytes`` for each row: the hash of name, place and row, or for more bytes the stream under it."""
    names = np.broadcast_to(np.frombuffer(name, np.uint8), (len(rows), len(name)))
    places = np.arange(len(rows), dtype="<u4").view(np.uint8).reshape(-1, 4)
    records = np.concatenate([names, places, rows], axis=1)
    keys = [hashlib.sha256(record).digest() for record in records.view(f"V{records.shape[1]}").ravel().tolist()]
    if size_bytes <= hashlib.sha256().digest_size:
        return b"".join([key[:size_bytes] for key in keys])
    return b"".join([Draws(key).take(size_bytes) for key in keys])
