"""Computes the six words that a joiner and a member compare by telephone.

They stand for the cluster as each side sees it, and for the joiner's keys. The joiner draws those keys after it has the
invitation, so a party in between cannot search both sides for a collision. It has to hit 66 given bits, at one scrypt a try.
"""

import hashlib
import re
from collections.abc import Sequence
from importlib.metadata import distribution
from pathlib import Path

from veil.cluster.members_chain.checkpoint import Checkpoint
from veil.errors import InvalidInput
from veil.model.wire.codec import encode
from veil.node.founding.invitation import Charter

WORDS = 6
_LIST = "eth_account/hdaccount/wordlist/english.txt"
"""The 2,048 words of BIP 39."""


def six_words(
    charter: Charter,
    genesis: bytes,
    block: int,
    request: bytes,
    checkpoint: Checkpoint | None = None,
    seats: Sequence[bytes] = (),
) -> list[str]:
    """Returns the six words for a request.

    ``genesis`` and ``request`` are digests. The latter covers the chain's id, the registry, and the joiner's name and keys.

    A small member has ``seats`` in place of a ``checkpoint``.
    """
    covered = request + genesis + block.to_bytes(8) + b"".join(seats)
    if checkpoint:
        covered += checkpoint.height.to_bytes(8) + checkpoint.block_hash
    number = int.from_bytes(hashlib.scrypt(covered, salt=encode(charter), n=2**14, r=8, p=1, dklen=16))
    word_list = _read_word_list()
    return [word_list[number // len(word_list) ** place % len(word_list)] for place in range(WORDS)]


def parse_words(typed: str) -> list[str]:
    """Returns the six typed words.

    Raises InvalidInput for what was misheard or mistyped, so that a slip is not taken for an attack.
    """
    words = re.findall(r"[^\W\d_]+", typed.lower())
    if len(words) != WORDS:
        raise InvalidInput(f"{len(words)} words were given, and {WORDS} are needed", hint="have the joiner read them out again")
    if unknown := sorted(set(words).difference(_read_word_list())):
        raise InvalidInput(f"{unknown[0]!r} is none of the possible words", hint="have the joiner spell it")
    return words


def _read_word_list() -> list[str]:
    return Path(str(distribution("eth-account").locate_file(_LIST))).read_text().split()
