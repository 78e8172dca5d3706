"""Limits the handshakes that unknown callers can begin (:mod:`veil.cluster.mesh.admission`).

An attacker who shares an address with peers can keep them from dialling in, but not from being dialled
(:mod:`veil.cluster.mesh.meshd.links` dials from both sides).
"""

from collections.abc import Callable

from veil.base.settings.groups import MeshLimits
from veil.cluster.mesh.admission import Admission, Rate

TOTAL_BURST = 256
"""The burst of all addresses together. With the timeout of a handshake it bounds how many can be under way: about 900."""

TOTAL_PER_S = 64.0

PEER_BURST = 16
PEER_PER_S = 0.5
"""These limit the handshakes of one registered peer. A restart makes one or two, a flapping network one every few seconds."""


class HandshakeLimit(Admission):
    """Admits handshakes at the mesh's rates."""

    def __init__(self, now_s: Callable[[], float], limits: MeshLimits) -> None:
        super().__init__(
            now_s,
            address=Rate(limits.handshake_burst, limits.handshakes_per_s),
            total=Rate(TOTAL_BURST, TOTAL_PER_S),
            peer=Rate(PEER_BURST, PEER_PER_S),
        )
