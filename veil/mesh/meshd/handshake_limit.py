"""Limits the handshakes that unknown callers can begin (:mod:`veil.mesh.admission`).

An attacker who shares an address with peers can keep them from dialling in, not from being dialled (:mod:`veil.mesh.meshd.links`
dials from both sides).
"""

from collections.abc import Callable

from veil.mesh.admission import Admission, Rate
from veil.settings.groups import MeshLimits

TOTAL_BURST = 256
"""Of all addresses together: with the timeout of a handshake it bounds what can be under way, about 900."""

TOTAL_PER_S = 64.0

PEER_BURST = 16
PEER_PER_S = 0.5
"""Handshakes of one registered peer: a restart makes one or two, a flapping network one each few seconds."""


class HandshakeLimit(Admission):
    """The mesh's own."""

    def __init__(self, now_s: Callable[[], float], limits: MeshLimits) -> None:
        super().__init__(
            now_s,
            address=Rate(limits.handshake_burst, limits.handshakes_per_s),
            total=Rate(TOTAL_BURST, TOTAL_PER_S),
            peer=Rate(PEER_BURST, PEER_PER_S),
        )
