"""The dealer of a key ceremony, a child process, holds all shares for a moment, and gives out sealed ones.

A child of its own makes the keys and deals; the secret key dies with it. The dealer is trusted for that moment: an attacker that
reads its memory then has all shares, so it allows neither debuggers nor core files. It has the known input evaluated, and
decrypts the answer with the fresh shares: an epoch that does not work is not published.
"""

import asyncio
import dataclasses
import sys
from collections.abc import Sequence

from nacl.public import PublicKey, SealedBox

from veil.base.processes import child
from veil.base.types import Secret
from veil.errors import FheUnavailable, VeilError
from veil.secrecy.fhe import frames
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.encoding import parse_encoding
from veil.secrecy.fhe.keys import known_answer
from veil.secrecy.fhe.material import EpochMaterial
from veil.secrecy.fhe.one_answer import answer_of

KEYS_DEADLINE_S = 300.0

DEADLINE_S = KEYS_DEADLINE_S + known_answer.DEADLINE_S


def main() -> int:
    """Reads ``[plan, encoding, X25519 key of each member…]``, writes ``[material, sealed share of each…]``."""
    requests, responses = child.take_pipes()
    child.harden()
    request = frames.read_frame(requests.read)
    if request is None:
        return 0
    answer: list[bytes] = []
    try:
        asyncio.run(_deal_into(answer, request))
    except VeilError as error:
        sys.stderr.write(f"{error.message}\n")
        return 1
    data = memoryview(frames.framed(answer))
    while data:
        data = data[responses.write(data) :]
    return 0


async def _deal_into(answer: list[bytes], request: Sequence[bytes]) -> None:
    """Appends the answer to ``answer``, and returns nothing.

    asyncio formats a program's result as text when it ends, which would take seconds for this one.
    """
    answer += await deal(request[0], request[1], request[2:])


async def deal(plan: bytes, encoding: bytes, keys: Sequence[bytes]) -> list[bytes]:
    """Returns the epoch's material, then each member's share, sealed to its key. Raises FheUnavailable, DeadlineExceeded."""
    dealt = await answer_of("veil.secrecy.fhe.keys.ceremony_child", [plan, encoding], deadline_s=KEYS_DEADLINE_S)
    material = EpochMaterial.from_bytes(dealt[0])
    shares = [Secret(share) for share in dealt[1:]]
    known, result = await known_answer.known_answer(material)
    _prove(material, shares, result)
    material = dataclasses.replace(material, classes=(known,))
    boxes = [SealedBox(PublicKey(key)).encrypt(share.reveal()) for key, share in zip(keys, shares, strict=True)]
    return [material.to_bytes(), *boxes]


def _prove(material: EpochMaterial, shares: Sequence[Secret], result: bytes) -> None:
    """Raises FheUnavailable unless the quorum of the last members decrypts the known answer to what it must be."""
    members = list(range(material.members - material.threshold + 1, material.members + 1))
    revision = parse_encoding(material.encoding).revision
    partials = {member: ThresholdDecryptor(shares[member - 1], revision).partial(result, members) for member in members}
    bits = ThresholdCombiner(material.public_key, material.threshold).open(result, members, partials).bits
    if bits != known_answer.right_bits(material):
        raise FheUnavailable("the new epoch's keys decide wrongly", hint="run the fhe tests on this machine")


if __name__ == "__main__":
    sys.exit(main())
