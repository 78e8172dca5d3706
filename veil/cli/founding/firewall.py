"""Lists for `veil invite` the firewall rules that a joiner needs, so that one request to each site's network team is enough."""

from pathlib import Path

import click

from veil.base.types import Obj
from veil.client.blocking import BlockingClient, unix_config
from veil.client.command_line.output import columns, print_warning
from veil.client.kinds import NODES
from veil.cluster.dialling.tunnel import MemberService
from veil.cluster.mesh.addresses import places_in, tunnel_in
from veil.node.founding.answers import members_answers
from veil.node.founding.invitation import InvitationLine
from veil.node.founding.reachable import dialled_reason
from veil.node.founding.ways import firewall_rule


def rules_for(directory: Path, line: InvitationLine) -> list[Obj]:
    """Returns the rule to the inviter, and those to other reachable machines, without which the joiner depends on the inviter."""
    answers = members_answers(directory)
    source = f"{line.name}'s machine"
    rules = [firewall_rule(source, line.address, line.services) | {"required": True}]
    services = [service for service in line.services if service is not MemberService.JOINING]
    with BlockingClient(unix_config(directory / "api.sock")) as client:
        nodes = client.list(NODES)["items"]
    for node in nodes:
        addresses = node["status"].get("addresses", ())
        places = [place for place in places_in(addresses) if place.machine.is_valid]
        if places and node["metadata"]["name"] != answers.name and dialled_reason(node) != "ByNobody":
            rules.append(firewall_rule(source, tunnel_in(addresses) or places[0].machine, services) | {"required": False})
    if not answers.machine.host:
        print_warning(f"this machine only dials out, so {line.name} has to be in its network. If not, invite on a reachable one")
    return rules


def print_rules(rules: list[Obj]) -> None:
    rows = []
    for rule in rules:
        need = "always" if rule["required"] else "while this machine is off"
        rows.append((rule["source"], rule["destination"], ", ".join(map(str, rule["tcpPorts"])), need))
    click.echo("send these rules too, for the firewalls of both sites. The joiner needs no inbound port:", err=True)
    for row in columns(("FROM", "TO", "TCP PORTS", "NEEDED"), rows):
        click.echo(f"  {row}", err=True)
