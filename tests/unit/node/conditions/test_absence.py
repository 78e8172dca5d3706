"""A node that lacks its chain or its disk stands aside, and one that was away asks what it has missed."""

import asyncio
from unittest.mock import Mock

import pytest

from tests.doubles.clocks import LoopClock
from veil.base.types import PeerId
from veil.cluster.mesh.aside import standing_aside
from veil.cluster.mesh.ports import Member, PeerState
from veil.model.wire.codec import encode
from veil.model.wire.presence import PresenceOfOneWhoStandsAside
from veil.node.conditions.absence import ABSENT_AFTER_S, NodeAbsence

pytestmark = pytest.mark.looptime


@pytest.mark.parametrize(("has_standby", "lasts_s", "counts"), [(True, 12, True), (True, 8, False), (False, 60, False)])
async def test_a_lasting_trouble_is_an_absence(has_standby: bool, lasts_s: int, counts: bool) -> None:
    trouble, returned = Mock(return_value="the disk is full"), Mock()
    absence = NodeAbsence(LoopClock(), has_standby=lambda: has_standby, trouble=trouble, returned=returned)
    for _ in range(lasts_s):
        await asyncio.sleep(1)
        absence.check()
    assert (absence.stands_aside, returned.called) == (counts, False)
    trouble.return_value = ""
    absence.check()
    assert (absence.stands_aside, returned.called) == (False, counts)


async def test_a_suspension_shows_before_any_loop_has_run() -> None:
    returned = Mock()
    absence = NodeAbsence(LoopClock(), has_standby=lambda: True, trouble=str, returned=returned)
    await asyncio.sleep(ABSENT_AFTER_S + 1)
    had_slept = absence.has_slept
    absence.check()
    assert (had_slept, absence.has_slept, returned.call_count) == (True, False, 1)


@pytest.mark.parametrize(("saying", "counted"), [(0, 0), (1, 1), (2, 0), (3, 0)])
async def test_no_node_stands_aside_for_a_trouble_that_most_have(saying: int, counted: int) -> None:
    aside = encode(PresenceOfOneWhoStandsAside(version="0.9.0", dialled="ByPeers"))
    members = [
        Member(peer=PeerId(bytes([number])), state=PeerState.ALIVE, incarnation=1, metadata=aside * (number < saying))
        for number in range(3)
    ]
    assert len(standing_aside(members)) == counted
