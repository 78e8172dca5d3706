"""Builds the report of a cluster for `veil status` and the console: organisations, chain, keys, and who has to act next."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from veil.base.identity import peer_id_text
from veil.base.types import Obj, PeerId
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.governance.call_text import function_name
from veil.cluster.chain.organisations.council import CallVotes, Council, Invitation, vote_id
from veil.cluster.chain.organisations.vote_words import VoteReader
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.programs.user import ROOT_WARNING, runs_as_root
from veil.cluster.members_chain.status import ValidatorStatus, advice_on, chain_status
from veil.model.store.readers import ProjectionReader
from veil.model.wire.compatibility import DIVIDED_POWER, WORK_AT_HOME
from veil.model.wire.peers.key_renewal import FOUNDERS_MIN
from veil.model.wire.policy import least_version_in, names_channel
from veil.node.founding.reachable import sole_way
from veil.node.founding.survival import ClusterMachine, borne_losses, second_machine_helps, survival, witness_helps

VOTES_SHOWN_MAX = 5
"""How many votes of one organisation a report shows. A member can cast any number, and each costs requests to the chain."""

VOTE_TEXT_MAX = 400
"""How many characters of a vote's words a report shows."""


def empty_report(cluster: str, founders: int) -> Obj:
    """Returns a report without its parts.

    ``founders`` is how many organisations make the first keys; 0 where an administrator runs the registry.
    """
    parts: Obj = {"organisations": [], "witnesses": [], "smallMembers": [], "chain": None, "keys": None, "spareMachines": None}
    return {
        "cluster": cluster,
        "founders": founders,
        **parts,
        "keyHolders": [],
        "invitedFounders": [],
        "dependsOn": "",
        "closedMachines": [],
        "worksAtHome": False,
        "channel": False,
        "survives": [],
        "losses": None,
        "next": [],
    }


async def add_chain(directory: Path, report: Obj) -> None:
    """Adds the state of the members' chain, and what to do about it. Raises ChainUnavailable."""
    status = await chain_status(directory)
    report["chain"] = {
        "block": status.height,
        "stopped": status.is_stopped,
        "needed": status.needed,
        "neededPower": status.needed_power,
        "divided": status.is_divided,
        "warnings": [{"message": problem, "hint": step} for problem, step in status.warnings],
        "validators": [_validator_fields(validator) for validator in status.validators],
    }
    silent = status.silent
    report["next"] += [f"{name}: its validator does not sign (`veil chain status` on its machine)" for name in silent]
    if status.is_stopped and silent:
        report["next"].append("all others, if that machine is lost for good: `veil chain recover`")
    report["next"] += advice_on(status)
    if runs_as_root(ChainFiles(directory)):
        report["next"].append(f"you: {ROOT_WARNING}")


def _validator_fields(validator: ValidatorStatus) -> Obj:
    peer = peer_id_text(PeerId(validator.peer)) if validator.peer else ""
    return {
        "name": validator.name,
        "signs": validator.signs,
        "machine": validator.machine,
        "peerID": peer,
        "power": validator.power,
    }


def add_members(report: Obj, projection: ProjectionReader) -> None:
    nodes = projection.members().values()
    report["channel"] = names_channel(projection.policy())
    report["worksAtHome"] = WORK_AT_HOME.is_in(least_version_in(projection.policy()))
    report["witnesses"] = [row.display_name for row in projection.organisations() if row.witness]
    report["smallMembers"] = sorted(node.name for node in nodes if node.is_small)
    report["organisations"] = []
    for row in projection.organisations():
        if row.has_vote:
            peers = dict(sorted((node.name, node.peer) for node in nodes if node.organisation == row.id))
            seat = next((name for name, peer in peers.items() if peer == row.seat), "")
            peer_ids = list(map(peer_id_text, peers.values()))
            report["organisations"].append(
                {"name": row.display_name, "id": row.id, "nodes": list(peers), "peerIDs": peer_ids, "seat": seat}
            )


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
    founders = report["founders"]
    joined = len(report["organisations"])
    if joined >= founders or projection.active_epoch() is not None:
        return
    report["invitedFounders"] = [invitation.name for invitation in invitations if invitation.kind == "organisation"]
    if (missing := founders - joined - len(report["invitedFounders"])) > 0:
        report["next"].append(f"any member: `veil invite NAME`, for {missing} more of the {founders} founders")
    if (fewer := max(joined, FOUNDERS_MIN)) < founders:
        when = "now" if joined == fewer else "once the second has joined"
        command = f"veil key renewal on --founders {fewer}"
        report["next"].append(f"all members, to begin with {fewer} organisations {when}: `{command}` on their first machines")


async def add_votes(report: Obj, reader: VoteReader, council: Council) -> None:
    """Adds a next step for the newest votes that wait. Call :func:`add_members` first.

    A step offers ``--approve`` only if it has all the vote's words.
    """
    tallies, has_more = await council.newest_tallies(VOTES_SHOWN_MAX)
    names = {organisation["id"]: organisation["name"] for organisation in report["organisations"]}
    for tally in tallies:
        if report["founders"] and _renews_keys(tally, reader.projection):
            continue
        words = await reader.words(tally.call)
        who = ", ".join(name for voter, name in names.items() if voter not in tally.votes) or "any member"
        text = "; ".join(words.lines)
        command = "veil organisation votes"
        if len(text) > VOTE_TEXT_MAX:
            text = f"{text[:VOTE_TEXT_MAX]}…"
        elif not words.unreadable:
            command += f" --approve {vote_id(tally.call)}"
        proposal = f"{names.get(tally.proposer, tally.proposer)} proposes: {text}"
        report["next"].append(f"{who}: {proposal}. `{command}` ({len(tally.votes)} of {tally.needed} votes so far)")
    if has_more:
        report["next"].append("any member: older votes are left out here, and `veil organisation votes` lists all")


def _renews_keys(tally: CallVotes, projection: ProjectionReader) -> bool:
    """True for a step of new keys. Nodes vote on these by themselves, after checks that a person cannot make."""
    active = projection.active_epoch()
    if active is not None and tally.call.data == calldata("retireEpoch", active.epoch):
        return False
    return function_name(tally.call.data) in ("publishEpoch", "activateEpoch", "retireEpoch")


def awaited_founders(report: Obj) -> str:
    """Returns for whom the first keys wait, as the object of a sentence; empty if they wait for no organisation."""
    missing = report["founders"] - len(report["organisations"])
    if missing <= 0 or report["keys"]:
        return ""
    invited = report.get("invitedFounders", [])  # a node of release 0.9.0 reports none
    names = ", ".join(invited)
    if len(invited) >= missing:
        return names if len(invited) == missing else f"{missing} of {names}"
    others = missing - len(invited)
    return f"{names}{' and ' * bool(names)}{others} more founder{'s' * (others > 1)}"


def add_keys(report: Obj, epochs: Iterable[Obj], nodes: Sequence[Obj] = ()) -> None:
    for spec in (epoch["spec"] for epoch in epochs if epoch["status"]["phase"] == "Active" and "committee" in epoch["spec"]):
        report["keys"] = {name: spec[name] for name in ("epoch", "threshold", "parameters")} | {"members": len(spec["committee"])}
        by_peer = {node["status"].get("peerID"): node for node in nodes}
        holders = []
        for peer in spec["committee"]:
            if peer not in by_peer:
                holders.append(peer)
            elif by_peer[peer]["status"].get("abstainsInEpoch") != spec["epoch"]:
                holders.append(by_peer[peer]["metadata"]["name"])
        report["keyHolders"] = holders
        if abstaining := len(spec["committee"]) - len(holders):
            report["keys"]["abstaining"] = abstaining


def add_sole_way(report: Obj, nodes: Sequence[Obj]) -> None:
    """Adds the one reachable machine on which others depend, if there is one."""
    if (way := sole_way(nodes)) is not None:
        report["dependsOn"] = way.machine
        report["closedMachines"] = list(way.closed)


def add_survival(report: Obj) -> None:
    """Adds which losses the cluster bears. Call it after the chain, the members, the keys and the sole way are added."""
    machines = _machines(report)
    threshold = report["keys"]["threshold"] if report["keys"] else 0
    losses = borne_losses(machines, threshold)
    report["spareMachines"] = losses.spare
    report["survives"] = survival(machines, threshold, has_channel=report["channel"])
    if report["dependsOn"]:
        closed = ", ".join(report["closedMachines"])
        sentence = (
            f"the cluster depends on one reachable machine: while {report['dependsOn']} is off, these reach nobody: {closed}"
        )
        report["survives"].insert(1, sentence)
    report["losses"] = {
        "borne": list(losses.borne),
        "stopBlocks": list(losses.stop_blocks),
        "stopPlacements": list(losses.stop_placements),
        "neededOrganisations": list(losses.needed_organisations),
    }
    seats = [organisation["seat"] for organisation in report["organisations"]]
    if report["founders"] and {*seats} - {*losses.stop_blocks} and threshold:
        report["survives"].append(
            f"while a seat is off ({', '.join(seats)}), its organisation's vote and invitations wait, and so do new keys if it "
            f"is on the committee. A vote passes with {len(seats) // 2 + 1} of the {len(seats)} organisations"
        )


def advice_for(report: Obj) -> list[str]:
    """Returns what would let the cluster bear more losses."""
    machines = _machines(report)
    helped = second_machine_helps(machines)
    advice = []
    if report["dependsOn"]:
        advice.append(f"any member: a second machine with `--address HOST:443` ends the dependence on {report['dependsOn']}")
    lacking = []
    for organisation in report["organisations"]:
        if organisation["name"] not in helped:
            continue
        validating = {machine.name for machine in machines if machine.power}
        idle = sorted({*organisation["nodes"]} - validating - {*report["smallMembers"]})
        if not idle:
            lacking.append(organisation["name"])
        elif report["chain"]["divided"]:
            advice.append(
                f"{organisation['name']}: {idle[0]} does not validate. Once veil-chain runs there, and the node is uncordoned, "
                "blocks go on while either machine is off"
            )
    if lacking:
        advice.append(
            f"{', '.join(lacking)}: `veil invite NAME --node` adds a second machine, after which blocks go on while either is off"
        )
    if helped and not report["chain"]["divided"]:
        advice.append(f"all members: a second machine validates after `veil policy set --least-version {DIVIDED_POWER.version}`")
    if witness_helps(machines):
        advice.append(
            "any member: `veil invite NAME --witness` adds a fourth party's small machine, after which blocks go on while "
            "a whole organisation is off"
        )
    return advice


def _machines(report: Obj) -> list[ClusterMachine]:
    """Returns the machines that validate or hold a key share, by their nodes' names."""
    names: dict[str, str] = {}
    organisations: dict[str, str] = {}
    for organisation in report["organisations"]:
        names |= dict(zip(organisation["peerIDs"], organisation["nodes"], strict=True))
        organisations |= dict.fromkeys(organisation["nodes"], organisation["name"])
    machines = {}
    for holder in report["keyHolders"]:
        if holder in organisations or not report["founders"]:  # one that has gone stays in the committee until the next keys
            machines[holder] = ClusterMachine(holder, organisations.get(holder, holder), holds_share=True)
    for validator in report["chain"]["validators"] if report["chain"] else ():
        name = names.get(validator["peerID"])
        if name is None:
            name = validator["machine"] + " (no node)" * (validator["machine"] in organisations)
        machines[name] = ClusterMachine(name, validator["name"], validator["power"], holds_share=name in machines)
    if needed := str(report["dependsOn"]):
        machines.setdefault(needed, ClusterMachine(needed, organisations.get(needed, needed)))
        for name in machines.keys() & report["closedMachines"]:
            machines[name] = replace(machines[name], needs=needed)
    return sorted(machines.values(), key=lambda machine: machine.name)
