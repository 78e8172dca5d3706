"""Makes a joint epoch in one process: every dealer plays one run, and each member opens its own boxes."""

import asyncio
import dataclasses
import secrets
from dataclasses import dataclass

from msgspec import structs
from nacl.public import PrivateKey, SealedBox

from tests.integration.fhe.dealt import Dealt, deal
from veil.base.types import Epoch, Secret
from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption.keyshare import from_pieces
from veil.secrecy.fhe.encoding import Encoding, default_encoding
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.joint import epoch as joint_epoch
from veil.secrecy.fhe.joint.layout import KeyLayout
from veil.secrecy.fhe.joint.parts import JointKeys, add_up
from veil.secrecy.fhe.joint.run import DealerRun, RunTerms, play
from veil.secrecy.fhe.keys.ceremony_plan import CeremonyPlan, make_plan
from veil.secrecy.fhe.keys.known_answer import known_answer

RERANDOMISED = structs.replace(default_encoding(), inputs="rerandomised", revision=2)


@dataclass(frozen=True)
class JointlyDealt(Dealt):
    """Adds the known answer as the dealers have it: the result, and each dealer's share for opening it."""

    result: bytes
    dealers_shares: tuple[Secret, ...]


def terms_of(plan: CeremonyPlan, dealers: int, sealing_keys: list[PrivateKey]) -> RunTerms:
    return RunTerms(
        layout=KeyLayout.of(keyset.specification(plan.parameters, keyset.security_of(plan.circuits))),
        epoch=plan.epoch,
        dealers=dealers,
        sealing_keys=tuple(bytes(key.public_key) for key in sealing_keys),
        threshold=plan.threshold,
        context=secrets.token_bytes(32),
    )


def one_run(terms: RunTerms) -> tuple[JointKeys, tuple[Secret, ...]]:
    """Returns the keys of a run from fresh seeds, and the dealers' own shares."""
    runs = [DealerRun(terms, dealer, secrets.token_bytes(32)) for dealer in range(terms.dealers)]
    for _ in play(runs):
        pass
    keys = add_up(terms, (run.part() for run in runs))
    return keys, tuple(run.share(keys.public_key) for run in runs)


async def deal_jointly(
    epoch: Epoch, *, circuits: tuple[CircuitSpec, ...], dealers: int, parameters: str = "plain", encoding: Encoding = RERANDOMISED
) -> JointlyDealt:
    """Returns an epoch that 2 of 3 members decrypt, and whose known answer the dealers have opened."""
    plan = make_plan(epoch, 3, 2, circuits, parameters)
    sealing_keys = [PrivateKey.generate() for _ in range(plan.members)]
    keys, own = await asyncio.to_thread(one_run, terms_of(plan, dealers, sealing_keys))
    material = joint_epoch.material_of_keys(plan, encoding, keys, dealers)
    known, result = await known_answer(material)
    assert joint_epoch.is_right(material, result, [joint_epoch.known_partial(share, result, dealers) for share in own])
    name, shares = PublicKey.from_bytes(keys.public_key).name, []
    for member, (key, boxes) in enumerate(zip(sealing_keys, keys.boxes, strict=True), 1):
        pieces = [Secret(SealedBox(key).decrypt(box)) for box in boxes]
        shares.append(from_pieces(name, member, plan.members, plan.threshold, pieces).to_secret())
    return JointlyDealt(dataclasses.replace(material, classes=(known,)), tuple(shares), dealers, result, own)


async def deal_among(dealers: int, epoch: Epoch, *, circuits: tuple[CircuitSpec, ...], parameters: str = "plain") -> Dealt:
    """Returns an epoch of a single dealer, or a joint one."""
    if dealers == 1:
        return await deal(epoch, circuits=circuits, parameters=parameters)
    return await deal_jointly(epoch, circuits=circuits, dealers=dealers, parameters=parameters)
