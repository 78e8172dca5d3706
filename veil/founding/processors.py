"""Compares a joiner's processor with its inviter's before it is admitted: dealers of different classes can make no keys."""

from veil.errors import ConfigInvalid
from veil.fhe.evaluation.probe import reachable_classes
from veil.wire.codec import sha256

MARK_BYTES = 4


async def processor_mark() -> bytes:
    """Returns a short name of this machine's determinism class, after some seconds. Raises FheUnavailable, EvaluatorMissing."""
    found = await reachable_classes("flooded")
    return sha256(found.inputs + b"".join(found.classes))[:MARK_BYTES]


async def check_processor(inviters: bytes) -> None:
    """Raises ConfigInvalid unless this machine has the inviter's mark."""
    if await processor_mark() != inviters:
        raise ConfigInvalid(
            "this machine rounds differently from the inviter's, so the two cannot make keys together",
            hint="use the same release of Veil and the same kind of processor (with or without AVX-512). The line stays valid",
        )
