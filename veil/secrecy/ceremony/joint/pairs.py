"""Says which pairs twin dealers form, and how the two of a pair come to one seed.

Three dealers form three *pairs*, each of which plays one dealer of the run. A pair has the number of the dealer that it lacks.
A dealer's own seed is a secret key of X25519 for this attempt alone, and its hello has the public key. So no seed travels, and a
node key that is stolen later opens nothing.
"""

from collections.abc import Sequence

from nacl.bindings import crypto_scalarmult, crypto_scalarmult_base
from nacl.exceptions import CryptoError

from veil.model.wire.dealers import TWIN_DEALERS

PAIRS = range(TWIN_DEALERS)

Says = tuple[bytes, ...]


def pairs_of(dealer: int) -> tuple[int, ...]:
    """Returns the two pairs that a dealer plays, in the order in which its headers speak for them."""
    return tuple(pair for pair in PAIRS if pair != dealer)


def twins_of(pair: int) -> tuple[int, ...]:
    """Returns the two dealers that play a pair."""
    return tuple(dealer for dealer in range(TWIN_DEALERS) if dealer != pair)


def half_for_pair(pair: int, dealer: int, says: Says) -> Says:
    """Returns the half of a dealer's statement that is about one of its pairs."""
    half = len(says) // 2
    return (says[:half], says[half:])[pairs_of(dealer).index(pair)]


def disputed(statements: Sequence[Says]) -> list[int]:
    """Returns the pairs whose twins say different things, given each dealer's statement."""
    return [pair for pair in PAIRS if len({half_for_pair(pair, twin, statements[twin]) for twin in twins_of(pair)}) > 1]


def pairing_key(seed: bytes) -> bytes:
    """Returns the public key, which also commits the dealer to its seed."""
    return crypto_scalarmult_base(seed)


def common_secret(seed: bytes, key: bytes) -> bytes:
    """Returns what the owners of ``seed`` and of ``key`` both compute. ``key`` has passed :func:`is_pairing_key`."""
    return crypto_scalarmult(seed, key)


def is_pairing_key(key: bytes) -> bool:
    """False for a point of low order, with which every seed gives the same secret."""
    try:
        common_secret(bytes(len(key)), key)
    except CryptoError:
        return False
    return True
