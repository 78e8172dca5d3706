"""Names the member and the cluster for which a protocol of the mesh signs tickets and tokens."""

from dataclasses import dataclass

from veil.identity import Identity
from veil.mesh.ports import Mesh
from veil.store.projection import Projection
from veil.types import Clock, ClusterId


@dataclass(frozen=True, slots=True)
class LocalMember:
    """Stands for this node among the members: it signs as ``identity``, talks over ``mesh``, and knows ``projection``."""

    identity: Identity
    cluster: ClusterId
    mesh: Mesh
    projection: Projection
    clock: Clock
