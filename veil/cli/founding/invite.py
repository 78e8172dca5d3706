"""Implements `veil invite`: a member opens an invitation, and gets the line to send."""

import os
import time
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.base.types import rfc3339
from veil.cli.founding.questions import directory_option
from veil.cli.founding.running import file_errors, run_interruptibly
from veil.cli.registry.administration import output_option
from veil.client.command_line.connection import parse_duration
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump, progress
from veil.errors import ConfigInvalid, Conflict, NotFound

if TYPE_CHECKING:
    from veil.node.founding.approval import OwnCluster
    from veil.node.founding.invitation import InvitationLine


# Many arguments: click passes one for each option.
@click.command(epilog=examples({"invite an organisation": "veil invite lab", "add your own machine": "veil invite gpu-1 --node"}))
@click.argument("name", required=False)
@click.option("--node", is_flag=True, help="invite a further machine of your own organisation")
@click.option("--small", is_flag=True, help="invite a small member: it runs replicas, and its absence stops nothing")
@click.option("--witness", is_flag=True, help="invite a machine that only validates the chain")
@click.option("--expires", default="168h", show_default=True, help="how long the invitation lasts; 30 days at most")
@click.option("--list", "lists", is_flag=True, help="list the open invitations of all members")
@click.option("--revoke", is_flag=True, help="end your invitation of NAME")
@directory_option
@output_option
@file_errors()
def invite(
    name: str | None,
    node: bool,
    small: bool,
    witness: bool,
    expires: str,
    lists: bool,
    revoke: bool,
    directory: Path,
    output: str,
) -> None:
    """Invite the organisation NAME, and print the line that it joins with, and the firewall rules that it needs.

    Send the line by mail. It lets one machine ask, and admits nobody. Repeating the command prints the same line.

    A small member has no validator, key share or turn as coordinator, and needs little memory and bandwidth. With --node it is
    a machine of your own organisation. Without, it is an organisation that has no vote.
    """
    from veil.cli.founding.council import print_invitations
    from veil.cli.founding.firewall import print_rules, rules_for

    if node + witness + lists + revoke > 1 or bool(name) == lists:
        raise click.UsageError("Give a NAME with at most one of --node, --witness and --revoke, or give only --list.")
    if small and (witness or lists or revoke):
        raise click.UsageError("--small goes only with a NAME and --node.")
    if name is None:
        run_interruptibly(print_invitations(directory, output))
    elif revoke:
        run_interruptibly(_revoke(directory, name))
        click.echo(dump({"name": name, "state": "Revoked"}, "json") if output == "json" else f"invitation/{name} revoked")
    else:
        kind = "node" if node else "witness" if witness else "small organisation" if small else "organisation"
        expiry_s = time.time() + parse_duration(expires)
        with progress(f"inviting {name}"):
            line = run_interruptibly(_invite(directory, name, kind, int(expiry_s), is_small=small))
        rules = rules_for(directory, line)
        fields = {"name": name, "kind": kind, "invitation": line.text, "expires": rfc3339(line.expiry_s), "firewall": rules}
        click.echo(dump(fields, "json") if output == "json" else f"veil join {line.text}")
        click.echo(f"send this line to {name}. It lasts until {fields['expires']}", err=True)
        print_rules(rules)
        click.echo(f"when they call you with six words: veil approve {name}", err=True)


async def _invite(directory: Path, name: str, kind: str, expiry_s: int, *, is_small: bool) -> InvitationLine:
    from msgspec.structs import asdict

    from veil.base.identity import Identity
    from veil.cli.founding.council import own_cluster
    from veil.client.blocking import BlockingClient, unix_config
    from veil.client.kinds import CORE_NAMESPACES
    from veil.cluster.chain.organisation_names import name_word
    from veil.cluster.chain.organisations.requests import JoinKind
    from veil.host.services.encryption import certificate_of
    from veil.model.wire.codec import sha256
    from veil.node.founding.invitation import InvitationLine, SmallLine, keep_line, kept_lines, line_host

    name_word(name)
    async with own_cluster(directory) as cluster:
        answers, chain, council, genesis, _ = cluster
        if kind == JoinKind.WITNESS and not genesis:
            raise ConfigInvalid("this cluster uses an outside chain, which needs no witness", hint="leave out --witness")
        if is_small:
            await _check_small_members(cluster)
        with BlockingClient(unix_config(directory / "api.sock")) as client:  # the node has to run: it takes the request
            if client.find(CORE_NAMESPACES, name) and kind in (JoinKind.ORGANISATION, JoinKind.SMALL):
                raise Conflict(f"a namespace is called {name} already", hint="invite the organisation under another name")
        open_invitations = {invitation.ticket: invitation for invitation in await council.invitations()}
        for line in kept_lines(directory, time.time()):
            if (line.name, line.kind, line.genesis) == (name, kind, genesis) and line.ticket.address in open_invitations:
                if (request := open_invitations[line.ticket.address].request) is not None:
                    hint = f"run `veil approve {name}`; if that is not their machine, `veil invite {name} --revoke`"
                    raise Conflict(f"the invitation of {name} has been used, from {request.host}", hint=hint)
                if isinstance(line, SmallLine) != is_small:
                    hint = f"run `veil invite {name} --revoke` first"
                    raise Conflict(f"{name} is invited {'without' if is_small else 'with'} --small", hint=hint)
                click.echo(f"{name} is invited already. For another line or expiry: veil invite {name} --revoke", err=True)
                return await _with_checkpoint(line, cluster)
        line = InvitationLine(
            charter=answers.charter,
            name=name,
            kind=JoinKind(kind),
            chain_id=chain.chain_id,
            registry=chain.registry,
            block=chain.deploy_block,
            genesis=genesis,
            host=line_host(answers.machine) or _address_in_own_network(),
            certificate=sha256(certificate_of(Identity.load(directory / "peer.key"))),
            ticket_key=os.urandom(32),
            expiry_s=expiry_s,
        )
        if is_small:
            line = SmallLine(**asdict(line), seats=await cluster.seats())
        keep_line(directory, line)
        await council.invite(name, line.kind, line.ticket.address, expiry_s)
        return await _with_checkpoint(line, cluster)


def _address_in_own_network() -> str:
    from veil.cluster.mesh.interfaces import machine_addresses

    if not (addresses := machine_addresses()):
        raise ConfigInvalid("this machine has no address at which a joiner could ask", hint="invite on another machine")
    return str(addresses[0])


async def _check_small_members(cluster: OwnCluster) -> None:
    from veil.model.wire.compatibility import SMALL_MEMBERS
    from veil.model.wire.policy import least_version_in

    if not SMALL_MEMBERS.is_in(least_version_in(await cluster.chain.get_policy())):
        hint = f"once all nodes have it, vote with `veil policy set --least-version {SMALL_MEMBERS.version}`"
        raise Conflict(f"small members need the least version {SMALL_MEMBERS.version}", hint=hint)


async def _with_checkpoint(line: InvitationLine, cluster: OwnCluster) -> InvitationLine:
    from msgspec.structs import asdict

    from veil.model.wire.compatibility import CHECKPOINTS
    from veil.node.founding.invitation import CheckpointLine, SmallLine

    if isinstance(line, SmallLine):
        return line
    if checkpoint := await cluster.checkpoint(line.ticket.address):
        return CheckpointLine(**asdict(line), checkpoint=checkpoint)
    if line.genesis:
        vote = f"veil policy set --least-version {CHECKPOINTS.version}"
        click.echo(f"warning: the six words cover no recent block until the members have voted with `{vote}`", err=True)
    return line


async def _revoke(directory: Path, name: str) -> None:
    from veil.cli.founding.council import own_cluster

    async with own_cluster(directory) as (_, chain, council, *_):
        own_voter = await council.voter_of(chain.operator)
        tickets = [
            invitation.ticket
            for invitation in await council.invitations()
            if (invitation.name, invitation.inviter) == (name, own_voter)
        ]
        if not tickets:
            raise NotFound(f"your organisation has no open invitation of {name}", hint="`veil invite --list` shows all")
        for ticket in tickets:
            await council.revoke(ticket)
