"""Names the member and the cluster for which a protocol of the mesh signs tickets and tokens."""

from dataclasses import dataclass

from veil.base.identity import Identity
from veil.base.types import Clock, ClusterId
from veil.cluster.mesh.ports import Mesh
from veil.model.store.projection import Projection


@dataclass(frozen=True, slots=True)
class LocalMember:
    """Stands for this node among the members: it signs as ``identity``, talks over ``mesh``, and knows ``projection``."""

    identity: Identity
    cluster: ClusterId
    mesh: Mesh
    projection: Projection
    clock: Clock
