"""A port of a machine is one replica's: a node leaves those that want it too to others, and nobody else learns why."""

import pytest

from tests.unit.secrecy.placement.simulator.doubles import Workload
from tests.unit.secrecy.placement.simulator.table import SMALL
from tests.unit.secrecy.placement.winner.winning_node import Winner, bound_winner
from veil.base.types import RoundId
from veil.model.wire.placement.rounds import Accept, Decline, InstanceStatus
from veil.secrecy.placement import reasons
from veil.secrecy.placement.rules.policies import Traits
from veil.secrecy.placement.rules.ranking import order, shard_of


@pytest.fixture
def winner(table):
    """It runs ``web``, which has port 80."""
    table.workload = Workload("web", 3, SMALL, table.peers[:3], 2, ports=(80,))
    table.view.add(*table.workload.rows())
    winner = Winner(table)
    bound_winner(winner)
    return winner


def asked(winner, name, *ports, generation=1, replicas=(0,)):
    """The answer to an offer of a workload with these ports."""
    table = winner.table
    table.workload = Workload(name, 3, SMALL, table.peers[:3], 2, ports=ports)
    table.view.add(*table.workload.rows(generation))
    table.shard = shard_of(table.workload.id)
    first, *_ = order(table.shard, table.term, table.view.members, table.view.term_seed(table.term))
    table.coordinator, winner.coordinator = table.peers.index(first), first
    table.round = RoundId(f"{name} {generation} {replicas}".encode().ljust(16)[:16])
    (answer,) = [
        one
        for one in winner.offer(opened=table.opened(replicas=replicas, generation=generation))
        if isinstance(one, Accept | Decline)
    ]
    return answer


def test_a_port_that_another_has_is_not_given_twice(winner):
    refused = asked(winner, "blog", 8080, 80)
    assert (type(refused), refused.reason) == (Decline, reasons.CAPACITY_SHORT)
    assert isinstance(asked(winner, "shop", 8080), Accept)
    assert isinstance(asked(winner, "plain"), Accept)


def test_replicas_of_one_workload_go_to_different_nodes(winner):
    assert asked(winner, "dns", 53, replicas=(0, 1, 2)).replicas == (0,)


def test_the_next_template_takes_the_port_over(winner):
    assert isinstance(asked(winner, "web", 80, generation=2), Accept)


def test_who_has_ended_needs_no_port(winner):
    (held,) = winner.holdings.bindings()
    winner.renewals.status_changed(held.key, InstanceStatus(phase="Succeeded"))
    assert isinstance(asked(winner, "blog", 80), Accept)


def test_what_the_operator_does_not_give_is_left_to_others(winner):
    winner.local.traits = Traits(gives=lambda workload, needs: (53, "TCP") not in needs.ports)
    assert isinstance(asked(winner, "dns", 53), Decline)
    assert isinstance(asked(winner, "shop", 8080), Accept)
