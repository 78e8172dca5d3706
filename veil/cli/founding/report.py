"""Collects and prints what `veil status` shows. A part that does not answer is listed under "next", and hides no other part."""

import asyncio
from collections.abc import Collection, Iterator
from pathlib import Path

import click

from veil.base import presence
from veil.base.settings.loading import ENV_FILE
from veil.base.types import Obj
from veil.cli.registry.administration import print_fields, registry_read
from veil.client.blocking import BlockingClient, unix_config
from veil.client.command_line.output import columns, dump
from veil.client.kinds import KEYEPOCHS, NODES
from veil.cluster.chain.organisations.council import council_of
from veil.cluster.light_client.sources import reads_through_seats
from veil.cluster.members_chain.files import ChainFiles
from veil.errors import ConfigInvalid, Unavailable
from veil.model.manifest.values.conditions import StatusCondition, conditions_of
from veil.model.manifest.values.standstill import standstill_condition
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.founding.answers import members_answers, read_answers
from veil.node.founding.report import (
    add_chain,
    add_invitations,
    add_keys,
    add_members,
    add_sole_way,
    add_survival,
    add_votes,
    advice_for,
    awaited_founders,
    empty_report,
)
from veil.node.founding.survival import TWO_ORGANISATIONS
from veil.node.founding.votes import vote_reader

NEEDED = ("ChainSynced", "Registered", "Funded", "RuntimeReady", "JournalWritable")
OF_KEYS = ("KeysReady", "KeysRenewed", "FheReady")


async def cluster_report(directory: Path) -> Obj:
    """Returns the report as `-o json` prints it. Raises ConfigInvalid if the directory is no member's."""
    answers = members_answers(directory) if read_answers(directory) else None
    has_node = presence.exists(directory / ENV_FILE)
    has_chain = presence.exists(ChainFiles(directory).genesis)
    if not (has_node or has_chain):
        hint = "name it with --dir, or run `veil found` or `veil join`; `veil dev status` shows a development cluster"
        raise ConfigInvalid(f"there is no node in {directory}", hint=hint)
    terms = ConsentFiles(directory).membership()
    report = empty_report(answers.charter.cluster if answers else "", terms.founders if terms else 0)
    parts = [("chain", add_chain)] * has_chain + [("registry", _add_members), ("node", _add_keys)] * has_node
    is_complete = has_node
    for name, add in parts:
        try:
            await add(directory, report)
        except Unavailable as error:
            is_complete = False
            report["next"].append(f"you: the {name} does not answer ({error.message}). {error.hint}")
    if is_complete and not reads_through_seats(directory):  # a small member does not see which validators sign
        add_survival(report)
        report["next"] += advice_for(report)
    return report


async def _add_members(directory: Path, report: Obj) -> None:
    async with registry_read(directory, None) as (chain, projection):
        add_members(report, projection)
        if (council := await council_of(chain)) is not None:
            add_invitations(report, projection, await council.invitations())
            if not reads_through_seats(directory):  # a small member has no vote
                await add_votes(report, vote_reader(chain, projection, directory), council)


async def _add_keys(directory: Path, report: Obj) -> None:
    with BlockingClient(unix_config(directory / "api.sock")) as client:
        nodes = client.list(NODES)["items"]
        epochs = client.list(KEYEPOCHS)["items"]
    node = own_node(nodes)
    add_keys(report, epochs, nodes)
    add_sole_way(report, nodes)
    if standstill := standstill_condition([node]):
        report["next"].insert(0, f"all members: {standstill['message']}")
    keys_are_due = report["keys"] or len(report["organisations"]) >= report["founders"]
    report["next"] += [f"this node: {message}" for message in unmet(node, (*NEEDED, *OF_KEYS) if keys_are_due else NEEDED)]
    report["next"] += cordon_steps(node)


def cordon_steps(node: Obj) -> list[str]:
    """Returns the step that puts a cordoned node back into service. It is easily forgotten after a drain."""
    if (node.get("status") or {}).get("phase") != "Cordoned":
        return []
    return [f"you: this node is cordoned, and gets no new replica until `veil node uncordon {node['metadata']['name']}`"]


def own_node(nodes: list[Obj]) -> Obj:
    """Returns the Node object of the node that listed ``nodes``: only it has the NEEDED conditions. Empty while it starts."""
    return next((node for node in nodes if NEEDED[0] in _conditions(node)), {})


def unmet(node: Obj, kinds: Collection[str]) -> list[str]:
    """Returns the messages of those conditions that do not hold. Missing keys are explained by the ceremony that makes them."""
    by_kind = _conditions(node)
    lacking = [kind for kind in kinds if kind in by_kind and by_kind[kind]["status"] != "True"]
    if "KeysReady" in lacking and by_kind.get("KeysRenewed", {}).get("reason") not in (None, "RenewalOff", "RenewalNotDue"):
        lacking = [*(kind for kind in lacking if kind not in OF_KEYS), "KeysRenewed"]
    return [by_kind[kind]["message"] or by_kind[kind]["reason"] for kind in lacking]


def _conditions(node: Obj) -> dict[str, StatusCondition]:
    return {condition["type"]: condition for condition in conditions_of(node)}


def print_report(directory: Path, output: str) -> None:
    report = asyncio.run(cluster_report(directory))
    if output == "json":
        click.echo(dump(report, "json"))
        return
    if rows := [(organisation["name"], ", ".join(organisation["nodes"])) for organisation in report["organisations"]]:
        click.echo("\n".join(columns(("ORGANISATION", "NODES"), rows)) + "\n")
    print_fields({name: value for name, value in _fields(report) if value})


def _fields(report: Obj) -> Iterator[tuple[str, object]]:
    yield "cluster", report["cluster"]
    yield "witnesses", ", ".join(report["witnesses"])
    yield "small members", ", ".join(report["smallMembers"])
    if chain := report["chain"]:
        yield "chain", f"{'STOPPED at ' * chain['stopped']}block {chain['block']}; {_signing(chain)}"
    if keys := report["keys"]:
        yield "keys", f"epoch {keys['epoch']}; {keys['threshold']} of {keys['members']} members decrypt together"
    elif report["survives"]:
        yield "keys", when_keys_come(report)
    if (len(report["organisations"]) if keys else report["founders"]) == 2:
        yield "protects", TWO_ORGANISATIONS
    yield "survives", report["survives"]
    yield "next", report["next"] or "nothing to do"


def _signing(chain: Obj) -> str:
    powers = [validator["power"] for validator in chain["validators"]]
    signing = [validator["power"] for validator in chain["validators"] if validator["signs"]]
    text = f"{len(signing)} of {len(powers)} validators sign"
    if len({*powers}) <= 1:
        return f"{text}, and it needs {chain['needed']}"
    return f"{text}, with a power of {sum(signing)} of {sum(powers)}, and it needs {chain['neededPower']}"


def when_keys_come(report: Obj) -> str:
    """Says for whom the first keys wait, and what runs until then."""
    if not report["founders"]:
        return "none yet"
    meanwhile = "Your workloads already run on your own machines" if report["worksAtHome"] else "Apply workloads after that"
    if awaited := awaited_founders(report):
        return f"none yet; they wait for {awaited} to join. {meanwhile}"
    return f"none yet; all founders have joined, and their nodes make them by themselves. {meanwhile}"
