"""Implements `veil join`: an invited machine asks, waits for the members' approvals, and becomes a member."""

import time
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.base.types import Address, PeerId, rfc3339
from veil.cli.founding.questions import answer, ask_address, ask_lending, ask_share, is_attended, machine_options, refuse_changes
from veil.cli.founding.running import file_errors, run_interruptibly
from veil.cli.nodes.first_share import warn_of_kept_terms
from veil.cli.registry.administration import output_option
from veil.client.command_line.examples import examples
from veil.errors import ConfigInvalid, DigestMismatch, InvalidInput, Refused

if TYPE_CHECKING:
    from veil.cli.founding.machine import NewMachine
    from veil.node.founding.invitation import InvitationLine
    from veil.node.founding.reception import JoinProgress

CONFIRM = "Has a member whom you know told you by telephone that the six words matched?"


# Many arguments: click passes one for each option.
@click.command(epilog=examples({"join with the line from the mail": "veil join veil1…"}))
@click.argument("invitation", nargs=-1)
@click.option(
    "--yes",
    is_flag=True,
    help="do not ask whether the words matched: you trust the way by which the invitation came. "
    "Every organisation may then run your workloads",
)
@machine_options
@output_option
@file_errors()
def join(
    invitation: tuple[str, ...],
    yes: bool,
    address: str | None,
    share: int | None,
    lend: str | None,
    rpc: str | None,
    no_systemd: bool,
    directory: Path,
    output: str,
) -> None:
    """Join a cluster with the line that `veil invite` printed.

    The command checks the machine and its ways to the inviter, sends a request and prints six words. Read them to the members by
    telephone, who type them into `veil approve`. The command then starts the services. Run it again after an interruption.

    Without --address the machine only dials out. The command and the services follow HTTPS_PROXY and NO_PROXY.

    On a terminal, it asks a new organisation which organisations may run its workloads. Without one, or with --yes, all may.
    """
    from msgspec import structs

    from veil.cli.founding import pod
    from veil.cli.founding.machine import NewMachine
    from veil.cli.founding.report import print_report
    from veil.node.founding.answers import OperatorAnswers, read_answers
    from veil.node.founding.invitation import parse_line

    line = parse_line("".join(invitation)) if invitation else None
    terms = None
    if pod.is_invited():
        pod.refuse_options({"--address": address, "--share": share, "--lend": lend})
    if (answers := read_answers(directory)) is None:
        if pod.is_invited():
            line = pod.small_line(line)
            address = ""
            share = 100
        line = line or _ask_line()
        if line.expiry_s < time.time():
            raise Refused(f"the invitation expired at {rfc3339(line.expiry_s)}", hint="ask the inviter for a new one")
        if line.genesis and rpc:
            raise ConfigInvalid(f"the members of {line.charter.cluster} run their own chain", hint="leave out --rpc")
        rpc = "" if line.genesis else answer(rpc, "--rpc", f"Your endpoint of the chain with the id {line.chain_id}")
        percent = (share or 100) if line.kind == "witness" else ask_share(share)
        answers = OperatorAnswers(line.charter, line.name, ask_address(address, is_optional=True), percent, rpc, line)
        terms = None if line.kind == "witness" else ask_lending(lend, directory, percent)
    if answers.line is None:
        raise ConfigInvalid(f"{directory} has founded {answers.charter.cluster}", hint="run `veil found`, or name a new --dir")
    if answers.line.kind == "witness" and lend is not None:
        raise ConfigInvalid("a witness runs no workloads", hint="leave out --lend")
    if line is not None and line == structs.replace(answers.line, host=line.host):  # the inviter may have moved
        answers = structs.replace(answers, line=line)
    assert answers.line is not None
    new_and_stored = {
        "INVITATION": (line, answers.line),
        "--address": (address and ask_address(address), answers.address),
        "--share": (share, answers.share_percent),
        "--rpc": (rpc, answers.rpc),
    }
    refuse_changes(directory, new_and_stored)
    if terms is None:
        warn_of_kept_terms(lend, directory)
    if not (yes or is_attended() or answers.organisation):
        raise ConfigInvalid("there is no terminal on which to confirm the six words", hint="use a terminal, or give --yes")
    machine = (pod.NewPod if pod.is_invited() else NewMachine)(directory, answers, no_systemd=no_systemd, terms=terms)
    run_interruptibly(_join(machine, answers.line, is_confirmed=yes))
    print_report(directory, output)


def _ask_line() -> InvitationLine:
    """Asks for the invitation, and for more of it while it is incomplete.

    Mail programs break the line, and the shell would run the other pieces.
    """
    from veil.node.founding.invitation import parse_line

    text = answer(None, "INVITATION", "The line from the inviter's mail")
    while True:
        try:
            return parse_line(text)
        except InvalidInput:
            if not (more := click.prompt("The rest of it", default="", show_default=False, err=True)):
                raise
            text += more


async def _join(machine: NewMachine, line: InvitationLine, *, is_confirmed: bool) -> None:
    from veil.cli.founding.inspection import inspect_founding
    from veil.cli.founding.machine import ask_chain
    from veil.cli.founding.report import cluster_report

    rpc = machine.answers.rpc
    if rpc and (chain_id := await ask_chain(rpc, "eth_chainId")) != line.chain_id:
        raise ConfigInvalid(f"--rpc leads to the chain {chain_id}", hint=f"name an endpoint of the chain {line.chain_id}")
    machine.asks = not is_confirmed
    await machine.prepare()
    if not machine.answers.organisation:
        admission = await _await_approvals(machine, line)
        if not (is_confirmed or click.confirm(CONFIRM, err=True)):
            raise Refused(
                "nothing was started: a forged invitation leads into a false cluster", hint="call, then run `veil join`"
            )
        organisation = admission.inviter if line.kind == "node" else line.name
        if machine.answers.is_small:
            _prepare_small_member(machine, line, admission)
        machine.become_member(organisation, rpc or _prepare_chain(machine, line, admission), Address(line.registry), line.block)
    if machine.answers.runs_chain:
        await machine.start_chain()
    if line.kind != "witness":
        await inspect_founding(machine)
        await machine.start_node()
        machine.make_kubeconfig_default()  # own work can run while the keys are made
        if len((await cluster_report(machine.directory))["organisations"]) >= line.charter.founders:
            await machine.await_conditions("the node has the keys that the members made together", "KeysReady")
    machine.say_how_to_go_on()


async def _await_approvals(machine: NewMachine, line: InvitationLine) -> JoinProgress:
    from veil.cluster.chain.organisations.requests import NO_HOST, sign_request
    from veil.node.founding.invitation import checkpoint_in, seats_in
    from veil.node.founding.reception import ask_inviter
    from veil.node.founding.words import six_words

    note = machine.steps.note
    host = machine.answers.machine.host or NO_HOST
    request = await sign_request(line.terms, ticket=line.ticket, identity=machine.identity, account=machine.account, host=host)
    progress: JoinProgress | None = None

    async def missing_approvals() -> str:
        nonlocal progress
        previous = progress
        progress = await ask_inviter(line, request)
        if previous is None:
            note(f"{progress.inviter} invites the {line.kind} {line.name} into {line.charter.cluster}")
            note(f"members: {', '.join(progress.organisations)}")
            note("call them, and read out the six words for their `veil approve`")
            words = six_words(
                line.charter, line.genesis, line.block, request.digest(line.terms), checkpoint_in(line), seats_in(line)
            )
            note(f"words: {' '.join(words)}", style="bold")
        return "" if progress.is_admitted else f"{progress.approvals} of {progress.needed} approvals"

    await machine.until("the members have approved", missing_approvals, "call the inviter", at_once=True)
    assert progress is not None
    return progress


def _prepare_small_member(machine: NewMachine, line: InvitationLine, admission: JoinProgress) -> None:
    """Stores the seats that the six words cover. The inviter only adds their addresses."""
    from veil.cluster.light_client.sources import write_sources
    from veil.model.wire.peers.light_client import ChainSource, ChainSources
    from veil.node.founding.invitation import seats_in
    from veil.node.founding.reception import SmallJoinProgress

    addresses = {seat.peer: seat.addresses for seat in admission.seats} if isinstance(admission, SmallJoinProgress) else {}
    seats = tuple(ChainSource(peer=peer, addresses=addresses.get(peer, ())) for peer in seats_in(line))
    write_sources(machine.directory, ChainSources(chain_id=line.chain_id, seats=seats))


def _prepare_chain(machine: NewMachine, line: InvitationLine, admission: JoinProgress) -> str:
    """Returns the URL of this machine's endpoint of the members' chain. A small member's node serves that itself."""
    from veil.cluster.members_chain.files import PORT, ChainAddress
    from veil.cluster.members_chain.founding import prepare
    from veil.cluster.members_chain.peer_addresses import write_address
    from veil.cluster.members_chain.rules.genesis import Genesis

    if machine.answers.is_small:
        return ChainAddress(machine.answers.machine.host).rpc_url
    if (genesis := Genesis.from_bytes(admission.genesis)).digest != line.genesis:
        raise DigestMismatch("the inviter's chain is not the one in the invitation", hint="call the inviter")
    return prepare(
        machine.directory, genesis, machine.answers.address, [(PeerId(admission.peer), write_address(line.address, PORT))]
    )
