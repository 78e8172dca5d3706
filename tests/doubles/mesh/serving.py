"""Lets a test serve a handler of its own: as a lying node, or for a protocol that only tests have."""

from dataclasses import replace

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Handler
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, RequestTable
from veil.secrecy.access.table import MESH_REQUESTS


def requests_with(*protocols: str) -> RequestTable:
    """Returns a node's table, with further protocols."""
    return replace(MESH_REQUESTS, protocols={*MESH_REQUESTS.protocols, *protocols})


def unchecked(handler: Handler) -> CheckedHandler:
    """Returns ``handler`` behind a check that admits everything."""

    async def admit(sender: PeerId, payload: bytes) -> AdmittedRequest[bytes]:
        return AdmittedRequest(sender, payload)

    return CheckedHandler(admit, lambda request: handler(*request))
