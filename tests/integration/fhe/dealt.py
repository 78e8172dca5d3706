"""A key ceremony among identities of the test's own, with every share open."""

from dataclasses import dataclass

from msgspec import structs

from veil.base.identity import Identity
from veil.base.types import Epoch, Secret
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.keys.ceremony import hold_ceremony
from veil.secrecy.fhe.material import EpochMaterial


@dataclass(frozen=True)
class Dealt:
    """``shares[i]`` is member i+1's, as it has it once it has opened its box."""

    material: EpochMaterial
    shares: tuple[Secret, ...]
    dealers: int


async def deal(
    epoch: Epoch, *, circuits: tuple[CircuitSpec, ...], members: int = 3, threshold: int = 2, parameters: str = "plain"
) -> Dealt:
    """An epoch that ``threshold`` of ``members`` decrypt. With a ``top`` it is of the kind that new clusters get."""
    seals_marks = any(spec.shape == "top" for spec in circuits)
    encoding = structs.replace(default_encoding(), inputs="rerandomised", revision=2) if seals_marks else None
    identities = [Identity.generate() for _ in range(members)]
    peers = [identity.peer_id for identity in identities]
    result = await hold_ceremony(epoch, peers, threshold=threshold, circuits=circuits, parameters=parameters, encoding=encoding)
    shares = tuple(Secret(identity.open(box)) for identity, box in zip(identities, result.sealed, strict=True))
    return Dealt(result.material, shares, 1)
