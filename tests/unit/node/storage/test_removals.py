"""No loop of a node removes anything because an incomplete view lacks it."""

import asyncio
import re
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock, Mock, PropertyMock, patch

import pytest

import veil
from bench.made_up import NAMESPACE, in_virtual_time, made_up_cluster
from tests.doubles.clocks import LoopClock
from tests.unit.secrecy.access.whole_node import whole_node
from veil.errors import ChainUnavailable
from veil.model.store.projection import Projection
from veil.model.wire.objects import Envelope
from veil.node.chain_follower import ChainFollower
from veil.node.channel import ChannelSwitch
from veil.node.duties import INCOMPLETE_S, PRUNE_S, Duties

REMOVES = re.compile(
    r"\.unlink\(|remove_tree|rmtree|\.drop\(|(?<!store)\._?delete(_object)?\(|delete_pool\(|\._\w+\.(remove|forget)\("
)
READS_VIEW = re.compile(r"[pP]rojection|ObjectStore|ObjectReader|FeatureStore|FeaturePorts|KeptData|\.view\b")

BY_ABSENCE = {
    "host/agent/volumes/data_directories.py": "data of deleted claims",
    "features/kubernetes_member/instances/claims.py": "data of deleted claims",
    "secrecy/objects/names/keys.py": "unused name keys",
    "features/backups/node/leftovers.py": "leftovers of backups",
    "secrecy/objects/sweep.py": "unnamed contents",
    "node/homes/keeper.py": "kept names",
    "node/homes/keys.py": "unused home keys",
    "node/updates/keeper.py": "kept keys",
    "node/rollback/keeper.py": "kept bookmarks and forgotten runs",
    "node/rollback/forgotten_runs.py": "kept bookmarks and forgotten runs",
}
"""The modules that remove what the view lacks, each with its loop."""

OTHERS = {
    "it carries out a caller's deletion": "cluster/channel/standby/transactions.py cluster/channel/writing.py node/channel.py "
    "secrecy/objects/writer.py secrecy/objects/writing/deletion.py secrecy/objects/claims/writer.py node/ports/store.py",
    "it follows a caller's write of a new object": "features/backups/api.py",
    "it needs the record of a deletion or retirement": "cluster/channel/settling.py node/epochs/retired.py "
    "node/epochs/spent_keys.py",
    "it asks for a complete view before such a deletion": "node/records/endings.py node/owners/collector.py "
    "node/records/claim_endings.py",
    "it needs the ledgers, and the replica's append": "secrecy/placement/committee/single_runs.py",
    "only the chain has namespaces and epochs, and the node has read it": "secrecy/access/role_book.py node/renewal/seat.py",
    "the Namespace, which only the chain has, says that it has ended": "secrecy/objects/restrictions/book.py "
    "secrecy/objects/restrictions/writing.py",
    "it follows the node's bindings": "node/instances/updated_objects.py secrecy/placement/winner/holdings.py "
    "features/kubernetes_member/instances/agent.py",
    "a home node makes it again": "secrecy/objects/demands.py features/place_pools/capability.py",
    "it writes the view": "cluster/chain/events/projector.py model/store/projection.py model/store/writer.py "
    "cluster/channel/ledgers.py cluster/channel/reviewing.py",
    "it forgets only in memory": "features/task_pools/records.py secrecy/objects/replication.py "
    "secrecy/placement/committee/member.py secrecy/placement/gate/holders.py node/instances/former_holders.py "
    "secrecy/placement/coordinator/coordinator.py",
}
"""Why the other modules that read the view and remove something need no such loop."""


def test_each_module_that_reads_the_view_and_removes_is_listed():
    root = Path(veil.__file__).parent
    removing = set()
    for path in root.rglob("*.py"):
        name = str(path.relative_to(root))
        if not name.startswith(("cli/", "api/")) and REMOVES.search(text := path.read_text()) and READS_VIEW.search(text):
            removing.add(name)
    assert removing == {*BY_ABSENCE, *" ".join(OTHERS.values()).split()}, "give its loop removes=True, or say why it needs none"


@pytest.mark.looptime
async def test_each_loop_waits_for_the_view_that_it_needs(tmp_path):
    async with whole_node(tmp_path) as whole:
        duties = Duties(whole.node)
        whole.node.forward.loops = duties.loops()
        whole.node.state.follower.caught_up = True
        assert {loop.name for loop in duties.table if loop.removes} == set(BY_ABSENCE.values())
        assert [loop.name for loop in duties.table if loop.all_signers] == ["data of deleted claims"]
        for has_ledgers in (False, True):
            with patch.object(ChannelSwitch, "has_ledgers", PropertyMock(return_value=has_ledgers)):
                for loop in duties.table:
                    work = AsyncMock()
                    await duties._guard_with_chain(replace(loop, work=work))()  # its chain does not answer
                    assert work.called == (not loop.removes and (has_ledgers or not loop.needs_chain)), loop.name


@pytest.mark.long(in_ci=True)
def test_a_running_node_keeps_unnamed_files_until_its_view_is_complete(tmp_path):
    async def run():
        async with made_up_cluster(tmp_path, 3) as cluster:
            reach_head = cluster.parts.writers.channel._reach_head
            reach_head.return_value = False
            files = [tmp_path / name for name in ("claims/a/.left", "home-keys/a", "standby-keys/a", "standby-names/a")]
            for path in files:
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text("1")
            await asyncio.sleep(PRUNE_S + 1)
            assert [path for path in files if path.exists()] == files
            reach_head.return_value = True
            await asyncio.sleep(INCOMPLETE_S + 1)
            assert [path for path in files if path.exists()] == []

    in_virtual_time(run())


def test_a_cronjob_is_gone_only_if_a_complete_view_lacks_it(tmp_path):
    async def run():
        async with made_up_cluster(tmp_path, 3) as cluster:
            is_gone = cluster.parts.writers.endings._is_cronjob_gone
            cluster.write(cluster._anchor(Envelope(kind="CronJob", namespace=NAMESPACE, name="unread", uid=bytes(16))))
            assert not await is_gone(NAMESPACE, "unread")
            assert await is_gone(NAMESPACE, "deleted")
            cluster.parts.writers.channel._reach_head.return_value = False
            assert not await is_gone(NAMESPACE, "deleted")

    in_virtual_time(run())


@pytest.mark.looptime
@pytest.mark.parametrize(
    ("head", "failure", "is_reached"),
    [(Mock(rv=0), "", True), (Mock(rv=1), "", False), (ChainUnavailable("off"), "", False), (Mock(rv=0), "it catches up", False)],
)
async def test_a_node_that_had_caught_up_asks_for_the_head_again(head, failure, is_reached):
    projection = Projection(None, bytes(32))
    follower = ChainFollower(Mock(head=AsyncMock(side_effect=[head]), looked_s=0.0), projection, LoopClock())
    follower.caught_up = True
    follower.last_read_failure = lambda: failure
    assert await follower.reach_head() == is_reached
    projection.close()


@pytest.mark.looptime
@pytest.mark.parametrize(("rv", "clock_problem", "is_reached"), [(5, "", True), (4, "", False), (5, "old blocks", False)])
async def test_an_endpoint_that_lags_confirms_nothing(rv, clock_problem, is_reached):
    projection = Mock(head=lambda: (5, b""), wait_until=AsyncMock())
    follower = ChainFollower(Mock(head=AsyncMock(return_value=Mock(rv=rv)), looked_s=0.0), projection, LoopClock())
    follower.caught_up = True
    with patch.object(ChainFollower, "clock_problem", clock_problem):
        assert await follower.reach_head() == is_reached
