"""Builds the report of a cluster for `veil status` and the console: organisations, chain, keys, and who has to act next."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from veil.base.types import Obj
from veil.cluster.chain.organisations.council import Invitation
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.programs.user import ROOT_WARNING, runs_as_root
from veil.cluster.members_chain.status import advice_on, chain_status
from veil.model.store.readers import ProjectionReader
from veil.model.wire.policy import names_channel
from veil.node.founding.survival import spare_machines, survival, witness_advice


def empty_report(cluster: str, founders: int) -> Obj:
    """Returns a report without its parts.

    ``founders`` is how many organisations make the first keys; 0 where an administrator runs the registry.
    """
    parts: Obj = {"organisations": [], "witnesses": [], "smallMembers": [], "chain": None, "keys": None, "spareMachines": None}
    return {"cluster": cluster, "founders": founders, **parts, "channel": False, "survives": [], "next": []}


async def add_chain(directory: Path, report: Obj) -> None:
    """Adds the state of the members' chain, and what to do about it. Raises ChainUnavailable."""
    status = await chain_status(directory)
    report["chain"] = {
        "block": status.height,
        "stopped": status.is_stopped,
        "needed": status.needed,
        "warnings": [{"message": problem, "hint": step} for problem, step in status.warnings],
        "validators": [{"name": validator.name, "signs": validator.signs} for validator in status.validators],
    }
    silent = status.silent
    report["next"] += [f"{name}: its validator does not sign (`veil chain status` on its machine)" for name in silent]
    if status.is_stopped and silent:
        report["next"].append("all others, if that machine is lost for good: `veil chain recover`")
    report["next"] += advice_on(status)
    if runs_as_root(ChainFiles(directory)):
        report["next"].append(f"you: {ROOT_WARNING}")


def add_members(report: Obj, projection: ProjectionReader) -> None:
    nodes = projection.members().values()
    report["channel"] = names_channel(projection.policy())
    report["witnesses"] = [row.display_name for row in projection.organisations() if row.witness]
    report["smallMembers"] = sorted(node.name for node in nodes if node.is_small)
    report["organisations"] = [
        {"name": row.display_name, "id": row.id, "nodes": sorted(node.name for node in nodes if node.organisation == row.id)}
        for row in projection.organisations()
        if row.has_vote
    ]


def awaited(report: Obj, invitation: Invitation) -> list[str]:
    """Returns the names of the organisations that can still approve ``invitation``."""
    undecided = (organisation for organisation in report["organisations"] if organisation["id"] not in invitation.approvals)
    return [
        organisation["name"] for organisation in undecided if invitation.needed > 1 or organisation["id"] == invitation.inviter
    ]


def invitation_step(report: Obj, one: Invitation) -> str:
    """Returns the line of ``next`` that says who has to act on an invitation."""
    if one.request is None:
        return f"{one.name}: `veil join`, with the line of its invitation"
    return f"{', '.join(awaited(report, one))}: `veil approve {one.name}` ({len(one.approvals)} of {one.needed} so far)"


def add_invitations(report: Obj, projection: ProjectionReader, invitations: Sequence[Invitation]) -> None:
    """Adds the next steps for open invitations and missing founders. Call :func:`add_members` first."""
    report["next"] += [invitation_step(report, invitation) for invitation in invitations]
    missing = (
        report["founders"] - len(report["organisations"]) - sum(invitation.kind == "organisation" for invitation in invitations)
    )
    if missing > 0 and projection.active_epoch() is None:
        report["next"].append(f"any member: `veil invite NAME`, for {missing} more of the {report['founders']} founders")


def add_keys(report: Obj, epochs: Iterable[Obj], nodes: Sequence[Obj] = ()) -> None:
    for spec in (epoch["spec"] for epoch in epochs if epoch["status"]["phase"] == "Active" and "committee" in epoch["spec"]):
        report["keys"] = {name: spec[name] for name in ("epoch", "threshold", "parameters")} | {"members": len(spec["committee"])}
        holders = [node for node in nodes if node["status"].get("peerID") in spec["committee"]]
        if abstaining := sum(node["status"].get("abstainsInEpoch") == spec["epoch"] for node in holders):
            report["keys"]["abstaining"] = abstaining


def add_survival(report: Obj) -> None:
    """Adds which faults the cluster survives. Call it after the chain and the keys are added."""
    keys = report["keys"] or {"members": 0, "threshold": 0}
    holder_count = max(keys["members"] - keys.get("abstaining", 0), keys["threshold"])
    if report["founders"]:  # an organisation that has gone stays in the committee until the next keys
        holder_count = min(holder_count, max(len(report["organisations"]), keys["threshold"]))
    report["spareMachines"] = spare_machines(_validators(report), holder_count, keys["threshold"])
    report["survives"] = survival(_validators(report), holder_count, keys["threshold"], has_channel=report["channel"])


def advice_for(report: Obj) -> list[str]:
    """Returns what would let the cluster survive more."""
    return witness_advice(_validators(report))


def _validators(report: Obj) -> int | None:
    return len(report["chain"]["validators"]) if report["chain"] else None
