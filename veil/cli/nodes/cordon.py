"""Implements `veil node cordon`, `uncordon` and `drain`, which keep new replicas off a node, and move away what it runs."""

import asyncio
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.registry.administration import KEYSTORE, F, optional_directory_option, print_call_option, prints_call, registry_read
from veil.client.command_line.connection import NodeConnection, parse_duration
from veil.client.command_line.output import print_warning

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.errors import DeadlineExceeded

POLL_S = 1.0
"""The pause between two drain requests. Each request keeps the drain going on the node for a while."""


def keystore_option(function: F) -> F:
    text = "sign with this key instead of the operator's; needs --dir"
    return click.option("--keystore", type=KEYSTORE, help=text)(print_call_option(function))


@click.command(short_help="keep new replicas off a node")
@click.argument("node")
@keystore_option
@optional_directory_option
@click.pass_obj
def cordon(connection: NodeConnection, node: str, keystore: Path | str | None, directory: Path | None) -> None:
    """Keep new replicas off NODE. Its present replicas stay. The node's operator, a vote or an administrator may do this."""
    _set(connection, node, keystore, directory, cordoned=True)


@click.command(short_help="allow new replicas on a node again")
@click.argument("node")
@keystore_option
@optional_directory_option
@click.pass_obj
def uncordon(connection: NodeConnection, node: str, keystore: Path | str | None, directory: Path | None) -> None:
    """Allow new replicas on NODE again."""
    _set(connection, node, keystore, directory, cordoned=False)


@click.command(short_help="move a node's replicas to other nodes")
@click.argument("node")
@click.option("--timeout", default="10m", show_default=True, help="how long to wait, e.g. 90s, 1h")
@click.option("--force", is_flag=True, help="end other organisations' replicas after their notice, also if they cannot move")
@optional_directory_option
@click.pass_obj
def drain(connection: NodeConnection, node: str, timeout: str, force: bool, directory: Path | None) -> None:
    """Cordon NODE, and move its replicas to other nodes, each with its grace period.

    A replica stops here once its workload's strategy and its PodDisruptionBudgets can spare it, and another node is ready to
    start it. Until then it keeps running, and the command waits. One with data here stops until you uncordon the node. Those of
    DaemonSets stay. If you interrupt the command, the node stays cordoned. Run it with NODE's own kubeconfig or --dir. The drain
    also withdraws NODE's validator of the members' chain.

    With --force all guests end after the notice that `veil lend` shows, and their claims keep their data. That deadline holds
    until you uncordon the node.
    """
    from veil.host.lending.drain_warnings import drain_warnings

    limit_s = parse_duration(timeout)
    deadline_s = time.monotonic() + limit_s
    with client_of(connection, directory) as client:
        _cordon(client, node, cordoned=True)
        last_states: dict[str, str] = {}
        while remaining := (answer := ask(client, node, force=force))["left"]:
            last_states = print_changes(remaining, last_states)
            if time.monotonic() >= deadline_s:
                guests = "guests still end by their deadlines" if answer.get("forced") else "--force ends guests by a deadline"
                hint = f"{guests}; `veil node evict` ends one replica; drain again to continue, or `veil node uncordon`"
                raise drain_timeout_error(node, remaining, limit_s, hint)
            time.sleep(POLL_S)
        while (validator := answer.get("validator")) and validator["state"] == "Withdrawing":  # the node bounds this
            time.sleep(POLL_S)
            answer = ask(client, node, force=force)
    for warning in drain_warnings(node, answer):
        print_warning(warning)
    click.echo(f"node/{node} drained")


def ask(client: BlockingClient, node: str, *, force: bool = False) -> dict[str, Any]:
    """Asks the node to continue its drain, and returns its answer. The answer of an older node lacks ``staying``."""
    from veil.client.kinds import NODES
    from veil.client.requests import subresource
    from veil.errors import Refused

    answer = client.send(replace(subresource(NODES, node, "drain"), query={"force": "true"} if force else {}))
    if force and not answer.get("forced"):
        raise Refused(f"{node} does not know --force", hint="update it to 0.9.0, or end each guest with `veil node evict`")
    return answer


def print_changes(remaining: list[dict[str, Any]], last_states: dict[str, str]) -> dict[str, str]:
    """Prints each replica that has moved or stopped, or whose state has changed. Returns the states, for the next call."""
    states = _described(remaining)
    for name in [name for name in last_states if name not in states]:
        click.echo(f"{name} no longer runs here", err=True)
    for name, text in states.items():
        if last_states.get(name) != text:
            click.echo(f"waiting for {text}", err=True)
    return states


def drain_timeout_error(node: str, left: list[dict[str, Any]], limit_s: float, hint: str) -> DeadlineExceeded:
    """Returns the error for a drain that has timed out. ``hint`` says what the user can do besides looking up the reasons."""
    from veil.errors import DeadlineExceeded

    return DeadlineExceeded(
        f"after {limit_s:g} s {len(left)} replicas are still on {node}: {', '.join(_described(left).values())}",
        hint=f"`veil why` explains a reason; {hint}",
    )


_STATES = {
    "Waiting": "waits for its turn",
    "Moving": "waits for another node to accept it",
    "Stopping": "is stopping",
    "Arriving": "was promised before the cordon",
}

_REFUSALS = {
    "ReplicasUnavailable": "waits for other replicas of its workload to be ready",
    "DisruptionBudget": "waits until its PodDisruptionBudget can spare it",
    "BudgetUnknown": "waits for a home node that reads its PodDisruptionBudgets",
    "RunsOnce": "cannot start again, and runs to its end",
}


def _described(remaining: list[dict[str, Any]]) -> dict[str, str]:
    texts = {}
    for replica in remaining:
        name = f"{replica['namespace']}/{replica['name']}"
        reason = f" ({replica['reason']})" if replica.get("reason") else ""
        texts[name] = f"{name}: it {_REFUSALS.get(replica.get('reason', ''), _STATES[replica['state']])}{reason}"
        if replica.get("deadline") and replica["state"] != "Stopping":
            texts[name] = f"{name}: it is under notice{reason}, and ends by {replica['deadline']}"
    return texts


def _set(connection: NodeConnection, node: str, keystore: Path | str | None, directory: Path | None, *, cordoned: bool) -> None:
    from veil.errors import ConfigInvalid

    if keystore is None and not prints_call():
        with client_of(connection, directory) as client:
            _cordon(client, node, cordoned=cordoned)
        return
    if directory is None:
        raise ConfigInvalid("which registry?", hint="give the directory of one of its nodes with --dir")
    asyncio.run(_sign(directory, keystore, node, cordoned=cordoned))
    _report(node, cordoned=cordoned, changed=True)


def client_of(connection: NodeConnection, directory: Path | None) -> BlockingClient:
    from veil.client.blocking import unix_config
    from veil.client.command_line.command_client import CommandClient

    return connection.client() if directory is None else CommandClient(unix_config(directory / "api.sock"))


def _cordon(client: BlockingClient, node: str, *, cordoned: bool) -> None:
    from veil.client.kinds import NODES

    changed = bool(client.get(NODES, node)["spec"].get("unschedulable")) != cordoned
    if changed:
        client.patch(NODES, node, {"spec": {"unschedulable": cordoned}})
    _report(node, cordoned=cordoned, changed=changed)


def _report(node: str, *, cordoned: bool, changed: bool) -> None:
    click.echo(f"node/{node} {'' if changed else 'already '}{'cordoned' if cordoned else 'uncordoned'}")


async def _sign(directory: Path, keystore: Path | str | None, node: str, *, cordoned: bool) -> None:
    from veil.cluster.chain.ports import NodeStatus
    from veil.errors import NotFound, did_you_mean

    async with registry_read(directory, keystore) as (chain, projection):
        row = next((row for row in projection.nodes() if row.name == node), None)
        if row is None:
            suggestion = did_you_mean(node, (other.name for other in projection.nodes()))
            raise NotFound(f"there is no node {node}", hint=f"{suggestion}`veil get nodes` lists them")
        await chain.set_node_status(row.peer, NodeStatus.CORDONED if cordoned else NodeStatus.ACTIVE)
