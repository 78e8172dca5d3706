"""A coordinator's memory of earlier replicas and appends has a bound."""

from veil.base.types import ReplicaKey
from veil.secrecy.placement.coordinator.leases import RETIRED_MAX, LeaseTable
from veil.secrecy.placement.coordinator.shards import OWN_APPENDS_MAX, Shards


def test_the_oldest_retired_replica_is_forgotten_only_once_it_has_gone(table):
    leases = LeaseTable(table.local(0))
    keys = [ReplicaKey(bytes(32), generation, 0) for generation in range(RETIRED_MAX + 2)]
    for key in keys:
        leases.retire(key)
    for key in keys[1:]:
        leases.note_gone(key)
    assert [leases.is_retired(key) for key in keys[:3]] == [True, False, True]


def test_the_oldest_own_append_is_forgotten(table):
    shards = Shards(table.local(0))
    for sequence in range(OWN_APPENDS_MAX + 1):
        shards.own[0, sequence] = bytes(32)
    assert min(shards.own) == (0, 1)
