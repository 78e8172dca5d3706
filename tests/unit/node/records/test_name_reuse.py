"""An account that takes a deleted namespace's name gets nothing of what was sealed, stored or run under it."""

from dataclasses import dataclass, replace
from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from tests.doubles.chain.registry import FakeChain
from tests.unit.node.records.home import YOU, Home, a_home, claim, deployment
from tests.unit.secrecy.objects.world import namespace, valid
from tests.unit.secrecy.placement.simulator.doubles import MemoryJournal
from veil.api.targets import Options, parse_target
from veil.base.types import Address, Digest, Generation, LogOptions
from veil.errors import NotFound, Untrusted
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.store.journal import Binding
from veil.model.store.rows import ObjectRow
from veil.model.wire import compatibility
from veil.model.wire.objects import KINDS, object_id, read_envelope
from veil.node.duties import Duties
from veil.node.instances.claims import kept_data
from veil.node.instances.present_replicas import PresentReplicas
from veil.secrecy.objects.contents import Contents
from veil.secrecy.placement.winner.name_reuse import EnteredLives

pytestmark = pytest.mark.looptime

WEB, DEFAULT = object_id("default", "web"), object_id("default", "")


@dataclass
class Left:
    """Holds what any member could note of a namespace before its deletion."""

    rows: list[ObjectRow]
    bound: Binding
    mounts: list[str]


async def used_and_deleted(home: Home, data: str = "files") -> Left:
    await home.apply(claim(data), deployment("web", data))
    mounts = await home.start("web")
    assert mounts is not None
    left = Left(sorted(home.node.projection.objects(), key=lambda row: row.kind), home.binding("web"), mounts)
    await home.delete("Deployment", "web")
    await home.delete(KIND, data)
    await home.verbs.delete(YOU, parse_target("/api/v1/namespaces/default"), Options(), {})
    await home.read()
    return left


async def created_again(home: Home) -> None:
    await home.node.writer.apply(valid(namespace()), None)
    await home.read()


async def taken(home: Home, left: Left) -> None:
    """Another account anchors the same envelopes, and names the same home node."""
    stranger = FakeChain(home.world.ledger, Address("0x" + "22" * 20))
    home.world.ledger.state.restricted = False
    for row in left.rows:
        await stranger.apply_object(row.kind, row.object_id, Generation(0), row.envelope)
    await stranger.set_home_peers(DEFAULT[:16], (home.node.identity.peer_id,))
    await home.read()


def shows_template(home: Home) -> bool:
    return "template" in home.store.get("Workload", "default", "web")["spec"]


@pytest.mark.parametrize("history", ["first life", "later life", "later life before the update", "version lowered again"])
async def test_the_home_node_opens_no_part_for_the_next_owner(history: str) -> None:
    async with a_home(
        compatibility.PLACEMENT_RULES.since if history == "later life before the update" else compatibility.NAMESPACE_LIVES.since
    ) as home:
        if history.startswith("later life"):
            await used_and_deleted(home, "earlier")
            await created_again(home)
            await home.allow(compatibility.NAMESPACE_LIVES.since)
        left = await used_and_deleted(home)
        if history == "version lowered again":
            await home.allow(compatibility.PLACEMENT_RULES.since)
        await taken(home, left)
        assert not shows_template(home)
        envelope = read_envelope(next(row.envelope for row in left.rows if row.kind == KINDS["Workload"]))
        for part in (envelope.resources, envelope.template):
            with pytest.raises(Untrusted, match="another namespace of this name"):
                await Contents(home.node.mesh, home.node.identity, home.node.projection).key(envelope, Digest(part))


async def test_a_home_node_that_missed_the_deletion_shows_the_next_owner_nothing_from_its_store() -> None:
    async with a_home(compatibility.NAMESPACE_LIVES.since) as home:
        await home.apply(deployment("web"))
        rows = sorted(home.node.projection.objects(), key=lambda row: row.kind)
        for row in reversed(rows):
            await home.node.chain.delete_object(row.kind, row.object_id, row.generation)
        await home.node.chain.apply_object(rows[0].kind, DEFAULT, Generation(0), rows[0].envelope)
        await home.world.settle()
        assert not home.store.list("Workload") + home.store.list("Revision")


async def test_the_next_owner_mounts_no_held_data_and_enters_no_replica_that_is_left() -> None:
    async with a_home(compatibility.NAMESPACE_LIVES.since) as home:
        left = await used_and_deleted(home)
        await taken(home, left)
        there = home.world.nodes[1].projection
        assert left.mounts[0].partition("/")[0] not in kept_data(there).homes
        own = replace(left.bound, generation=Generation(home.store.get("Workload", "default", "web")["metadata"]["generation"]))
        assert home.mounts(own, 1) not in (None, left.mounts)
        agent = Mock(words=lambda: {own.key: ("Error", "its last line")})
        meter = Mock(used=AsyncMock(return_value=[Mock(key=own.key)]))
        view = Mock(life=lambda of: there.life(of).name)
        lives = EnteredLives(view, MemoryJournal().counters)
        sessions = PresentReplicas(agent, meter, lives.is_outlived)
        assert (sessions.words(), await sessions.used([WEB])) == ({}, [])
        with pytest.raises(NotFound):
            sessions.logs(left.bound.key, LogOptions())
        with pytest.raises(NotFound):
            await sessions.open_exec(left.bound.key, "main", ["env"], tty=False)
        with pytest.raises(NotFound):
            await sessions.open_port(left.bound.key, 80)
        lives.enter(WEB)
        assert list(sessions.words()) == [one.key for one in await sessions.used([WEB])] == [own.key]
        assert sessions.logs(own.key, LogOptions()) is agent.sessions.logs.return_value


async def test_a_later_life_from_before_the_update_keeps_its_parts_and_its_data() -> None:
    async with a_home(compatibility.PLACEMENT_RULES.since) as home:
        await used_and_deleted(home)
        await created_again(home)
        await home.apply(claim("other"), deployment("web", "other"))
        mounts = await home.start("web")
        await home.allow(compatibility.NAMESPACE_LIVES.since)
        home.store.delete("Workload", "default", "web")
        restarted = Home(home.world)
        await restarted.read()
        assert shows_template(restarted)
        assert mounts is not None
        assert restarted.mounts(restarted.binding("web"), 1) == mounts


async def test_an_owner_that_creates_its_namespace_again_has_a_deleted_claim_back() -> None:
    async with a_home(compatibility.NAMESPACE_LIVES.since) as home:
        left = await used_and_deleted(home)
        await created_again(home)
        await home.writer.undelete("default", "files")
        await home.apply(deployment("web", "files"))
        assert await home.start("web") == left.mounts


@pytest.mark.parametrize("caught_up", [False, True])
async def test_a_node_ends_what_is_outlived_once_it_has_caught_up_and_seals_none_of_it_again(caught_up: bool) -> None:
    parts = MagicMock()
    placement, demands, duties = parts.replicas.placement, AsyncMock(), Duties(parts)
    parts.state.follower.caught_up, parts.local.identity.peer_id, parts.writers.writer.demands = caught_up, bytes(32), demands
    placement.bindings.return_value = []
    await duties._sync_agent()
    assert placement.end_outlived.called == caught_up
    old, own = Mock(object_id=WEB), Mock(object_id=object_id("other", "web"))
    placement.bindings.return_value, placement.is_outlived = [old, own], lambda of: of == WEB
    parts.keys.epochs.parts = parts.keys.epochs.next_parts = None
    await duties._complete_demands()
    demands.complete.assert_awaited_once_with([], [own], None)
