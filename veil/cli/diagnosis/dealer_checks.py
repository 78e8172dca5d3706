"""Says whom the members trust for the key of an epoch. It is pure: objects in, words out."""

from collections.abc import Sequence

from veil.base.types import Obj
from veil.model.wire.dealers import ONE_DEALER, joint_trust

JOINT_CEREMONY = "rotate the keys with dealers of different organisations (docs/how-to/hold-a-ceremony.md)"


def of_dealers(epoch: Obj, nodes: Sequence[Obj]) -> tuple[str, str]:
    """Returns a sentence on who made the epoch's key, and advice. The advice is empty if all is well.

    ``epoch`` is from a Node's status, or the spec of a KeyEpoch.
    """
    members = [node for node in nodes if (node.get("status") or {}).get("phase") in ("Active", "Cordoned")]
    if not (dealers := epoch.get("dealers")):
        return f"epoch {epoch['epoch']} has one dealer: {ONE_DEALER}", JOINT_CEREMONY if len(_organisations(members)) > 1 else ""
    dealer_nodes = [node for node in members if node["status"].get("peerID") in dealers]
    names = {node["status"]["peerID"]: node["metadata"]["name"] for node in dealer_nodes}
    message = f"epoch {epoch['epoch']} was made by {', '.join(names.get(peer, peer) for peer in dealers)}"
    if len(_organisations(dealer_nodes)) < len(dealers):
        return (
            f"{message}, which are not all members of different organisations",
            f"unless you know who ran these nodes during the ceremony, {JOINT_CEREMONY}",
        )
    return f"{message}: {joint_trust(epoch['runs'])}", ""


def _organisations(nodes: Sequence[Obj]) -> set[str]:
    return {node["status"].get("organisation") or node["status"].get("operator", "") for node in nodes}
