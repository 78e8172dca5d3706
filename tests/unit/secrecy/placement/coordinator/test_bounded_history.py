"""A coordinator's memory of earlier replicas and appends has a bound."""

from unittest.mock import Mock

from tests.unit.secrecy.placement.lying.held import bound_to
from veil.base.types import ReplicaKey
from veil.secrecy.placement.coordinator.leases import RETIRED_MAX, LeaseTable
from veil.secrecy.placement.coordinator.shards import OWN_APPENDS_MAX, Shards
from veil.secrecy.placement.coordinator.winners import Winners
from veil.secrecy.placement.log.leaves import key_of
from veil.secrecy.placement.settings import UNHEARD_LEASES


def test_the_oldest_retired_replica_is_forgotten_only_once_it_has_gone(table):
    leases = LeaseTable(table.local(0))
    keys = [ReplicaKey(bytes(32), generation, 0) for generation in range(RETIRED_MAX + 2)]
    for key in keys:
        leases.retire(key)
    for key in keys[1:]:
        leases.note_gone(key)
    assert [leases.is_retired(key) for key in keys[:3]] == [True, False, True]


def test_the_replicas_of_a_deleted_workload_are_forgotten_once_they_have_gone(table):
    leases = LeaseTable(table.local(0))
    keys = [ReplicaKey(table.workload.id, 1, 0), ReplicaKey(bytes(32), 1, 0), ReplicaKey(bytes(32), 1, 1)]
    for key in keys:
        leases.retire(key)
        leases.given_up[key] = bytes(32)
    for key in keys[:2]:
        leases.note_gone(key)
    leases.forget_deleted()
    assert [leases.is_retired(key) for key in keys] == [key in leases.given_up for key in keys] == [True, False, True]


def test_the_oldest_own_append_is_forgotten(table):
    shards = Shards(table.local(0))
    for sequence in range(OWN_APPENDS_MAX + 1):
        shards.own[0, sequence] = bytes(32)
    assert min(shards.own) == (0, 1)


def test_the_proof_for_a_winner_that_never_answers_ends_with_its_lease(table):
    leases = LeaseTable(table.local(0))
    winners = Winners(table.local(0), leases)
    bound = bound_to(table, table.peers[3], 0)
    leases.begin(bound)
    winners.notify(key_of(bound.leaf), bound, Mock())
    winners.forget_unheld()
    assert len(winners._proofs) == 1
    table.clock.time_s += UNHEARD_LEASES * leases.local.settings.lease_s
    leases.drop_expired()
    winners.forget_unheld()
    assert not winners._proofs
