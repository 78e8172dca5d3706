"""Implements `veil found`: this machine becomes the first member of a new cluster."""

import re
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.founding.questions import answer, ask_address, ask_lending, ask_share, machine_options, refuse_changes
from veil.cli.founding.running import file_errors, run_interruptibly
from veil.cli.nodes.first_share import warn_of_kept_terms
from veil.cli.registry.administration import output_option
from veil.client.command_line.examples import examples

if TYPE_CHECKING:
    from veil.cli.founding.machine import NewMachine

FOUNDERS = click.IntRange(2, 5)
PLANS = click.Choice(["small", "standard"])
SIZES = "small for nodes of up to 8 cores, standard for up to 64"


# Many arguments: click passes one for each option.
@click.command(epilog=examples({"found a cluster": "veil found research --organisation clinic --address clinic.example:443"}))
@click.argument("cluster", required=False)
@click.option("--organisation", help="your organisation's name, which is also that of its namespace")
@click.option("--founders", type=FOUNDERS, help="how many organisations make the first keys (default: 3)")
@click.option("--plan", type=PLANS, help=f"the sizes of the keys: {SIZES} (default: standard)")
@machine_options
@output_option
@file_errors()
def found(
    cluster: str | None,
    organisation: str | None,
    founders: int | None,
    plan: str | None,
    address: str | None,
    share: int | None,
    lend: str | None,
    rpc: str | None,
    no_systemd: bool,
    directory: Path,
    output: str,
) -> None:
    """Found the cluster CLUSTER, with this machine as its first member.

    The command asks for what is missing, checks the machine, starts a chain and the node as services, and makes a namespace and
    a kubeconfig. Run it again after an interruption. Then invite the other founders with `veil invite`.

    On a terminal, it asks which organisations may run your workloads. Without one, all may.
    """
    from veil.cli.founding.machine import NewMachine
    from veil.cli.founding.report import print_report
    from veil.cluster.chain.organisation_names import name_word
    from veil.errors import ConfigInvalid
    from veil.model.wire.names import LABEL
    from veil.node.founding.answers import OperatorAnswers, read_answers
    from veil.node.founding.invitation import Charter

    terms = None
    if (answers := read_answers(directory)) is None:
        if not re.match(LABEL, cluster := answer(cluster, "CLUSTER", "The cluster's name")):
            raise ConfigInvalid(f"{cluster!r} cannot be a cluster's name", hint="use small letters, digits and dashes")
        name_word(organisation := answer(organisation, "--organisation", "Your organisation's name"))
        charter = Charter(
            cluster=cluster,
            founders=answer(founders, "--founders", "How many organisations found it", default=3, kind=FOUNDERS),
            plan=answer(plan, "--plan", f"The keys' sizes: {SIZES}", default="standard", kind=PLANS),
        )
        answers = OperatorAnswers(charter, organisation, ask_address(address), ask_share(share), rpc or "")
        terms = ask_lending(lend, directory, answers.share_percent)
    elif answers.line is not None:
        raise ConfigInvalid(f"{directory} has joined {answers.charter.cluster}", hint="run `veil join`, or name a new --dir")
    new_and_stored = {
        "CLUSTER": (cluster, answers.charter.cluster),
        "--organisation": (organisation, answers.name),
        "--founders": (founders, answers.charter.founders),
        "--plan": (plan, answers.charter.plan),
        "--address": (address and ask_address(address), answers.address),
        "--share": (share, answers.share_percent),
        "--rpc": (rpc, answers.rpc),
    }
    refuse_changes(directory, new_and_stored)
    if terms is None:
        warn_of_kept_terms(lend, directory)
    run_interruptibly(_found(NewMachine(directory, answers, no_systemd=no_systemd, terms=terms)))
    print_report(directory, output)


async def _found(machine: NewMachine) -> None:
    from veil.cli.founding.machine import ask_chain

    if machine.answers.rpc:
        await ask_chain(machine.answers.rpc, "eth_chainId")  # before a mistyped one is stored
    await machine.prepare()
    if not machine.answers.organisation:
        await _deploy(machine)
    elif not machine.answers.rpc:
        await machine.start_chain()
    await machine.start_node()
    machine.say_how_to_go_on()


async def _deploy(machine: NewMachine) -> None:
    from veil.cluster.chain.organisations.founding import FOUNDING_GAS, Founder, found_registry, registry_address
    from veil.cluster.chain.transactions.signer import LocalSigner
    from veil.cluster.channel.contract import channel_creation
    from veil.cluster.members_chain.founding import make_genesis, prepare
    from veil.node.founding.answers import key_file

    directory = machine.directory
    answers = machine.answers
    deployer = LocalSigner.load(key_file(directory, "deployer.key"))
    founder = Founder(name=answers.name, identity=machine.identity, account=machine.account.address)
    if rpc := answers.rpc:
        await machine.await_ether(deployer.address, FOUNDING_GAS)
    else:
        funded_accounts = (deployer.address, founder.account)
        genesis = make_genesis(directory, answers.charter.cluster, registry_address(deployer.address), funded_accounts)
        rpc = prepare(directory, genesis, answers.address)
        await machine.start_chain()
    with machine.steps.step("the registry is deployed, and only the members' votes govern it"):
        deployment = await found_registry(
            rpc.replace(",", " ").split(), deployer, founder, finality=None if answers.rpc else "latest", channel=channel_creation
        )
    machine.become_member(answers.name, rpc, deployment.registry, deployment.block)
