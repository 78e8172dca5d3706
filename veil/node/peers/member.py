"""A protocol of the mesh that signs tickets and tokens needs to know which member of which cluster it speaks for."""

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
