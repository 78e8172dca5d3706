"""In its tables and at each offer, a node with a secret reserve answers as a node with that much more load."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.secrecy.placement.simulator.doubles import Workload
from tests.unit.secrecy.placement.simulator.table import GIB, NODE, SMALL
from tests.unit.secrecy.placement.winner.winning_node import Winner
from veil.base.types import NOTHING, RoundId
from veil.host.agent.machine.capacity import CapacityLimits, MeasuredCapacity
from veil.secrecy.placement.rules.policies import Traits


def answers(table, *, load=NOTHING, reserve=NOTHING):
    """Returns what the node encrypts and how many replicas it accepts, in two rounds about the same three."""
    capacity = MeasuredCapacity(table.clock, Path(), limits=CapacityLimits(reserve=load), measure=lambda _: NODE)
    node = Winner(table, capacity=capacity, traits=Traits(withheld=lambda _: reserve))
    told, accepted, encryptor = [], [], node.local.epoch.encryptor
    telemetry = encryptor.telemetry
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(encryptor, "telemetry", lambda *said, **how: told.append(said) or telemetry(*said, **how))
        for number in (1, 2):
            table.round = RoundId(bytes([number]) * 16)
            (answer,) = node.offer(opened=table.opened(replicas=(0, 1, 2)))
            accepted.append(len(getattr(answer, "salts", ())))
    return told, accepted


@pytest.mark.parametrize("policy", ["BinPack", "Spread"])
@pytest.mark.parametrize(
    ("amounts", "fitting"),
    [({"cpu_milli": 500}, 3), ({"cpu_milli": 501}, 2), ({"memory_bytes": 7 * GIB}, 1), ({"disk_bytes": 99 * GIB}, 0)],
)
def test_a_reserve_looks_like_load(table, policy, amounts, fitting):
    table.workload = Workload("web", 3, SMALL, table.peers[:3], 2, policy=policy)
    table.view.add(*table.workload.rows())
    room = replace(NOTHING, **amounts)
    told, accepted = answers(table, reserve=room)
    assert (told, accepted) == answers(table, load=room)
    assert accepted == [fitting, fitting]
    assert told != answers(table)[0]


def test_no_answer_shows_how_much_of_the_reserve_is_in_use(table):
    table.workload = Workload("web", 3, replace(SMALL, cpu_milli=0), table.peers[:3], 2)
    table.view.add(*table.workload.rows())
    reserve = replace(NOTHING, cpu_milli=200)
    none, half, whole = (answers(table, load=replace(NOTHING, cpu_milli=used), reserve=reserve) for used in (1800, 1900, 2000))
    assert none == half == whole
    assert whole[1] == [3, 3]
