"""Tries for `veil doctor` whether this machine reaches the members that can be dialled, with its services' proxy."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from veil.base.identity import parse_peer_id
from veil.base.types import Obj
from veil.client.command_line.check_results import CheckResult, Level
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.tunnel import USUAL_PORTS, MemberService
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.peer_addresses import read_address
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.mesh.addresses import leads_away, places_in, tunnel_in
from veil.cluster.mesh.loopback import is_dev_machine
from veil.errors import ConfigInvalid
from veil.node.founding import stored_proxy, units
from veil.node.founding.answers import OperatorAnswers
from veil.node.founding.reachable import dialled_reason
from veil.node.founding.ways import describe, try_ways, usual_ports

MEMBERS_TRIED = 8

ADVICE = "have the side that the message names allow that way (docs/how-to/join-from-behind-a-proxy.md)"


class _Member(NamedTuple):
    name: str
    address: MachineAddress
    ports: dict[MemberService, int]


def findings(directory: Path, answers: OperatorAnswers, nodes: Sequence[Obj]) -> list[CheckResult]:
    """Returns a result for each member that was tried. Without ``nodes`` that is the inviter."""
    members = _members(directory, answers, nodes) if nodes else _inviter(answers)
    with suppress(ConfigInvalid):
        is_trying_another = not answers.organisation and stored_proxy.has_proxy()
        if units.unit_directory(units.NODE_UNIT) == directory and not is_trying_another:
            stored_proxy.use_stored_proxy()
    return asyncio.run(_try_all(sorted(members, key=lambda member: not member.address.tunnel_port)[:MEMBERS_TRIED], answers))


def _inviter(answers: OperatorAnswers) -> list[_Member]:
    if answers.line is None:
        return []
    services = [service for service in answers.line.services if not answers.organisation or service is not MemberService.JOINING]
    return [_Member("the inviter", answers.line.address, usual_ports(services))]


def _members(directory: Path, answers: OperatorAnswers, nodes: Sequence[Obj]) -> list[_Member]:
    """Returns the other machines that some member has reached, or none has tried."""
    chain_addresses = {}
    with suppress(ConfigInvalid):  # the machine runs no chain, or the check `chain` reports that file
        chain_addresses = ChainFiles(directory).read_peers()
    members = []
    for node in nodes:
        published = node["status"].get("addresses", ())
        addresses = [text for text in published if leads_away(text) or is_dev_machine(answers.machine.host)]
        if not (places := places_in(addresses)) or node["metadata"]["name"] == answers.name:
            continue
        if (tunnel := tunnel_in(addresses)) is None and dialled_reason(node) == "ByNobody":
            continue
        ports = {MemberService.MESH: places[0].port}
        if tunnel or places[0].port == USUAL_PORTS[MemberService.MESH]:  # only the node itself learns another port
            ports |= usual_ports([MemberService.WORKLOADS])
        if chain_port := read_address(chain_addresses.get(comet_id(parse_peer_id(node["status"]["peerID"])), ""))[1]:
            ports[MemberService.CHAIN] = chain_port
        members.append(_Member(node["metadata"]["name"], tunnel or places[0].machine, ports))
    return members


async def _try_all(members: Sequence[_Member], answers: OperatorAnswers) -> list[CheckResult]:
    """A closed way is a warning while others can still dial this machine, or relay for it."""
    trials = await asyncio.gather(*(try_ways(member.address, member.ports) for member in members))
    is_cut_off = not answers.machine.host and not any(trial.is_open for of_member in trials for trial in of_member)
    results = []
    for member, of_member in zip(members, trials, strict=True):
        message = f"to {member.name}: {'; '.join(describe(of_member))}"
        if all(trial.is_open for trial in of_member):
            results.append(CheckResult("way", Level.OK, message))
        else:
            results.append(CheckResult("way", Level.FAIL if is_cut_off else Level.WARN, message, ADVICE))
    return results
