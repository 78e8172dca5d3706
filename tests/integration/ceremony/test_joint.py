"""Two dealers hold a joint ceremony with the real mathematics and evaluator. Only their posts are in memory."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
from nacl.public import PrivateKey, SealedBox

from tests.unit.ceremony.joint.world import CLUSTER, IDENTITIES, DealersTable, assert_forgotten, assert_names
from veil.ceremony.committee import Committee
from veil.ceremony.dealing import Dealt
from veil.ceremony.epoch_files import load_epoch
from veil.ceremony.joint.failures import DealerCheated
from veil.ceremony.joint.holding import JointRequest, hold_jointly
from veil.ceremony.joint.mathematics import JointMathematics, RunPlayer
from veil.ceremony.keyplan import KeyPlan
from veil.ceremony.publication import material_digests, material_of
from veil.fhe.decryption.combiner import ThresholdCombiner
from veil.fhe.decryption.decryptor import ThresholdDecryptor
from veil.fhe.decryption.keyshare import from_pieces
from veil.fhe.encryption.publickey import PublicKey
from veil.fhe.evaluation.probe import Reachable
from veil.fhe.joint.epoch import known_answer
from veil.fhe.keys.known_answer import right_bits
from veil.types import Digest, Epoch, Secret
from veil.wire.codec import decode
from veil.wire.dealers import ShareBoxes, check_dealers
from veil.wire.nodes import SealingReport

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(900)]

CLASS = Digest(bytes(32))
REACHABLE = Reachable(parameters="plain", inputs=CLASS, classes=(CLASS,), pinned=True)
KEYS = [PrivateKey.generate() for _ in range(3)]
COMMITTEE = Committee(
    tuple(
        SealingReport(
            peer=one.peer_id, parameters="plain", inputs=CLASS, classes=(CLASS,), epoch=1, sealing_key=bytes(key.public_key)
        )
        for one, key in zip(IDENTITIES, KEYS, strict=False)
    )
)


async def hold(table: DealersTable) -> list[Any]:
    plan = KeyPlan(threshold=2, parameters="plain", candidates=(2,))
    names = {dealer.peer: dealer.name for dealer in table.dealers}
    request = JointRequest(plan=plan, committee=COMMITTEE, epoch=Epoch(1), dealers=names, runs=2)
    for dealer in table.dealers:
        dealer.patience_s = 600
    commands = (hold_jointly(request, dealer.site, reachable=REACHABLE, out=dealer.out) for dealer in table.dealers)
    return list(await asyncio.gather(*commands, return_exceptions=True))


async def test_two_members_decrypt_under_a_key_that_two_dealers_made(tmp_path: Path) -> None:
    table = DealersTable(tmp_path, 2)
    dealt, other = await hold(table)
    assert isinstance(dealt, Dealt), dealt
    assert other == dealt
    table.assert_finished(dealt.epoch)
    epoch, store = load_epoch(table.dealers[0].out)
    check_dealers(CLUSTER, epoch)

    material = material_of(epoch, {wanted: store.read(wanted) for wanted in material_digests(epoch)})
    known, result = await known_answer(material)
    partials = {}
    for member in (1, 3):
        boxes = decode(store.read(Digest(epoch.shares[member - 1])), ShareBoxes).boxes
        pieces = [Secret(SealedBox(KEYS[member - 1]).decrypt(box)) for box in boxes]
        share = from_pieces(PublicKey.from_bytes(material.public_key).name, member, 3, 2, pieces)
        partials[member] = ThresholdDecryptor(share.to_secret()).partial(result, (1, 3))
    assert material.classes == (known,)
    assert ThresholdCombiner(material.public_key, 2).open(result, (1, 3), partials).bits == right_bits(material)


async def test_a_dealer_that_plays_with_other_seeds_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Bert does so in both runs, so that the pick cannot save him."""
    table = DealersTable(tmp_path, 2)
    anna, bert = table.dealers
    honest, played = JointMathematics.player, set[bytes]()

    async def player(self: JointMathematics, context: bytes, dealer: int, seed: bytes) -> RunPlayer:
        if dealer == bert.number and context not in played:  # his own play comes before every replay
            played.add(context)
            seed = bytes(32)
        return await honest(self, context, dealer, seed)

    monkeypatch.setattr(JointMathematics, "player", player)
    outcome, _ = await hold(table)
    assert_names(outcome, DealerCheated, bert, saying="did not follow its seed in its messages of turn 1")
    assert_forgotten(anna)
    assert not anna.out.exists()
