"""Says which nodes may read an object's sealed parts and its notes."""

from veil.base.identity import parse_peer_id
from veil.base.types import Obj, PeerId
from veil.model.store.projection import Projection
from veil.model.wire.objects import Envelope
from veil.secrecy.objects.namespaces import Namespaces
from veil.secrecy.objects.sealing import Homes
from veil.secrecy.objects.split import ObjectParts


class ObjectReaders:
    """Reads home nodes from the registry. ``own_peer`` stands in where it has none."""

    def __init__(self, own_peer: PeerId, namespaces: Namespaces, projection: Projection) -> None:
        self.own_peer = own_peer
        self._namespaces = namespaces
        self._projection = projection

    def homes(self, namespace: str) -> tuple[PeerId, ...]:
        """Returns the nodes that may read the sealed parts: the namespace's, or this one."""
        return (self._namespaces.homes(namespace) if namespace else ()) or (self.own_peer,)

    def of_sealed_parts(self, parts: ObjectParts) -> Homes:
        return Homes(self.homes(parts.namespace), self._projection.life(parts.object_id).name)

    def of_notes(self, envelope: Envelope, spec: Obj) -> Homes:
        """Returns the nodes that read an object's notes. The registry learns a Namespace's home nodes after its envelope."""
        requested = spec.get("homePeers", ()) if envelope.kind == "Namespace" else ()
        peers = tuple(map(parse_peer_id, requested)) or self.homes(envelope.namespace or envelope.name)
        return Homes(peers, self._projection.life(envelope.object_id).name)
