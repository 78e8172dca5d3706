"""A node that was reset takes the templates of that time as run, and no later one."""

import asyncio
from contextlib import closing
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from bench.made_up import NAMESPACE, in_virtual_time, made_up_cluster
from tests.doubles.clocks import HandClock
from veil.base.identity import Identity
from veil.base.types import Secret
from veil.cluster.chain.standstill import Standstill
from veil.model.store.journal import open_journal
from veil.model.wire.codec import encode, sha256
from veil.model.wire.objects import KINDS, Envelope, object_id
from veil.model.wire.steering import Steering
from veil.node.rollback.capability import LIST_S
from veil.node.rollback.forgotten_runs import ForgottenRuns
from veil.node.rollback.reset import REQUEST, RESTORED, reset_if_requested

OLD, NEW = object_id(NAMESPACE, "old"), object_id(NAMESPACE, "new")


def start_after(directory, event):
    """Does what the node's command does first, in a directory that a node has used."""
    Identity(Secret(sha256(b"home"))).save(directory / "peer.key")
    (directory / "store.db").touch()
    if event != "lost journal":
        open_journal(directory).close()
    if event in ("rollback", "restore"):
        (directory / REQUEST).write_bytes(RESTORED if event == "restore" else b"")
    reset_if_requested(directory, HandClock())
    (directory / "peer.key").unlink()  # the made-up cluster saves it again


def apply(cluster, name, generation=1):
    """Writes a template at block 1, as a state channel does while the chain makes no block."""
    envelope = Envelope(
        kind="Workload", namespace=NAMESPACE, name=name, uid=bytes(16), unshared=True, steering=Steering(once=True)
    )
    row = cluster._row(KINDS["Workload"], envelope.object_id, encode(envelope))
    row = replace(row, generation=generation, template_generation=generation, template_block=1)
    cluster.write(lambda writer: writer.put_object(row))


def restarted(cluster):
    local = cluster.parts.local
    return ForgottenRuns(local.identity.peer_id, local.journal.counters, cluster.parts.state.projection)


@pytest.mark.parametrize("event", ["restart", "rollback", "restore", "lost journal"])
def test_only_the_templates_of_the_first_complete_view_count_as_run(tmp_path, event):
    is_reset = event != "restart"

    async def run():
        async with made_up_cluster(tmp_path, 3) as cluster:
            has_run = cluster.parts.replicas.placement.has_run
            apply(cluster, "old")
            assert has_run(OLD, 1) == is_reset
            await asyncio.sleep(LIST_S + 1)
            apply(cluster, "new")
            await asyncio.sleep(LIST_S + 1)
            for knows in (has_run, restarted(cluster).has):
                assert (knows(OLD, 1), knows(OLD, 2), knows(NEW, 1)) == (is_reset, False, False)

    start_after(tmp_path, event)
    in_virtual_time(run())


def test_an_old_view_lists_nothing_and_the_list_ends_with_its_templates(tmp_path):
    async def run():
        async with made_up_cluster(tmp_path, 3) as cluster:
            cluster.parts.writers.channel._reach_head.return_value = False
            await asyncio.sleep(LIST_S + 1)
            runs = restarted(cluster)
            assert runs.has(NEW, 1)
            apply(cluster, "old")
            await runs.make_list(AsyncMock(return_value=False), owns=lambda namespace: False)
            runs.sweep()
            assert (runs.has(OLD, 1), runs.has(NEW, 1)) == (True, False)
            apply(cluster, "old", generation=2)
            await cluster.parts.rollback._sweep()

    start_after(tmp_path, "rollback")
    in_virtual_time(run())
    with closing(open_journal(tmp_path)) as journal:
        assert journal.counters.under("forgotten-runs/") == {}


def test_the_own_copy_of_the_chain_has_to_have_heard_the_others(tmp_path):
    async def run():
        async with made_up_cluster(tmp_path, 3) as cluster:
            cluster.parts.rollback._has_own_chain = True
            await asyncio.sleep(LIST_S + 1)
            apply(cluster, "old")
            cluster.parts.state.follower.is_chain_live = lambda: True
            await asyncio.sleep(LIST_S + 1)
            assert (restarted(cluster).has(OLD, 1), restarted(cluster).has(NEW, 1)) == (True, False)

    start_after(tmp_path, "rollback")
    in_virtual_time(run())


def test_what_looks_like_a_standstill_lists_nothing(tmp_path):
    async def run():
        async with made_up_cluster(tmp_path, 3) as cluster:
            cluster.parts.rollback._has_own_chain = True
            cluster.parts.local.chain.set_standstill_source(lambda: Standstill(block=1))
            await asyncio.sleep(LIST_S + 1)
            assert cluster.parts.state.follower.standstill is not None
            apply(cluster, "old")
            assert restarted(cluster).has(OLD, 1)

    start_after(tmp_path, "rollback")
    in_virtual_time(run())
