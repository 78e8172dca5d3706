"""Makes an epoch's public material from jointly made keys, and runs the known-answer test on it.

Everything here is a function of its arguments alone, so all dealers get the same bytes, and a dealer whose seed is opened can be
checked by comparing them.
"""

from collections.abc import Sequence

from veil.base.types import Epoch, Secret
from veil.errors import CiphertextInvalid, ConfigInvalid
from veil.secrecy.fhe.decryption import flooding
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.encoding import Encoding
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.joint.parts import JointKeys
from veil.secrecy.fhe.keys.ceremony_plan import CeremonyPlan
from veil.secrecy.fhe.keys.known_answer import known_input, right_bits
from veil.secrecy.fhe.material import EpochMaterial


def decryptions_of(plan: CeremonyPlan, dealers: int) -> int:
    """Returns how many results the epoch may open, after the dealers' own opening of the known answer.

    Raises ConfigInvalid if that leaves none, so ask before the ceremony begins.
    """
    bits = max(spec.result_bits for spec in plan.circuits)
    allowed = flooding.max_decryptions(plan.parameters, plan.members, plan.threshold, bits, dealers)
    if allowed < 1:
        raise ConfigInvalid(
            f"with {dealers} dealers and {plan.threshold} of {plan.members} members the parameter set {plan.parameters!r} "
            "hides too little for one decryption",
            hint="use fewer dealers or members, smaller circuits, or the parameter set 'flooded'",
        )
    return allowed


def material_of_keys(plan: CeremonyPlan, encoding: Encoding, keys: JointKeys, dealers: int) -> EpochMaterial:
    """Returns the material, with ``classes`` (the known answer) still empty. Raises ConfigInvalid as :func:`decryptions_of`."""
    public = PublicKey.from_bytes(keys.public_key)
    return EpochMaterial(
        epoch=Epoch(plan.epoch),
        parameters=plan.parameters,
        members=plan.members,
        threshold=plan.threshold,
        public_key=keys.public_key,
        evaluation_keys=keys.evaluation_keys,
        circuits=plan.circuits,
        encoding=encoding.to_json(),
        known_input=known_input(public, encoding, plan.circuits[0].candidates, seed=b"veil/known-input/1" + public.name.key_id),
        classes=(),
        flooding_bits=flooding.flooding_bits(plan.parameters, plan.members, plan.threshold, dealers),
        max_decryptions=decryptions_of(plan, dealers),
    )


def known_partial(share: Secret, result: bytes, dealers: int) -> bytes:
    """Returns a dealer's flooded partial, of at most 2 kB.

    ``result`` has to be the one that this dealer computed: with a result of their choice, the others would read the key.
    """
    return ThresholdDecryptor(share).partial(result, range(1, dealers + 1))


def is_right(material: EpochMaterial, result: bytes, partials: Sequence[bytes]) -> bool:
    """True if the partials of all dealers, in their order, open ``result`` to the answer in clear. They may be any bytes."""
    by_member = dict(enumerate(partials, 1))
    try:
        opened = ThresholdCombiner(material.public_key, len(partials)).open(result, list(by_member), by_member)
    except CiphertextInvalid:
        return False
    return bool(partials) and opened.bits == right_bits(material)
