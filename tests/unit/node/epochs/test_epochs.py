"""Key epochs: what is published comes back, and what is not what the chain names is not worked with."""

import asyncio
from dataclasses import replace

import pytest

from tests.doubles.mesh.faults import Hold
from tests.unit.node.epochs.keeping import FakeChild, Keeping
from tests.unit.node.epochs.published import MATERIAL, SECRET, others, published, sealed_to, share
from veil.base.identity import Identity
from veil.base.types import Digest, Epoch, Figures
from veil.errors import CiphertextInvalid, ClassUnreachable, ConfigInvalid, FheUnavailable, Untrusted
from veil.model.wire.codec import encode, sha256
from veil.node.epochs.evaluating import BUSY_RETRY_S, EVALUATOR_RETRY_S
from veil.node.epochs.keeper import OVERLAP_S
from veil.node.epochs.share_ownership import ShareClaims, ShareOwner
from veil.secrecy.ceremony.publication import material_digests, material_of, publication
from veil.secrecy.fhe.encryption import publickey
from veil.secrecy.fhe.keys.ceremony import CeremonyResult

pytestmark = pytest.mark.looptime


# publication


def test_what_is_published_comes_back() -> None:
    first, second = Identity.generate(), Identity.generate()
    epoch, blobs = published(first.peer_id, second.peer_id)
    assert all(sha256(content) == digest for digest, content in blobs.items())
    assert material_of(epoch, blobs) == MATERIAL
    assert blobs[sha256(encode(epoch))] == encode(epoch)
    assert first.open(blobs[Digest(epoch.shares[0])]) == share(1).reveal()
    with pytest.raises(Untrusted):
        second.open(blobs[Digest(epoch.shares[0])])


def test_no_share_is_published_bare() -> None:
    _, blobs = published(*others())
    assert not any(share(member).reveal()[100:200] in content for member in (1, 2) for content in blobs.values())


@pytest.mark.parametrize("index", range(4))
def test_a_blob_that_is_missing_or_another_is_refused(index: int) -> None:
    epoch, blobs = published(*others())
    digest = material_digests(epoch)[index]
    with pytest.raises(Untrusted):
        material_of(epoch, blobs | {digest: b"another"})
    with pytest.raises(Untrusted):
        material_of(epoch, {known: content for known, content in blobs.items() if known != digest})


# the keeper


async def test_a_node_outside_the_committee_encrypts_and_evaluates_nothing(keeping: Keeping) -> None:
    await keeping.publish(*others())
    await keeping.keeper.sync()
    (parts,) = keeping.heard
    assert parts is not None
    assert (keeping.keeper.problem, parts.evaluator, parts.decryptor) == ("", None, None)
    assert keeping.keeper.fhe.reason == "NotInCommittee"
    figures = Figures(cpu_milli=1, memory_bytes=1, disk_bytes=0, gpu_count=0)
    parts.encryptor.check_demand(parts.encryptor.demand(figures))
    await keeping.keeper.sync()
    assert len(keeping.heard) == 1, "once is enough"


async def test_only_the_committee_fetches_what_evaluating_needs(keeping: Keeping) -> None:
    mine = keeping.world.mesh
    outside = await keeping.publish(*others())
    await keeping.keeper.sync()
    assert {Digest(outside.public_key), Digest(outside.encoding)} == {
        wanted for wanted in material_digests(outside) if await mine.has(wanted)
    }
    inside = await keeping.publish(mine.peer_id, keeping.world.other.peer_id, number=2)
    await keeping.keeper.sync()
    fetched = [wanted for wanted in material_digests(inside) if await mine.has(wanted)]
    assert fetched == material_digests(inside)


async def test_each_evaluator_is_given_what_is_on_the_disk(keeping: Keeping, children: type[FakeChild]) -> None:
    epoch = await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    await keeping.keeper.sync()
    for wanted in material_digests(epoch):
        await keeping.world.far.drop(wanted)
    assert await children.started[0].read_again() == MATERIAL
    await keeping.world.mesh.drop(Digest(epoch.evaluation_keys))
    with pytest.raises(FheUnavailable, match="cannot be fetched"):
        await children.started[0].read_again()
    await keeping.world.far.put(MATERIAL.evaluation_keys)
    assert await children.started[0].read_again() == MATERIAL, "and what was lost there is fetched again"


async def test_a_member_opens_its_share_once_and_keeps_it(keeping: Keeping, children: type[FakeChild]) -> None:
    epoch = await keeping.publish(Identity.generate().peer_id, keeping.world.identity.peer_id)
    await keeping.keeper.sync()
    parts = keeping.keeper.parts
    assert parts is not None
    assert parts.decryptor is not None
    assert (parts.decryptor.member, len(children.started)) == (2, 1)  # type: ignore[attr-defined]
    kept = keeping.journal.shares.get(Epoch(1))
    assert kept == share(2)
    for mesh in (keeping.world.mesh, keeping.world.far):
        await mesh.drop(Digest(epoch.shares[1]))
    keeping.journal.close()
    keeping.restart()
    await keeping.keeper.sync()
    assert (keeping.keeper.problem, keeping.keeper.fhe.reason) == ("", "InClass")


async def test_a_lost_blob_is_a_problem_until_it_is_found(keeping: Keeping) -> None:
    epoch = await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    lost = Digest(epoch.evaluation_keys)
    await keeping.world.far.drop(lost)
    with pytest.raises(FheUnavailable):
        await keeping.keeper.sync()
    assert keeping.keeper.problem.startswith("FheUnavailable")
    assert lost.hex()[:16] in keeping.keeper.problem
    assert keeping.keeper.parts is None
    await keeping.world.far.put(MATERIAL.evaluation_keys)
    await keeping.keeper.sync()
    assert keeping.keeper.problem == ""


async def test_a_blob_with_other_bytes_is_refused(keeping: Keeping) -> None:
    epoch = await keeping.publish(*others())
    keeping.world.far.blobs[Digest(epoch.public_key)] = b"another key"
    with pytest.raises(Untrusted):
        await keeping.keeper.sync()
    assert keeping.keeper.problem.startswith("DigestMismatch")
    assert keeping.heard == []


async def test_the_wrong_public_key_file_is_refused_and_the_right_one_is_taken(keeping: Keeping) -> None:
    await keeping.publish(*others())
    path = keeping.directory / "public.key"
    keeper = keeping.made(path)
    with pytest.raises(ConfigInvalid):
        await keeper.sync()
    path.write_bytes(b"another")
    with pytest.raises(Untrusted):
        await keeper.sync()
    assert f"VEIL_ZAMA_PUBLICKEY_FILE: {path}" in keeper.problem
    assert sha256(MATERIAL.public_key) in keeping.world.mesh.blobs, "`veil key public` writes it from there"
    assert keeping.heard == []
    path.write_bytes(MATERIAL.public_key)
    await keeper.sync()
    assert keeper.problem == ""
    path.write_bytes(publickey.generate(SECRET, 2.0**-49.9, 2).to_bytes() + MATERIAL.public_key)
    other = keeping.made(path)
    await other.sync()
    assert other.problem == ""


async def test_an_epoch_of_another_number_or_without_all_shares_is_refused(keeping: Keeping) -> None:
    me, other = keeping.world.identity.peer_id, keeping.world.other.peer_id
    await keeping.publish(me, other, change={"epoch": 7})
    with pytest.raises(Untrusted):
        await keeping.keeper.sync()
    await keeping.publish(me, other, change={"mode": "designated"})
    with pytest.raises(Untrusted):
        await keeping.keeper.sync()
    await keeping.publish(me, other, change={"shares": ()})
    with pytest.raises(Untrusted):
        await keeping.keeper.sync()


async def test_a_member_out_of_class_abstains_says_so_and_stays_in_the_epoch(keeping: Keeping, children: type[FakeChild]) -> None:
    await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    assert keeping.keeper.fhe == (False, "EpochMissing", keeping.keeper.problem)
    children.error = ClassUnreachable("another known answer")
    for _ in range(3):
        await keeping.keeper.sync()
    assert [child.running for child in children.started] == [False], "tried once, and no process is left"
    parts = keeping.keeper.parts
    assert parts is not None
    assert (keeping.keeper.problem, parts.evaluator, parts.decryptor is not None) == ("", None, True)
    assert keeping.keeper.fhe == (False, "ClassUnreachable", "this member abstains: another known answer")
    assert keeping.keeper.abstains == 1
    children.error = None
    await asyncio.sleep(EVALUATOR_RETRY_S + 1)
    await keeping.keeper.sync()
    assert keeping.heard[-1] is not None
    assert keeping.heard[-1].evaluator is children.started[-1]
    assert keeping.keeper.fhe == (True, "InClass", "kernel evaluates")
    await keeping.keeper.close()
    assert not children.started[-1].running
    assert keeping.heard[-1] is None


async def test_an_evaluator_that_was_killed_is_shown_and_started_again(keeping: Keeping, children: type[FakeChild]) -> None:
    await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    await keeping.keeper.sync()
    children.started[0].running = False
    assert keeping.keeper.fhe.reason == "EvaluatorAway"
    await keeping.keeper.sync()
    assert keeping.keeper.fhe == (True, "InClass", "kernel evaluates")
    assert len(keeping.heard) == 1, "it is the same evaluator: nobody has to be told"
    children.started[0].running, children.error = False, FheUnavailable("no memory")
    await keeping.keeper.sync()
    assert keeping.keeper.fhe == (False, "EvaluatorAway", "this member abstains: no memory")
    assert keeping.keeper.abstains == 0, "it may be back in a moment, and somebody may have ended it"
    assert keeping.heard[-1] is not None
    assert keeping.heard[-1].evaluator is None


async def test_a_member_whose_machine_was_busy_is_back_within_seconds(keeping: Keeping, children: type[FakeChild]) -> None:
    await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    children.error = FheUnavailable("the evaluator gave no answer in 60 s")
    await keeping.keeper.sync()
    for attempts, pause_s in ((2, BUSY_RETRY_S), (3, 2 * BUSY_RETRY_S), (4, 4 * BUSY_RETRY_S)):
        await asyncio.sleep(pause_s - 1)
        await keeping.keeper.sync()
        assert len(children.started) == attempts - 1, "each pause is longer"
        await asyncio.sleep(2)
        await keeping.keeper.sync()
        assert len(children.started) == attempts
    children.error = None
    await asyncio.sleep(8 * BUSY_RETRY_S + 1)
    await keeping.keeper.sync()
    assert keeping.keeper.fhe == (True, "InClass", "kernel evaluates")


async def test_an_evaluator_that_fails_beyond_help_leaves_no_process(keeping: Keeping, children: type[FakeChild]) -> None:
    await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    children.error = CiphertextInvalid("no circuit")
    with pytest.raises(CiphertextInvalid):
        await keeping.keeper.sync()
    assert [child.running for child in children.started] == [False]
    assert keeping.heard == []


async def test_an_unusable_key_is_found_before_a_process_is_started(keeping: Keeping, children: type[FakeChild]) -> None:
    bad = replace(MATERIAL, public_key=b"no key")
    peers = (keeping.world.identity.peer_id, keeping.world.other.peer_id)
    epoch, blobs = publication(CeremonyResult(bad, sealed_to(*peers)), peers)
    for content in blobs.values():
        await keeping.world.far.put(content)
    keeping.name(epoch)
    with pytest.raises(CiphertextInvalid):
        await keeping.keeper.sync()
    assert children.started == []


async def test_a_retired_epoch_is_worked_with_no_more(keeping: Keeping) -> None:
    epoch = await keeping.publish(*others())
    await keeping.keeper.sync()
    keeping.name(epoch, active=False)
    await keeping.keeper.sync()
    assert (keeping.heard[-1], keeping.keeper.problem) == (None, "the registry has no active key epoch")
    keeping.name(epoch)
    await keeping.keeper.sync()
    assert keeping.heard[-1] is not None


async def test_the_problem_is_there_while_the_first_epoch_is_being_fetched(keeping: Keeping) -> None:
    await keeping.publish(*others())
    hold = keeping.world.network.afflict(Hold())
    task = asyncio.create_task(keeping.keeper.sync())
    await asyncio.sleep(1)
    assert keeping.keeper.problem
    hold.heal()
    await task


# the journal that took a share


async def test_a_share_waits_until_the_registry_names_the_journal(keeping: Keeping, children: type[FakeChild]) -> None:
    keeping.registry_answers = False
    await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    for _ in range(2):
        with pytest.raises(FheUnavailable, match="journal"):
            await keeping.keeper.sync()
    assert (keeping.journal.shares.epochs(), children.started) == ([], [])
    keeping.registry_answers = True
    keeping.say()
    await keeping.keeper.sync()
    assert keeping.keeper.fhe.reason == "InClass"


async def test_a_member_that_lost_its_journal_does_not_decrypt_again_in_that_epoch(
    keeping: Keeping, children: type[FakeChild]
) -> None:
    me, other = keeping.world.identity.peer_id, keeping.world.other.peer_id
    await keeping.publish(me, other)
    await keeping.keeper.sync()
    await keeping.keeper.close()
    keeping.lose_journal()
    await keeping.keeper.sync()
    parts = keeping.keeper.parts
    assert parts is not None
    assert (parts.decryptor, parts.evaluator, keeping.keeper.problem) == (None, None, "")
    assert (keeping.keeper.fhe.reason, keeping.keeper.abstains) == ("JournalLost", 1)
    assert (len(children.started), keeping.journal.shares.epochs()) == (1, [])
    keeping.say()
    await keeping.keeper.close()
    keeping.lose_journal()
    await keeping.keeper.sync()
    assert keeping.keeper.fhe.reason == "JournalLost", "what it publishes later keeps the name of the journal that was lost"


async def test_the_next_epoch_is_open_to_the_new_journal(keeping: Keeping) -> None:
    me, other = keeping.world.identity.peer_id, keeping.world.other.peer_id
    first = await keeping.publish(me, other)
    await keeping.keeper.sync()
    keeping.lose_journal()
    await keeping.keeper.sync()
    await keeping.publish(me, other, number=2)
    keeping.name(first, active=False)
    await keeping.keeper.sync()
    assert keeping.keeper.parts is not None
    assert (keeping.keeper.parts.key_epoch.epoch, keeping.keeper.fhe.reason) == (2, "InClass")
    keeping.say()
    assert keeping.claims.journals_to_publish() == ((2, keeping.journal.id),), "a retired epoch's claim is of no use to anybody"


async def test_nothing_is_claimed_before_the_chain_was_read(keeping: Keeping) -> None:
    """A node that replays the chain sees its own old entries first: what they lack, a later one may have."""
    keeping.caught_up = False
    await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    with pytest.raises(FheUnavailable):
        await keeping.keeper.sync()
    assert keeping.claims.journals_to_publish() == ()
    keeping.world.register(keeping.world.identity, name="node-1", journals=((1, b"another journal."),))
    keeping.caught_up = True
    await keeping.keeper.sync()
    assert keeping.keeper.fhe.reason == "JournalLost"


async def test_the_tests_notice_a_member_that_trusts_any_journal(
    keeping: Keeping, children: type[FakeChild], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A broken twin: without the registry's word, the lost journal's share is used again."""
    monkeypatch.setattr(ShareClaims, "owner_of", lambda self, epoch: ShareOwner.OURS)
    with pytest.raises(AssertionError):
        await test_a_member_that_lost_its_journal_does_not_decrypt_again_in_that_epoch(keeping, children)


# rotation


async def test_the_next_epoch_is_prepared_while_the_active_one_works(keeping: Keeping, children: type[FakeChild]) -> None:
    me, other = keeping.world.identity.peer_id, keeping.world.other.peer_id
    first = await keeping.publish(me, other)
    await keeping.keeper.sync()
    assert keeping.keeper.prepared == (True, "NoNextEpoch", "")
    await keeping.publish(me, other, number=2)
    await keeping.keeper.sync()
    working, prepared = keeping.keeper.parts, keeping.keeper.next_parts
    assert working is not None
    assert prepared is not None
    assert (working.key_epoch.epoch, prepared.key_epoch.epoch) == (1, 2)
    assert [child.running for child in children.started] == [True, True]
    assert keeping.keeper.prepared == (True, "Prepared", "epoch 2")
    keeping.name(first, active=False)
    await keeping.keeper.sync()
    assert keeping.keeper.parts is prepared, "everything was there already"
    assert keeping.keeper.last_parts is working
    assert len(children.started) == 2


async def test_the_last_epochs_evaluator_ends_after_the_overlap(keeping: Keeping, children: type[FakeChild]) -> None:
    me, other = keeping.world.identity.peer_id, keeping.world.other.peer_id
    first = await keeping.publish(me, other)
    await keeping.publish(me, other, number=2)
    await keeping.keeper.sync()
    keeping.name(first, active=False)
    await keeping.keeper.sync()
    await asyncio.sleep(OVERLAP_S - 1)
    await keeping.keeper.sync()
    assert [child.running for child in children.started] == [True, True]
    await asyncio.sleep(2)
    await keeping.keeper.sync()
    assert [child.running for child in children.started] == [False, True]
    assert keeping.keeper.last_parts is None


async def test_there_are_never_more_than_two_evaluators(keeping: Keeping, children: type[FakeChild]) -> None:
    me, other = keeping.world.identity.peer_id, keeping.world.other.peer_id
    epochs = [await keeping.publish(me, other, number=number) for number in range(1, 5)]
    for number in range(1, 5):
        for _ in range(3):
            await keeping.keeper.sync()
            assert sum(child.running for child in children.started) <= 2
            assert keeping.keeper.parts is not None
            assert keeping.keeper.parts.key_epoch.epoch == number
        keeping.name(epochs[number - 1], active=False, number=number)
        await asyncio.sleep(1)
    await keeping.keeper.close()
    assert not any(child.running for child in children.started)


async def test_a_next_epoch_that_is_not_complete_is_shown_and_keeps_nothing_from_working(keeping: Keeping) -> None:
    await keeping.publish(*others())
    await keeping.keeper.sync()
    epoch = await keeping.publish(*others(), number=2)
    await keeping.world.far.drop(Digest(epoch.public_key))
    await keeping.world.mesh.drop(Digest(epoch.public_key))
    with pytest.raises(FheUnavailable):
        await keeping.keeper.sync()
    assert (keeping.keeper.problem, keeping.keeper.prepared.reason) == ("", "NotPrepared")
    assert keeping.keeper.parts is not None
    assert keeping.keeper.next_parts is None
    keeping.name(epoch, active=False, number=2)
    await keeping.keeper.sync()
    assert keeping.keeper.prepared.reason == "NoNextEpoch"


async def test_a_retired_epoch_does_not_stand_in_for_one_that_is_not_complete(keeping: Keeping) -> None:
    first = await keeping.publish(*others())
    await keeping.keeper.sync()
    epoch = await keeping.publish(*others(), number=2)
    for mesh in (keeping.world.mesh, keeping.world.far):
        await mesh.drop(Digest(epoch.encoding))
    keeping.name(first, active=False)
    with pytest.raises(FheUnavailable):
        await keeping.keeper.sync()
    assert keeping.heard[-1] is None
    await keeping.world.far.put(MATERIAL.encoding)
    await keeping.keeper.sync()
    assert keeping.heard[-1] is not None
    assert keeping.heard[-1].key_epoch.epoch == 2
