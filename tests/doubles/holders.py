"""Stands in for the gate in tests of the parts behind it. ``tests/unit/node/lying`` runs them behind the real one."""

from veil.base.identity import parse_peer_id
from veil.base.types import Obj, PeerId, Shard
from veil.model.wire.placement.rounds import AnyBound, Bound, Leaf
from veil.node.instances.holders import Holders
from veil.node.instances.location import replica_of
from veil.secrecy.placement.holder import ADMITTED, DataHolder, Holder
from veil.secrecy.placement.log.leaves import key_of, make_bound


def admitted(bound: AnyBound) -> Holder:
    return Holder(proof=ADMITTED, key=key_of(bound.leaf), bound=bound)


def admitted_with_data(peer: PeerId) -> DataHolder:
    return DataHolder(proof=ADMITTED, peer=peer)


def any_bound(peer: PeerId) -> Bound:
    """Returns the same proof for each replica of ``peer``."""
    leaf = Leaf(
        salt=peer, object_id=peer, generation=1, replica=0, round=bytes(16), epoch=1, transcript=peer, peer=peer, checked=True
    )
    return make_bound(Shard(0), 1, [leaf], 0)


class ShownHolders(Holders):
    """Admits the node that an Instance's status shows, unless that is ``refused``."""

    def __init__(self) -> None:
        super().__init__(patience_s=1.0)
        self.refused: set[PeerId] = set()

    def find(self, instance: Obj) -> Holder | None:
        shown = (instance.get("status") or {}).get("peer")
        if not shown or parse_peer_id(shown) in self.refused:
            return None
        return Holder(proof=ADMITTED, key=replica_of(instance), bound=any_bound(parse_peer_id(shown)))
