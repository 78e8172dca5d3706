"""Nodes that drain get their turns from a whole home node, and a whole node that drains meets silent and older ones."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from tests.doubles.api import FakeWriter, verbs_of
from tests.doubles.mesh.serving import unchecked
from tests.unit.features.task_pools.pool_world import USER
from tests.unit.node.lying.among_liars import HOME, RUNNING
from tests.unit.node.world import HELLO
from tests.unit.secrecy.access.whole_node import SPACE
from veil.api.kinds import DISRUPTION_BUDGET, KUBERNETES_BUDGET
from veil.api.targets import Options, RequestTarget
from veil.base.types import ReplicaKey
from veil.client.requests import MERGE
from veil.cluster.mesh.ports import PeerState
from veil.model.manifest.kubernetes.disruption_budgets import KIND, VERSION, is_unshared
from veil.model.wire.codec import decode, encode
from veil.model.wire.compatibility import ENDORSEMENTS
from veil.model.wire.peers.status import STATUS
from veil.model.wire.placement.moves import MOVE_TURNS, TurnsAnswer, TurnsQuestion
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.presence import Presence
from veil.node.moves.asking import UNJUDGED_MAX_S
from veil.node.moves.capability import MovesCapability
from veil.secrecy.placement.gate.claims import ReplicaClaim

pytestmark = pytest.mark.looptime

ALL_STAY = {"selector": {"matchLabels": {"veil.dev/workload": "hello"}}, "minAvailable": 3}


async def serving(world):
    """The host runs the replicas 0 and 1, and the member runs 2."""
    world.set_policy(ENDORSEMENTS.since, has_channel=False)
    claims = []
    for replica, machine in enumerate((world.host, world.host, world.member)):
        claims.append(world.true_claim(machine, HELLO, replica=replica))
        await world.send(machine, STATUS, world.batch(claims[-1]))
    return claims


async def turns(machine, *replicas):
    question = TurnsQuestion(SPACE, tuple((HELLO, 1, replica) for replica in replicas))
    return list(decode(await machine.mesh.request(HOME.peer_id, MOVE_TURNS, encode(question)), TurnsAnswer).verdicts)


async def test_the_next_replica_of_any_node_waits_until_the_successor_is_ready(world):
    first, *_ = await serving(world)
    for _ in range(2):
        assert await turns(world.host, 0, 1) == ["Granted", "ReplicasUnavailable"]
        assert await turns(world.member, 2) == ["ReplicasUnavailable"]
    await world.send(world.host, STATUS, world.batch(first, moving=True))
    successor = world.true_claim(world.liars[1], HELLO)
    for status, verdict in ((InstanceStatus(phase="Running"), "ReplicasUnavailable"), (RUNNING, "Granted")):
        await world.send(world.liars[1], STATUS, world.batch(successor, status))
        assert await turns(world.member, 2) == [verdict]


async def test_a_liar_takes_no_turn_and_an_older_node_that_does_not_ask_has_one(world):
    first, *_ = await serving(world)
    assert await turns(world.liars[0], 0, 1, 2) == ["Unjudged"] * 3
    assert await turns(world.member, 2) == ["Granted"]
    await world.send(world.host, STATUS, world.batch(first, moving=True))
    assert await turns(world.member, 2) == ["ReplicasUnavailable"]


async def test_a_budget_holds_against_replicas_that_a_liar_makes_up(world):
    await serving(world)
    await world.apply(DISRUPTION_BUDGET, "web.pdb", ALL_STAY)
    liar = world.liars[0]
    for claim in (ReplicaClaim(world.append(world.leaf(liar, HELLO, replica=3))), world.true_claim(liar, HELLO, replica=4)):
        await world.send(liar, STATUS, world.batch(claim))
    assert await turns(world.host, 0) == ["DisruptionBudget"]
    await world.capability(MovesCapability)._judge.sync_statuses()
    status = world.world.store.get(KIND, "default", "web.pdb")["status"]
    assert (status["currentHealthy"], status["desiredHealthy"], status["disruptionsAllowed"]) == (3, 3, 0)
    world.world.store.delete(KIND, "default", "web.pdb")
    assert await turns(world.host, 0) == ["BudgetUnknown"]


async def test_budgets_that_an_older_release_stored_stay_count_and_can_be_written(world):
    await serving(world)
    store, writer = world.world.store, FakeWriter()
    for name, spec in (("web", ALL_STAY), ("wrong", {"selector": 1})):
        store.put({"apiVersion": VERSION, "kind": KIND, "metadata": {"namespace": "default", "name": name}, "spec": spec})
    await world.node.state.reader.sync()
    assert await turns(world.host, 0) == ["DisruptionBudget"]
    verbs = verbs_of(store, writer, world.node.local.clock, world.node.local.random)
    web, wrong = (RequestTarget(kind=KUBERNETES_BUDGET, namespace="default", name=name) for name in ("web", "wrong"))
    await verbs.delete(USER, wrong, Options(), {})
    await verbs.patch(USER, web, MERGE, {"metadata": {"annotations": {"a": "b"}}}, Options())
    (budget,) = store.list(KIND)
    assert (is_unshared(budget), budget["spec"], budget["metadata"]["annotations"]["a"]) == (False, ALL_STAY, "b")
    assert len(writer.applied) == 1


async def state_after_asking(world):
    draining = world.node.replicas.draining
    draining.sync(off_duty=True)
    await world.capability(MovesCapability)._requests.sync()
    (replica,) = draining.leaving()
    return replica["reason"] or replica["state"]


def let_others_run(world, version):
    world.world.homes(world.host.peer)
    for machine in world.machines[1:]:
        world.world.mesh.see(machine.peer, PeerState.ALIVE, metadata=encode(Presence(version, "ByPeers")))


async def test_without_a_verdict_a_drain_goes_on_unless_there_is_a_budget(world):
    let_others_run(world, "0.9.0")
    world.host.mesh.serve(MOVE_TURNS, unchecked(AsyncMock(return_value=b"nonsense")))
    assert await state_after_asking(world) == "Waiting"
    await asyncio.sleep(UNJUDGED_MAX_S)
    assert await state_after_asking(world) == "Moving"
    await world.apply(DISRUPTION_BUDGET, "web", ALL_STAY)
    assert await state_after_asking(world) == "BudgetUnknown"


async def test_a_coordinator_cannot_override_a_budget_and_judges_for_a_dead_home_node_before_a_deadline(world):
    await world.apply(DISRUPTION_BUDGET, "web", ALL_STAY)
    let_others_run(world, "0.9.0")
    world.world.mesh.see(world.host.peer, PeerState.DEAD)
    for machine in world.machines[1:]:
        machine.mesh.serve(MOVE_TURNS, unchecked(AsyncMock(return_value=encode(TurnsAnswer(("Granted",))))))
    assert await state_after_asking(world) == "BudgetUnknown"
    world.node.replicas.draining.under_notice = frozenset({ReplicaKey(HELLO, 1, 2)})
    assert await state_after_asking(world) == "Moving"
