"""Members remove the parts that nothing names, and none that anything may still need."""

import errno
from dataclasses import replace
from itertools import count
from pathlib import Path

import msgspec
import pytest

from tests.doubles.api import a_gitsource, a_workload
from tests.unit.model.wire.examples import example
from tests.unit.secrecy.objects.sweeping import TEN_MINUTES_S, Sweeps
from tests.unit.secrecy.objects.world import EPOCH, HELLO, cluster, envelope_of, valid
from veil.cluster.mesh.part_files import PARTS
from veil.model.store.deleted_claims import HELD_S
from veil.model.store.tables import UNDO_S
from veil.model.store.transcripts import TRANSCRIPT_RETENTION_S, Transcripts
from veil.model.wire.codec import canonical, encode
from veil.model.wire.objects import KINDS, Annex, Body, DemandEnvelope, Envelope, Resources, SealedName, object_id
from veil.model.wire.placement.rounds import LeafBatch, Open, Transcript
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.model.wire.steering import Steering
from veil.secrecy.objects import sweep
from veil.secrecy.objects.sweep import KEPT_S, SWEEP_S, UNCLAIMED_S, digests_in

WORKLOAD = KINDS["Workload"]
PART = encode(Annex(object_id=HELLO))


@pytest.fixture
async def sweeps(tmp_path):
    async with cluster() as world:
        yield Sweeps(world, tmp_path)


async def store(sweeps, content=PART):
    return (await sweeps.world.first.writer.copies.keep([content], ()))[0]


async def name(sweeps, digest, kind="Workload", **fields):
    envelope = Envelope(kind=kind, namespace="default", name="hello", uid=bytes(16), template=digest, **fields)
    await sweeps.world.first.chain.apply_object(KINDS[kind], HELLO, 0, encode(envelope))
    await sweeps.world.settle()


async def release(sweeps, content=PART, kind="Workload", **fields):
    digest = await store(sweeps, content)
    await name(sweeps, digest, kind, **fields)
    await sweeps.world.first.chain.delete_object(KINDS[kind], HELLO, 1)
    await sweeps.world.settle()
    return digest


async def test_a_deleted_workload_s_figures_and_demand_go_in_ten_minutes(sweeps, monkeypatch):
    monkeypatch.setattr(sweep, "REMOVED_AT_ONCE", 2)
    node = sweeps.world.first
    before = sweeps.stored()
    live = await node.writer.apply(valid(a_workload()), None)
    written = sweeps.stored()
    parts = envelope_of(node).resources, node.writer.demands.find(HELLO, EPOCH).demand
    await sweeps.run()
    await node.writer.delete(live)
    await sweeps.run(TEN_MINUTES_S - SWEEP_S)
    assert sweeps.stored() == written
    await sweeps.run(SWEEP_S)
    assert list(map(sweeps.copies, parts)) == [0, 0]
    await sweeps.run(after_s=UNCLAIMED_S)
    assert sweeps.stored() == before


async def test_only_the_present_version_s_parts_stay(sweeps):
    await sweeps.world.first.writer.apply(valid(a_workload()), None)
    live = None
    stored = [sweeps.stored()[1]]
    for commit in "abc":
        live = await sweeps.world.first.writer.apply(valid({**a_gitsource(), "status": {"lastAppliedCommit": commit * 40}}), live)
        stored.append(sweeps.stored()[1])
    await sweeps.run(after_s=UNCLAIMED_S)
    assert sweeps.stored()[1] == stored[0] | (stored[3] - stored[2])


async def left_before_a_restart(sweeps):
    digest = await release(sweeps)
    sweeps.restart()
    return digest


async def stored_again(sweeps):
    await release(sweeps)
    await sweeps.run(KEPT_S)
    return await store(sweeps)


async def a_body(sweeps):
    return await release(sweeps, encode(Body(spec={"shared": True})))


async def undone_by_a_reorg(sweeps):
    await name(sweeps, digest := await store(sweeps))
    sweeps.finality = "a level that no block reaches"
    sweeps.world.ledger.reorg(1)
    sweeps.world.ledger.mine()
    sweeps.world.ledger.mine()
    await sweeps.world.settle()
    sweeps.finality = "latest"
    return digest


@pytest.mark.parametrize("make", [store, left_before_a_restart, stored_again, a_body, undone_by_a_reorg])
async def test_a_part_that_a_write_may_yet_name_waits_for_days_also_over_restarts(sweeps, make):
    digest = await make(sweeps)
    await sweeps.run(after_s=UNCLAIMED_S - 2 * TEN_MINUTES_S)
    assert sweeps.copies(digest) == 3
    sweeps.restart()
    await sweeps.run()
    assert sweeps.copies(digest) == 0


async def test_a_transaction_that_a_long_standstill_held_back_finds_its_parts(sweeps):
    digest = await store(sweeps)
    await sweeps.run()
    sweeps.stands = True
    await sweeps.run(after_s=2 * UNCLAIMED_S)
    sweeps.stands = False
    await sweeps.run(KEPT_S)
    await name(sweeps, digest)
    await sweeps.run()
    assert sweeps.copies(digest) == 3


async def test_after_a_time_without_a_complete_view_the_wait_begins_again(sweeps):
    digest = await store(sweeps)
    await sweeps.run()
    await sweeps.run(KEPT_S, after_s=2 * UNCLAIMED_S)
    assert sweeps.copies(digest) == 3


async def test_a_deletion_that_is_not_final_counts_once_it_cannot_be_undone(sweeps):
    digest = await release(sweeps)
    sweeps.finality = "a level that no block reaches"
    await sweeps.run(UNDO_S)
    assert sweeps.copies(digest) == 3
    await sweeps.run(SWEEP_S)
    assert sweeps.copies(digest) == 0


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_both_a_ledger_and_the_chain_behind_it_keep_their_parts(sweeps, is_deleted):
    projection = sweeps.world.first.projection
    await name(sweeps, old := await store(sweeps))
    new = await store(sweeps, encode(Annex(object_id=HELLO, salt=b"new")))
    row = projection.object(WORKLOAD, HELLO)
    projection.put_ahead([replace(row, generation=9, envelope=b"" if is_deleted else row.envelope.replace(old, new))])
    await sweeps.run(after_s=UNCLAIMED_S)
    assert (old in sweeps.folders[0], new in sweeps.folders[0]) == (True, not is_deleted)


async def test_a_deleted_claim_keeps_its_parts_for_seven_days_of_the_chain(sweeps):
    digest = await release(sweeps, kind="PersistentVolumeClaim", steering=Steering(places=("a" * 32,)))
    for seconds, copies in ((HELD_S - 100, 3), (100, 0)):
        sweeps.makes_blocks = False
        sweeps.world.ledger.advance(seconds)
        sweeps.world.ledger.mine()
        await sweeps.run(after_s=UNCLAIMED_S)
        assert sweeps.copies(digest) == copies


@pytest.mark.parametrize("form", [Open, *Open.__subclasses__()])
async def test_a_demand_stays_as_long_as_a_member_s_transcript(sweeps, tmp_path, form):
    digest = await release(sweeps)
    opened, transcript = (example(msgspec.inspect.type_info(kind), count(1)) for kind in (form, Transcript))
    signed = msgspec.structs.replace(transcript.open, body=encode(msgspec.structs.replace(opened, demand=digest)))
    Transcripts(tmp_path / "kept", sweeps.clock).keep(bytes(16), "member", msgspec.structs.replace(transcript, open=signed))
    (tmp_path / "kept" / "damaged.member").write_bytes(b"?")
    restarted = Transcripts(tmp_path / "kept", sweeps.clock)
    sweeps.audited.side_effect = restarted.demands
    await sweeps.run(after_s=TRANSCRIPT_RETENTION_S)
    assert sweeps.copies(digest) == 3
    restarted.prune()
    await sweeps.run(SWEEP_S)
    assert sweeps.copies(digest) == 0


@pytest.mark.parametrize("is_named", [False, True])
async def test_a_part_that_is_stored_or_named_during_the_pass_stays(sweeps, is_named):
    digest = await release(sweeps)

    async def meanwhile():
        sweeps.audited.side_effect = None
        await (name(sweeps, digest) if is_named else store(sweeps))
        return set()

    sweeps.audited.side_effect = meanwhile
    await sweeps.run()
    assert (sweeps.audited.called, sweeps.copies(digest)) == (True, 3)


@pytest.mark.parametrize("content", [b"evaluation keys", encode(LeafBatch(shard=0, sequence=1, leaves=(bytes(32),)))])
async def test_other_contents_stay_even_if_a_writer_named_them(sweeps, content):
    digest = await release(sweeps, content)
    await sweeps.run(after_s=UNCLAIMED_S)
    assert sweeps.copies(digest) == 3


async def test_an_envelope_of_a_later_release_keeps_its_parts(sweeps):
    digest = await store(sweeps)
    envelope = canonical(["veil/envelope.99", {"!new": [b"\x58\x20", digest]}])
    await sweeps.world.first.chain.apply_object(WORKLOAD, HELLO, 0, envelope)
    await sweeps.run(after_s=UNCLAIMED_S)
    assert sweeps.copies(digest) == 3


async def test_a_node_that_is_too_old_for_its_cluster_removes_nothing(sweeps):
    digest = await release(sweeps)
    await sweeps.world.first.chain.set_policy(write_policy(msgspec.structs.replace(NEW_CLUSTER, least_version=(99, 0, 0))))
    await sweeps.run(after_s=UNCLAIMED_S)
    assert sweeps.copies(digest) == 3


async def test_a_node_that_reads_another_cluster_s_registry_removes_nothing(sweeps, monkeypatch):
    digest = await release(sweeps)
    monkeypatch.setattr(sweeps.world.first.projection, "node", lambda peer: None)
    await sweeps.run(after_s=UNCLAIMED_S)
    assert sweeps.copies(digest) == 1


@pytest.mark.parametrize("form", [Envelope, *Envelope.RELEASED, DemandEnvelope])
def test_the_mark_finds_each_digest_field_of_an_envelope(form):
    envelope = example(msgspec.inspect.type_info(form), count(1))
    fields = [field.name for field in msgspec.inspect.type_info(form).fields if isinstance(field.type, msgspec.inspect.BytesType)]
    assert "resources" in fields
    for field in fields:
        assert b"\n" * 32 in digests_in(encode(msgspec.structs.replace(envelope, **{field: b"\n" * 32}))), field


def test_no_part_has_a_new_field_that_could_name_another():
    """The mark reads only envelopes. If a new field of a part names a part, the envelope has to name that too."""
    fields = {}
    for kind in (*PARTS, Resources, SealedName):
        fields[kind.__name__] = {
            field.name for field in msgspec.inspect.type_info(kind).fields if "BytesType" in repr(field.type)
        }
    assert fields == {
        "Body": set(),
        "Annex": {"unknown", "object_id", "salt"},
        "SealedPart": {"object_id", "box", "shares", "homes"},
        "Demand": {"object_id", "resources", "vector"},
        "Resources": {"unknown", "needs", "gpu", "filler"},
        "SealedName": {"unknown"},
    }


async def test_without_newer_blocks_only_released_parts_go(sweeps):
    sweeps.makes_blocks = False
    released = await release(sweeps)
    named_later = await store(sweeps, encode(Annex(object_id=HELLO, salt=b"new")))
    await sweeps.run(after_s=4 * UNCLAIMED_S)
    assert (sweeps.copies(released), sweeps.copies(named_later)) == (0, 3)


async def test_an_object_cannot_release_the_part_of_another(sweeps):
    digest = await release(sweeps, encode(Annex(object_id=object_id("default", "other"))))
    await sweeps.run()
    assert sweeps.copies(digest) == 3


@pytest.mark.parametrize("call", ["open", "unlink"])
async def test_a_file_on_a_bad_sector_holds_up_no_other(sweeps, tmp_path, monkeypatch, call):
    good = await store(sweeps)
    bad = await store(sweeps, encode(Annex(object_id=HELLO, salt=b"bad")))
    (tmp_path / "kept" / "unreadable.member").mkdir(parents=True)
    sweeps.audited.side_effect = Transcripts(tmp_path / "kept", sweeps.clock).demands
    real = getattr(Path, call)

    def failing(path, *arguments, **options):
        if path.name == bad.hex():
            raise OSError(errno.EIO, "Input/output error")
        return real(path, *arguments, **options)

    with monkeypatch.context() as patch:
        patch.setattr(Path, call, failing)
        await sweeps.run(after_s=UNCLAIMED_S)
    assert (sweeps.copies(good), sweeps.copies(bad)) == (0, 3)
