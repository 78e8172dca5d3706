"""Shows a Node as this node sees it: what the registry says, whether SWIM considers it alive, and what it reports itself.

It shows no figures of the node's resources.
"""

from veil.base.identity import peer_id_text
from veil.base.types import ClusterId, Obj
from veil.cluster.mesh.ports import Member, PeerState
from veil.model.store.rows import MEMBER_STATUSES, NodeRow
from veil.model.wire.datasets import CONTACT_MAX_BYTES
from veil.model.wire.presence import PresenceOfOneWhoAbstains, PresenceOfOneWhoAgrees, read_presence

_REACHABLE: dict[PeerState | None, tuple[str, str]] = {
    PeerState.ALIVE: ("True", "SwimAlive"),
    PeerState.SUSPECT: ("Unknown", "SwimSuspect"),
}
SEEN_BY_ALL = frozenset({"Reachable", "Eligible", "Dialled"})
"""A node shows these conditions for other nodes too. A Node with any other condition is the node itself."""

_DIALLED = {"ByPeers": "True", "BySome": "True", "NotTried": "Unknown"}


def node_object(row: NodeRow, member: Member | None, live: Obj | None, *, own: bool, cluster: ClusterId) -> Obj:
    """Returns the Node object of a registry row.

    ``live`` is the stored Node. ``own`` says that the row is this node's, which writes most of its conditions elsewhere.
    """
    metadata = dict((live or {}).get("metadata", {})) | {"name": row.name, "labels": dict(row.labels)}
    status = dict((live or {}).get("status", {}))
    presence = read_presence(member.metadata) if member else None
    state = member.state if member else None
    reachable = (*_REACHABLE.get(state, ("False", "SwimDown")), f"SWIM: {state.value if state else 'unknown'}")
    observed = {"Reachable": reachable, "Eligible": _eligible_condition(row)}
    if presence is not None:
        status["version"] = presence.release
        status["policy"] = presence.agreed.hex() if isinstance(presence, PresenceOfOneWhoAgrees) else ""
        if not own:
            observed["Dialled"] = (_DIALLED.get(presence.dialled, "False"), presence.dialled, "as the node reports")
    # Each condition keeps its position, or this writer and the node's checks would reorder them in turn, without end.
    conditions = {entry["type"]: entry for entry in status.get("conditions", [])}
    for kind, (value, reason, message) in observed.items():
        conditions[kind] = {"type": kind, "status": value, "reason": reason, "message": message}
    status |= {
        "peerID": peer_id_text(row.peer),
        "operator": row.operator,
        "phase": row.status,
        "proven": row.proven,
        "mesh": state.value if state else "left",
        "addresses": list(row.info.addresses) if row.info else [],
        "conditions": list(conditions.values()),
    }
    for optional in ("organisation", "organisationName", "labelsVouchedBy", "datasets", "datasetSalt", "abstainsInEpoch"):
        status.pop(optional, None)
    if isinstance(presence, PresenceOfOneWhoAbstains) and presence.abstains:
        status["abstainsInEpoch"] = presence.abstains
    if row.info is not None and row.info.offers.datasets:
        status["datasets"] = [
            {"digest": dataset.digest.hex(), "contact": _printable(dataset.contact)} for dataset in row.info.offers.datasets
        ]
        status["datasetSalt"] = cluster.hex()
    if row.organisation != row.operator:
        status["organisation"] = row.organisation
    if row.organisation_name:
        status["organisationName"] = row.organisation_name
    if row.vouched:
        status["labelsVouchedBy"] = row.vouched_by
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Node",
        "metadata": metadata,
        "spec": {"unschedulable": row.status == "Cordoned", **({"taints": dict(row.taints)} if row.taints else {})},
        "status": status,
    }


def _printable(contact: str) -> str:
    """Returns another operator's text without control characters, cut to its limit."""
    return "".join(filter(str.isprintable, contact))[:CONTACT_MAX_BYTES]


def _eligible_condition(row: NodeRow) -> tuple[str, str, str]:
    """Returns status, reason and message of the condition that says whether the registry lets rounds choose the node."""
    if row.status not in MEMBER_STATUSES:
        return "False", "NotActive", f"the registry says {row.status}"
    if row.down_incarnation is not None:
        return "False", "MarkedDown", f"members marked it down at incarnation {row.down_incarnation}"
    return ("True", "Active", "") if row.status == "Active" else ("False", "Cordoned", "it accepts no new replicas")
