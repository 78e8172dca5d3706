"""A member opens its share with a one-time key, journals it, and forgets the key. No crash loses the share."""

import asyncio
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

import pytest
from msgspec.structs import replace
from nacl.exceptions import CryptoError
from nacl.public import PrivateKey, PublicKey, SealedBox

from tests.doubles.clocks import LoopClock
from tests.unit.node.epochs.keeping import Keeping
from tests.unit.node.epochs.published import KEY, MATERIAL, others, published, share
from tests.unit.secrecy.ceremony.joint_epochs import box, drafted, in_order, signed
from veil.base.identity import peer_id_text
from veil.base.types import Digest, Epoch
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import FheUnavailable, StorageUnavailable, Untrusted
from veil.model.store.journal.shares import StoredShares
from veil.model.wire.codec import encode
from veil.model.wire.nodes import KeyEpoch
from veil.node.epochs.facts import epoch_facts
from veil.node.epochs.retired import KEPT_S
from veil.node.epochs.spent_keys import SpentSealingKeys
from veil.secrecy.ceremony.publication import publication
from veil.secrecy.ceremony.sealing_keys import SealingKeys
from veil.secrecy.fhe.decryption.keyshare import KeyShare
from veil.secrecy.fhe.keys.ceremony import CeremonyResult

pytestmark = pytest.mark.looptime

FIRST = Epoch(1)
DEALERS = in_order()
ANOTHER_KEY = bytes(PrivateKey.generate().public_key)


async def announce(keeping: Keeping, epoch: KeyEpoch, blobs: Mapping[Digest, bytes]) -> None:
    for content in [*blobs.values(), encode(epoch)]:
        await keeping.world.far.put(content)
    keeping.name(epoch)


async def of_one_dealer(keeping: Keeping) -> list[bytes]:
    """Publishes the first epoch with this node as its first member, and returns that member's box."""
    sealed = SealedBox(PublicKey(SealingKeys(keeping.directory).make(FIRST))).encrypt(share(1).reveal())
    committee = (keeping.world.identity.peer_id, keeping.world.other.peer_id)
    await announce(keeping, *publication(CeremonyResult(MATERIAL, (sealed, b"the other's")), committee))
    return [sealed]


async def of_three_dealers(keeping: Keeping, spoilt: bytes = b"") -> list[bytes]:
    """The same for a joint epoch, with this node as its second member. ``spoilt`` replaces the last dealer's box."""
    key = SealingKeys(keeping.directory).make(FIRST)
    boxes = [box(key, member=2, dealer=dealer) for dealer in range(3)]
    boxes[-1] = spoilt or boxes[-1]
    draft = drafted((keeping.world.other.peer_id, keeping.world.identity.peer_id), DEALERS, [[b""] * 3, boxes])
    await announce(keeping, *signed(draft, DEALERS, keeping.world.projection.cluster))
    return boxes


KINDS = {"one dealer": of_one_dealer, "joint": of_three_dealers}
each_kind = pytest.mark.parametrize("kind", KINDS)


def loot(keeping: Keeping, boxes: list[bytes]) -> Iterator[bytes]:
    """Yields what a thief opens with the node's identity key, and with every key among its files."""
    for sealed in boxes:
        with suppress(Untrusted):
            yield keeping.world.identity.open(sealed)
        for path in filter(Path.is_file, keeping.directory.rglob("*")):
            with suppress(ValueError, TypeError, CryptoError):
                yield SealedBox(PrivateKey(bytes.fromhex(path.read_text()))).decrypt(sealed)


@each_kind
async def test_afterwards_the_published_boxes_and_the_identity_key_open_nothing(keeping: Keeping, kind: str) -> None:
    boxes = await KINDS[kind](keeping)
    assert len(list(loot(keeping, boxes))) == len(boxes), "until the node has its share, the key is in its directory"
    await keeping.keeper.sync()
    assert (keeping.keeper.fhe.reason, list(loot(keeping, boxes))) == ("InClass", [])
    keeping.journal.close()
    keeping.restart()
    await keeping.keeper.sync()
    assert keeping.keeper.fhe.reason == "InClass"


async def test_the_test_notices_a_node_that_keeps_the_key(keeping: Keeping, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SealingKeys, "forget", lambda self, epoch: None)
    with pytest.raises(AssertionError):
        await test_afterwards_the_published_boxes_and_the_identity_key_open_nothing(keeping, "joint")


async def test_a_joint_share_is_the_sum_of_the_dealers_pieces(keeping: Keeping) -> None:
    await of_three_dealers(keeping)
    await keeping.keeper.sync()
    kept = keeping.journal.shares.get(FIRST)
    assert kept is not None
    found = KeyShare.from_secret(kept)
    assert (found.key, found.member, set(found.values)) == (KEY.name, 2, {1 + 2 + 3})
    shown = epoch_facts(keeping.keeper.parts, keeping.world.projection, keeping.world.view.policy())["keyEpoch"]
    assert (shown["dealers"], shown["runs"]) == ([peer_id_text(one.peer_id) for one in DEALERS], 16)


class Crash(Exception):
    """Stands for the end of the process."""


@each_kind
@pytest.mark.parametrize("step", [(StoredShares, "put"), (SealingKeys, "forget"), (Path, "unlink")], ids=lambda step: step[1])
async def test_a_crash_before_any_step_loses_no_share(
    keeping: Keeping, monkeypatch: pytest.MonkeyPatch, kind: str, step: tuple[type, str]
) -> None:
    def crash(*arguments: object) -> None:
        raise Crash

    await KINDS[kind](keeping)
    with monkeypatch.context() as patched:
        patched.setattr(*step, crash)
        with pytest.raises(Crash):
            await keeping.keeper.sync()
    keeping.journal.close()
    keeping.restart()
    await keeping.keeper.sync()
    assert (keeping.keeper.fhe.reason, SealingKeys(keeping.directory).epochs()) == ("InClass", [])


async def test_the_key_stays_while_the_registry_has_not_named_the_journal(keeping: Keeping) -> None:
    keeping.registry_answers = False
    await of_one_dealer(keeping)
    with pytest.raises(FheUnavailable):
        await keeping.keeper.sync()
    assert (SealingKeys(keeping.directory).epochs(), keeping.journal.shares.epochs()) == ([1], [])


async def test_a_key_that_cannot_be_removed_stops_no_member(keeping: Keeping, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(self: SealingKeys, epoch: Epoch) -> None:
        raise StorageUnavailable("read-only")

    await of_one_dealer(keeping)
    monkeypatch.setattr(SealingKeys, "forget", refuse)
    await keeping.keeper.sync()
    assert keeping.keeper.fhe.reason == "InClass"


@each_kind
@pytest.mark.parametrize("state", ["is missing", "is another key", "is not a sealing key"])
async def test_a_member_without_its_key_abstains_until_it_is_back(keeping: Keeping, kind: str, state: str) -> None:
    await KINDS[kind](keeping)
    keys = SealingKeys(keeping.directory)
    elsewhere = keys.path(FIRST).rename(keeping.directory / "elsewhere")
    if state == "is another key":
        keys.make(FIRST)
    elif state == "is not a sealing key":
        keys.path(FIRST).write_text("damaged")
    await keeping.keeper.sync()
    well, reason, message = keeping.keeper.fhe
    assert (well, reason, keeping.keeper.abstains, keeping.keeper.problem) == (False, "SealingKeyMissing", 1, "")
    assert f"{keys.path(FIRST)} {state}" in message
    assert "rotate the keys" in message
    assert keeping.claims.journals_to_publish() == (), "`veil key list` must not count its share"
    elsewhere.replace(keys.path(FIRST))
    keeping.restart()
    await keeping.keeper.sync()
    assert keeping.keeper.fhe.reason == "InClass"


async def test_a_lost_journal_is_not_taken_for_a_lost_key(keeping: Keeping) -> None:
    await of_one_dealer(keeping)
    await keeping.keeper.sync()
    keeping.lose_journal()
    keeping.caught_up = False
    with pytest.raises(FheUnavailable):
        await keeping.keeper.sync()
    keeping.caught_up = True
    await keeping.keeper.sync()
    assert keeping.keeper.fhe.reason == "JournalLost"


async def test_a_dealer_whose_box_does_not_open_is_named(keeping: Keeping) -> None:
    await of_three_dealers(keeping, box(ANOTHER_KEY, member=2, dealer=2))
    await keeping.keeper.sync()
    assert (keeping.keeper.fhe.reason, keeping.keeper.abstains, keeping.journal.shares.epochs()) == ("ShareInvalid", 1, [])
    assert [peer_id_text(one.peer_id) in keeping.keeper.fhe.message for one in DEALERS] == [False, False, True]


async def test_a_piece_of_another_member_is_not_added(keeping: Keeping) -> None:
    await of_three_dealers(keeping, box(SealingKeys(keeping.directory).make(FIRST), member=1, dealer=2))
    await keeping.keeper.sync()
    assert (keeping.keeper.fhe.reason, keeping.journal.shares.epochs()) == ("ShareInvalid", [])


async def test_no_node_works_with_an_epoch_that_its_dealers_have_not_signed(keeping: Keeping) -> None:
    epoch, blobs = signed(drafted(others(), DEALERS), DEALERS, keeping.world.projection.cluster)
    await announce(keeping, replace(epoch, signatures=epoch.signatures[::-1]), blobs)
    with pytest.raises(Untrusted, match="has not signed"):
        await keeping.keeper.sync()
    assert keeping.keeper.parts is None
    await announce(keeping, epoch, blobs)
    await keeping.keeper.sync()
    assert keeping.keeper.parts is not None


# keys that no epoch can use


def spent(keeping: Keeping) -> SpentSealingKeys:
    return SpentSealingKeys(
        SealingKeys(keeping.directory),
        peer=keeping.world.identity.peer_id,
        shares=keeping.journal.shares,
        claims=keeping.claims,
        blobs=BlobStore(keeping.directory / "blobs"),
        projection=keeping.world.projection,
        clock=LoopClock(),
    )


async def test_keys_that_no_epoch_can_use_are_forgotten_and_no_others(keeping: Keeping) -> None:
    retired, skipped, journalled, of_others, lost, waiting, not_fetched, unpublished = map(Epoch, range(1, 9))
    keys, me, blobs = SealingKeys(keeping.directory), keeping.world.identity, BlobStore(keeping.directory / "blobs")
    for number in range(1, 9):
        keys.make(Epoch(number))
        if number not in (skipped, unpublished):
            epoch, _ = published(*(others() if number == of_others else (me.peer_id, others()[0])), number=number)
            keeping.name(epoch, number=number, active=number != retired)
            if number != not_fetched:
                blobs.put(encode(epoch))
    keeping.journal.shares.put(journalled, share(1))
    keeping.world.register(me, name="node-1", journals=((lost, b"another journal."),))
    sweep = spent(keeping)
    await sweep.sync()
    await asyncio.sleep(KEPT_S - 1)
    await sweep.sync()
    assert set(range(1, 9)) - set(keys.epochs()) == {journalled}
    await asyncio.sleep(2)
    await sweep.sync()
    assert keys.epochs() == [waiting, not_fetched, unpublished]


async def test_a_retirement_that_the_chain_takes_back_costs_no_key(keeping: Keeping) -> None:
    keys, sweep = SealingKeys(keeping.directory), spent(keeping)
    keys.make(FIRST)
    epoch, _ = published(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    for active in (False, True, False):
        keeping.name(epoch, active=active)
        await sweep.sync()
        await asyncio.sleep(KEPT_S - 1)
    assert keys.epochs() == [1]
