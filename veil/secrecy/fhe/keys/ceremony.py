"""Holds a key ceremony: it turns a plan into an epoch's public material, and a sealed share for each member.

The secret key and its shares are in child processes alone, which allow neither debuggers nor core files
(:mod:`veil.secrecy.fhe.keys.dealer`). This process gets shares in boxes that their members open.
"""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import msgspec

from veil.base.identity import sealing_key_of
from veil.base.types import Epoch, PeerId
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.encoding import Encoding, default_encoding
from veil.secrecy.fhe.evaluation import installed
from veil.secrecy.fhe.keys import dealer
from veil.secrecy.fhe.keys.ceremony_plan import make_plan
from veil.secrecy.fhe.material import EpochMaterial
from veil.secrecy.fhe.one_answer import answer_of

log = logging.getLogger(__name__)

DEFAULT_CIRCUITS = (CircuitSpec("default", "choose", 4),)


@dataclass(frozen=True, slots=True)
class CeremonyResult:
    """Holds a new epoch's material and shares. ``sealed[i]`` is the share of member i+1, sealed to it alone."""

    material: EpochMaterial
    sealed: tuple[bytes, ...]


async def hold_ceremony(
    epoch: Epoch,
    committee: Sequence[PeerId],
    *,
    threshold: int,
    circuits: tuple[CircuitSpec, ...] = DEFAULT_CIRCUITS,
    parameters: str = "plain",
    encoding: Encoding | None = None,
    one_time_keys: Mapping[PeerId, bytes] | None = None,
) -> CeremonyResult:
    """Makes a new epoch in about 10 s: ``threshold`` of ``committee`` decrypt; ``circuits`` share one key set.

    A member's share is sealed to its key in ``one_time_keys``, and to its identity key if it has none there.

    Raises ConfigInvalid unless 1 <= threshold <= members < 2 * threshold; EvaluatorMissing without Concrete; FheUnavailable when
    the epoch would not work.
    """
    installed.check_concrete("a single dealer")
    plan = make_plan(epoch, len(committee), threshold, circuits, parameters)
    keys = [(one_time_keys or {}).get(peer) or sealing_key_of(peer) for peer in committee]
    request = [msgspec.json.encode(plan), (encoding or default_encoding()).to_json(), *keys]
    answer = await answer_of("veil.secrecy.fhe.keys.dealer", request, deadline_s=dealer.DEADLINE_S)
    material = EpochMaterial.from_bytes(answer[0])
    known = material.classes[0].hex()[:12]
    log.info("epoch %d: %d of %d, %d circuits, known answer %s", epoch, threshold, len(committee), len(material.circuits), known)
    return CeremonyResult(material, tuple(answer[1:]))
