"""Keeps a key epoch out of a cluster until the nodes that have to use it can.

Each candidate opens its own mark, so sealed marks concern all members: an older node would drop out of placement, as a candidate
and as a coordinator. Only the committee evaluates, so only its members need circuits of their own.
"""

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from veil.base.types import Obj, PeerId
from veil.cli.registry.least_version import nodes_known_to, older_members
from veil.model.wire import compatibility

if TYPE_CHECKING:
    from veil.model.store.rows import NodeRow

OR_OTHER_COMMITTEE = "or hold a ceremony for a committee of updated nodes. The active epoch keeps working meanwhile"
OR_FORCE = "or give --force: older nodes then take no part in placement"


def too_old(
    members: Mapping[PeerId, NodeRow], nodes: Iterable[Obj], since: compatibility.Release = compatibility.SEALED_MARKS.since
) -> list[str]:
    """Names the registry's ``members`` that run a release before ``since``, or an unknown one.

    ``nodes`` are a node's Node objects, which can lag behind the registry: only their versions are believed.
    """
    from veil.base.identity import peer_id_text

    statuses = [node.get("status") or {} for node in nodes]
    versions = {status.get("peerID"): status.get("version", "") for status in statuses}
    member_nodes = [
        {"metadata": {"name": row.name}, "status": {"phase": row.status, "version": versions.get(peer_id_text(peer), "")}}
        for peer, row in members.items()
    ]
    return older_members(member_nodes, since)


def check_members_support_sealed_marks(directory: Path, members: Mapping[PeerId, NodeRow], *, otherwise: str = "") -> None:
    """Raises Conflict, with the names, while a member is too old or the node in ``directory`` has not heard its version.

    Raises NodeUnavailable when that node does not answer. ``otherwise`` ends the hint with the command's other way out.
    """
    check_all_run(compatibility.SEALED_MARKS, "an epoch that seals its marks", directory, members, otherwise=otherwise)


def check_committee_has_circuits(
    directory: Path, members: Mapping[PeerId, NodeRow], committee: Collection[bytes], *, otherwise: str = ""
) -> None:
    """Raises as :func:`check_members_support_sealed_marks` does, while one of ``committee`` could not evaluate in a new epoch."""
    if committee_members := {peer: row for peer, row in members.items() if peer in committee}:
        epoch_kind = "an epoch without compiled circuits"
        otherwise = otherwise or OR_OTHER_COMMITTEE
        check_all_run(
            compatibility.OWN_CIRCUITS,
            epoch_kind,
            directory,
            committee_members,
            otherwise=otherwise,
            where="every member of its committee",
        )


def check_all_run(
    feature: compatibility.ReleaseFeature,
    what: str,
    directory: Path,
    members: Mapping[PeerId, NodeRow],
    *,
    otherwise: str,
    where: str = "every node",
) -> None:
    """Raises as :func:`check_members_support_sealed_marks` does while a member lacks ``feature``.

    ``what`` names the epoch that needs it.
    """
    from veil.errors import Conflict

    if older := too_old(members, nodes_known_to(directory), feature.since):
        raise Conflict(
            f"{what} needs Veil {feature.version} or later on {where}, and these run "
            f"an older or unknown version: {', '.join(older)}",
            hint="update and start them (`veil get nodes` shows versions) or remove them (`veil node remove`)"
            + (f", {otherwise}" if otherwise else ""),
        )
