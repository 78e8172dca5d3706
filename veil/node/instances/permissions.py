"""Names the permissions that a replica without a node needs, so that its owner does not look for room instead.

A node that forbids a replica answers like a full one, and the coordinator cannot read a sealed template. So each node that shows
the replica works this out from the registry and its own copy of the template. No operator's private rule comes into it.
"""

from collections import defaultdict
from collections.abc import Iterator

from msgspec.structs import replace

from veil.base.types import GIVEN, Obj, ReplicaKey, namespace_object_id, namespace_of
from veil.model.manifest.machine_needs import needs_of
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.objects import KINDS, Envelope
from veil.model.wire.offers import LEAVE_LABEL, NodeOffers
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import is_at
from veil.secrecy.placement import reasons
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.company import strangers_of
from veil.secrecy.placement.rules.eligibility import eligible_nodes, find_workload

LIKE_FULL = (reasons.NO_NODE_FITS, reasons.CAPACITY_SHORT, reasons.DATA_STAYS, reasons.NO_ROOM_FOR_GROUP, reasons.NO_PLACE_APART)
"""The reasons that a coordinator gives alike for full nodes and for nodes that forbid the replica."""

NAMED_MAX = 5
"""How many organisations a message names for one permission."""

_Permission = tuple[str, str]
"""What the replica asks for, and what an operator adds to the node's settings to permit it."""


def with_permissions(view: ClusterView, key: ReplicaKey, workload: Obj, status: InstanceStatus) -> InstanceStatus:
    """Returns the status that users get for the coordinator's ``status``."""
    current = find_workload(view, key.object_id) if status.reason in LIKE_FULL else None
    if current is None or current.generation != key.generation:
        return status
    try:
        needs = needs_of(workload["spec"].get("template") or {})
    except AttributeError, KeyError, TypeError, ValueError:  # another member's node may have written any template
        needs = MachineNeeds()
    message = needed_permissions(view, current.envelope, needs, key.replica)
    return replace(status, reason=reasons.PERMISSION_NEEDED, message=message) if message else status


def needed_permissions(view: ClusterView, envelope: Envelope, needs: MachineNeeds, replica: int = 0) -> str:
    """Returns which operators have to permit what, and how; empty if no known permission keeps the replica off a node."""
    if not (envelope.steering.leaves_data or needs.shared or needs.ports or needs.nfs or needs.directories):
        return ""
    place = envelope.steering.place(replica)
    candidates = eligible_nodes(view, envelope)
    accounts = view.asker(envelope.object_id).accounts
    strangers = strangers_of(view, envelope.object_id)
    lenders: dict[_Permission, set[str]] = defaultdict(set)
    sentences = set()
    for node in view.nodes():
        if node.peer not in candidates or (place and not is_at(place, node.peer)):
            continue
        is_own = node.confirmed_operator in accounts
        lender = node.organisation_name or f"the operator of {node.name}"
        if needs.nfs and not is_own:
            sentences.add("no other organisation's node permits an nfs volume")
            continue
        if envelope.steering.leaves_data and node.peer in strangers:
            lenders["its claim", f"{LEAVE_LABEL}.{_owner(view, envelope)}={GIVEN} to VEIL_NODE_LABELS"].add(lender)
        for permission in () if is_own else _missing_offers(needs, node.info.offers if node.info else NodeOffers()):
            lenders[permission].add(lender)
    missing = [
        f"{need} needs the permission of {_any_of(names)}: the operator adds {setting} in node.env, and restarts the node"
        for (need, setting), names in lenders.items()
    ]
    return "; ".join([*missing, *_unpublished_permissions(needs), *sentences])


def _missing_offers(needs: MachineNeeds, offers: NodeOffers) -> Iterator[_Permission]:
    """Yields what :class:`veil.node.grants.Grants` refuses to other organisations on a node with these offers."""
    for field, is_offered, setting in (
        ("hostNetwork", offers.network, "VEIL_HOST_NETWORK"),
        ("hostPID", offers.pid, "VEIL_HOST_PID"),
        ("hostIPC", offers.ipc, "VEIL_HOST_IPC"),
    ):
        if field in needs.shared and not is_offered:
            yield field, f"{setting}=yes"
    ports = sorted({port for port, _ in needs.ports if not any(first <= port <= last for first, last in offers.ports)})
    if ports:
        yield "its hostPort", f"{','.join(map(str, ports))} to VEIL_HOST_PORTS"


def _unpublished_permissions(needs: MachineNeeds) -> Iterator[str]:
    """Yields the permissions that the template needs on every node. Only a node's operator knows whether it has given them."""
    for volume, entries, setting in (
        ("hostPath", needs.directories, "VEIL_HOST_PATHS"),
        ("nfs", [f"{export}=MOUNT_POINT" for export in needs.nfs], "VEIL_NFS_MOUNTS"),
    ):
        if entries:
            yield (
                f"its {volume} volume needs a permission that nodes do not publish: "
                f"the operator adds {','.join(entries)} to {setting} in node.env, and restarts the node"
            )


def _owner(view: ClusterView, envelope: Envelope) -> str:
    namespace = view.object(KINDS["Namespace"], namespace_object_id(namespace_of(envelope.object_id)))
    return namespace.owner if namespace is not None else "ACCOUNT"


def _any_of(names: set[str]) -> str:
    more = [f"one of {len(names) - NAMED_MAX} more"] if len(names) > NAMED_MAX else []
    return " or ".join([*sorted(names)[:NAMED_MAX], *more])
