"""Dealers hold a joint ceremony with the real mathematics and evaluator. Only their posts are in memory."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
from nacl.public import PrivateKey, SealedBox

from tests.unit.secrecy.ceremony.joint.world import (
    ACTING,
    CLUSTER,
    IDENTITIES,
    DealersTable,
    SeatedDealer,
    assert_forgotten,
    assert_names,
)
from veil.base.types import Digest, Epoch, Secret
from veil.model.wire.codec import decode
from veil.model.wire.dealers import ShareBoxes, TwinKeyEpoch, check_dealers
from veil.model.wire.nodes import SealingReport
from veil.secrecy.ceremony.committee import PROBE_RESULTS, Committee
from veil.secrecy.ceremony.dealing import Dealt
from veil.secrecy.ceremony.epoch_files import load_epoch
from veil.secrecy.ceremony.joint.failures import DealerCheated
from veil.secrecy.ceremony.joint.holding import JointRequest, hold_jointly
from veil.secrecy.ceremony.joint.mathematics import JointMathematics, RunPlayer
from veil.secrecy.ceremony.keyplan import KeyPlan
from veil.secrecy.ceremony.publication import material_digests, material_of
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.decryption.keyshare import from_pieces
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.joint.run import DealerRun
from veil.secrecy.fhe.keys.known_answer import known_answer, right_bits

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(900)]

CLASS = PROBE_RESULTS["plain"]
KEYS = [PrivateKey.generate() for _ in range(3)]
COMMITTEE = Committee(
    tuple(
        SealingReport(
            peer=one.peer_id, parameters="plain", inputs=CLASS, classes=(CLASS,), epoch=1, sealing_key=bytes(key.public_key)
        )
        for one, key in zip(IDENTITIES, KEYS, strict=False)
    )
)


async def hold(table: DealersTable, *, runs: int | None = 2, members: int = 3) -> list[Any]:
    plan = KeyPlan(threshold=2, parameters="plain", candidates=(2,))
    names = {dealer.peer: dealer.name for dealer in table.dealers}
    request = JointRequest(plan=plan, committee=Committee(COMMITTEE.reports[:members]), epoch=Epoch(1), dealers=names, runs=runs)
    for dealer in table.dealers:
        dealer.patience_s = 600

    async def command(dealer: SeatedDealer) -> Dealt:
        ACTING.set(dealer)
        return await hold_jointly(request, dealer.site, out=dealer.out)

    return list(await asyncio.gather(*map(command, table.dealers), return_exceptions=True))


@pytest.mark.parametrize(("members", "runs"), [(2, 2), (3, None)], ids=["2 of 2 in runs", "2 of 3 as twins"])
async def test_two_members_decrypt_under_a_key_that_they_made(tmp_path: Path, members: int, runs: int | None) -> None:
    table, quorum = DealersTable(tmp_path, members), (1, members)
    dealt, *others = await hold(table, runs=runs, members=members)
    assert isinstance(dealt, Dealt), dealt
    assert all(other == dealt for other in others)
    assert isinstance(dealt.epoch, TwinKeyEpoch) == (runs is None)
    table.assert_finished(dealt.epoch)
    epoch, store = load_epoch(table.dealers[0].out)
    check_dealers(CLUSTER, epoch)

    material = material_of(epoch, {wanted: store.read(wanted) for wanted in material_digests(epoch)})
    known, result = await known_answer(material)
    partials = {}
    for member in quorum:
        boxes = decode(store.read(Digest(epoch.shares[member - 1])), ShareBoxes).boxes
        pieces = [Secret(SealedBox(KEYS[member - 1]).decrypt(box)) for box in boxes]
        share = from_pieces(PublicKey.from_bytes(material.public_key).name, member, members, 2, pieces)
        partials[member] = ThresholdDecryptor(share.to_secret()).partial(result, quorum)
    assert material.classes == (known,)
    assert ThresholdCombiner(material.public_key, 2).open(result, quorum, partials).bits == right_bits(material)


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


async def test_a_twin_that_changes_one_bit_of_a_members_box_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The known answer does not depend on the boxes."""
    table = DealersTable(tmp_path)
    cleo, honest = table.dealers[2], DealerRun.part

    def part(self: DealerRun) -> bytes:
        right = honest(self)
        return right[:-1] + bytes([right[-1] ^ (ACTING.get() is cleo and self.dealer == 1)])

    monkeypatch.setattr(DealerRun, "part", part)
    cleo.confesses = False
    for outcome in (await hold(table, runs=None))[:2]:
        assert_names(outcome, DealerCheated, cleo, saying="did not follow its seed in its digest of its part")
