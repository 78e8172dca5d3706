"""Lets a node at the simulator's table claim replicas."""

from veil.model.wire.codec import digest
from veil.model.wire.placement.holders import Holding, digest_of
from veil.model.wire.placement.rounds import Leaf
from veil.secrecy.placement.log.leaves import make_bound


def bound_to(table, peer, replica, *, round=b"an earlier round", appended=True):
    fields = {"object_id": table.workload.id, "generation": 1, "epoch": 1, "transcript": bytes(32), "checked": True}
    sequence = len(table.view.log(table.shard)) + 1
    bound = make_bound(table.shard, sequence, [Leaf(salt=bytes(32), replica=replica, round=round, peer=peer, **fields)], 0)
    if appended:
        table.view.append(table.shard, sequence, bound.root, sender=f"operator-{table.coordinator}")
    return bound


def announce(holders, peer, *bounds):
    return holders.on_holding(peer, Holding(whole=True, added=bounds, dropped=(), digest=digest_of(map(digest, bounds)))).agrees
