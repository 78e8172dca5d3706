"""Keeps the tenant's replicas off its own node, where no limit and no permission would apply to them."""

from tests.e2e.cluster.dev_cluster import Cluster
from tests.e2e.cluster.names import HOME
from tests.waiting import eventually
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kinds import NODES


def set_own_node(cluster: Cluster, *, is_open: bool) -> None:
    """Cordons the node or lifts that, and returns when all nodes know."""

    def phase(asked: str) -> str:
        with BlockingClient(unix_config(cluster.directory / "nodes" / asked / "api.sock")) as client:
            return str(client.get(NODES, HOME)["status"]["phase"])

    verb, wanted = ("uncordon", "Active") if is_open else ("cordon", "Cordoned")
    if phase(HOME) != wanted:
        cluster.veil("node", verb, HOME, "--dir", cluster.members[HOME]["directory"])
        eventually(lambda: all(phase(node) == wanted for node in cluster.members), what=f"{HOME} is {wanted}")
