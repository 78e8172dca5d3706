"""Reads the cluster's policy from a node, for commands that can do without it."""

from contextlib import suppress

from veil.client.blocking import BlockingClient
from veil.client.kinds import CLUSTERPOLICIES
from veil.errors import Forbidden, NotFound
from veil.types import Obj


def policy_spec(client: BlockingClient) -> Obj:
    """Returns the spec of the ClusterPolicy; empty if the node has none, or the caller may not read it."""
    with suppress(Forbidden, NotFound):
        for policy in client.list(CLUSTERPOLICIES)["items"]:
            return dict(policy["spec"])
    return {}
