"""A committee member that is alive and does not answer stops nothing, and none that answers is ever called silent."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.histories.mark_liars import at, on_receipt, on_sending
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, CheapIdentity, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import NoFaults
from tests.unit.secrecy.placement.simulator.table import Table
from tests.unit.secrecy.placement.simulator.world import World
from veil.model.wire import compatibility
from veil.model.wire.placement.marks import SealedRelease
from veil.model.wire.placement.rounds import Over, Passed, Release, ReleaseRequest
from veil.model.wire.placement.silence import Silent
from veil.secrecy.placement.effects import Evaluate
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import LAN
from veil.secrecy.placement.silence import SilentMembers

pytestmark = pytest.mark.simulation

SETTINGS = replace(LAN, tick_s=0.5, finality="latest", cover_tick_s=0.0)
PLACED_WITHIN_S = 20.0
SILENT = 2


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def answers_no_request(node):
    for kind in (ReleaseRequest, Passed):
        on_receipt(node, kind, lambda sender, message: [])


def answers_nothing_of_rounds(node):
    node.core.receive = lambda sender, payload: []


def has_a_hanging_evaluator(node):
    shown = node.core._report_locally
    node.core._report_locally = lambda effects: [effect for effect in shown(effects) if not isinstance(effect, Evaluate)]


def does_not_reach_the_coordinator(node):
    for kind in (Release, SealedRelease):
        on_sending(node, kind, lambda peer, release: [])


def placed(alter, *, sealed=True, **more):
    """Returns the world, the seconds until its confidential replica ran, and whether the decision was checked."""
    some = {"faults": NoFaults(), "quiet_at": 0, "settings": SETTINGS, "least": compatibility.ENDORSEMENTS.since, "hourly": True}
    world = World(1, replicas=(1,), confidential=True, sealed=sealed, customise=at([SILENT], alter), **some, **more)
    assert not world.nodes[SILENT].core.coordinator.shards.is_acting(shard_of(world.workloads[0].id))
    while not world.holders(world.keys[0]) and world.now - world.began < 2 * PLACED_WITHIN_S:
        world.run(until_s=world.now - world.began + 0.25, must_settle=False)
    return world, world.now - world.began, set(world.watch.offers)


@pytest.mark.parametrize("sealed", [True, False])
@pytest.mark.parametrize("alter", [answers_no_request, answers_nothing_of_rounds, has_a_hanging_evaluator])
def test_two_of_three_place_a_replica_within_twenty_seconds(alter, sealed):
    _, took_s, checked = placed(alter, sealed=sealed)
    assert (took_s < PLACED_WITHIN_S, checked) == (True, {False})


def test_a_member_that_only_the_coordinator_does_not_hear_still_checks():
    _, took_s, checked = placed(does_not_reach_the_coordinator)
    assert (took_s < SETTINGS.check_s, checked) == (True, {True})


def test_a_member_that_the_coordinator_has_sent_away_is_not_called_silent():
    def is_let_off(node):
        member = node.core.member

        def asked(sender, request):
            member.on_release_request(sender, request)
            round = next(reversed(member._requests))
            member.on_over(sender, Over(round=round))
            member._evaluations.note_end(round)
            return []

        on_receipt(node, ReleaseRequest, asked)

    world, _, checked = placed(is_let_off)
    assert (checked, [node.core.local.silent._silent for node in world.nodes]) == (set(), [{}] * 4)


@pytest.mark.parametrize(("signers", "counts"), [((0, 1), True), ((0,), False), ((0, 0), False), ((0, 3), False)])
def test_silence_takes_the_word_of_as_many_members_as_decrypt(signers, counts):
    table, silent = Table(signing=CheapIdentity), SilentMembers()
    said = Silent(round=table.round, epoch=1, member=3)
    statements = [table.signed(number, said) for number in signers]
    statements.append(table.signed(1, Silent(round=bytes(16), epoch=1, member=3)))
    assert silent.record(CLUSTER, table.key_epoch, said, statements) is counts
    assert (silent.has(table.round, table.peers[2]), silent.has(bytes(16), table.peers[2])) == (counts, False)
