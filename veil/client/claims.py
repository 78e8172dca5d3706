"""Describes the request that takes a deleted claim's data back. It is answered with the claim."""

from veil.client.kinds import CLAIMS
from veil.client.requests import Call

UNDELETE = "undelete"


def undelete(namespace: str, name: str) -> Call:
    """Gives the claim of that name, which is made if it is missing, the data of the last deleted one."""
    return Call(method="POST", path=CLAIMS.path(namespace, name, UNDELETE), body=b"{}")
