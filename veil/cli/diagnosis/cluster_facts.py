"""Holds what a node has told `veil doctor` about its cluster, for the checks and the report that need it."""

from contextlib import suppress
from dataclasses import dataclass, field

from veil.base.types import Obj
from veil.client.blocking import BlockingClient
from veil.client.command_line.command_client import policy_spec
from veil.client.kinds import NODES
from veil.client.requests import Call
from veil.errors import Forbidden, NotFound


@dataclass(frozen=True, kw_only=True)
class ClusterFacts:
    """A part is empty if the node does not answer, or the user may not read it."""

    nodes: list[Obj] = field(default_factory=list)
    policy: Obj = field(default_factory=dict)
    overview: Obj = field(default_factory=dict)
    """The report behind `veil status`."""

    @property
    def is_founded(self) -> bool:
        return bool(self.overview.get("founders"))


def read_facts(client: BlockingClient) -> ClusterFacts:
    """Raises what the client raises."""
    nodes = client.list(NODES)["items"]
    overview: Obj = {}
    with suppress(Forbidden, NotFound):
        overview = client.send(Call(method="GET", path=f"{NODES.prefix}/overview"))
    return ClusterFacts(nodes=nodes, policy=policy_spec(client), overview=overview)
