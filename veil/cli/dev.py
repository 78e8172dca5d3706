"""Implements `veil dev`, which runs a whole cluster on this machine."""

import asyncio
import json
from pathlib import Path
from typing import Literal

import click

from veil.base import presence
from veil.cli.dev_cluster.layout import DEFAULT_DIR, ORGANISATIONS, Layout

NODES_MAX = 360
"""With more nodes, the ports of their sites would overlap."""

_directory = click.option(
    "--dir", "directory", type=click.Path(path_type=Path), default=DEFAULT_DIR, show_default=True, help="the cluster's directory"
)


@click.group()
def dev() -> None:
    """Run a whole cluster on this machine: chain, contract, ceremony, mesh, a containerd for each node."""


@dev.command(short_help="start a new cluster on this machine")
@click.option(
    "--nodes",
    type=click.IntRange(1, NODES_MAX),
    default=3,
    show_default=True,
    help="how many nodes to start; each needs 300 MiB of free memory, and the first five are the committee",
)
@click.option(
    "--runtime",
    type=click.Choice(["containerd", "process"]),
    default="containerd",
    show_default=True,
    help="process needs no root, and isolates nothing",
)
@click.option("--founded", is_flag=True, help="start what three organisations get from `veil found` and `veil join`")
@click.option(
    "--chain",
    type=click.Choice(["members", "anvil"]),
    help="a founded cluster's chain; anvil needs neither geth nor CometBFT (default: members)",
)
@click.option(
    "--parameters",
    type=click.Choice(["plain", "flooded"]),
    help="the keys' parameter set; flooded is the one for production (default: plain, or flooded with --founded)",
)
@click.option("--capture", is_flag=True, help="record all messages between nodes, to check what they reveal")
@click.option("--replace", is_flag=True, help="first remove the cluster that is in the directory")
@_directory
def up(
    nodes: int,
    runtime: str,
    founded: bool,
    chain: str | None,
    parameters: Literal["plain", "flooded"] | None,
    capture: bool,
    replace: bool,
    directory: Path,
) -> None:
    """Start a cluster and wait until it is ready.

    A plain cluster starts in seconds. One dealer makes its keys, weak ones by default, and its nodes have no limits between them.
    A founded one takes minutes, and has the organisations clinic, lab and city, with production keys that they make together and
    the defaults of a real cluster.

    If ~/.veil/config is missing or belongs to a stopped development cluster, it points to the new cluster afterwards.
    """
    from veil.cli.dev_cluster.down import down as take_down
    from veil.cli.dev_cluster.founded import up_founded
    from veil.cli.dev_cluster.keys import plan_for
    from veil.cli.dev_cluster.needed import check_machine, check_memory
    from veil.cli.dev_cluster.settings import DevPlan
    from veil.cli.dev_cluster.steps import Steps
    from veil.cli.dev_cluster.up import up as bring_up

    if chain == "members" and not founded:
        raise click.UsageError("--chain members needs --founded.")
    if founded and nodes != len(ORGANISATIONS):
        raise click.UsageError("--founded starts three organisations with one node each: leave out --nodes.")
    if founded and parameters == "plain":
        raise click.UsageError("--founded always makes production keys: leave out --parameters.")
    keys = plan_for(nodes, parameters) if parameters and not founded else None
    plan = DevPlan(nodes=nodes, runtime=runtime, capture=capture, uses_anvil=chain == "anvil" or not founded, keys=keys)
    layout = Layout(directory.expanduser().resolve())
    steps = Steps()
    if replace and presence.exists(layout.record):
        check_machine(runtime, uses_anvil=plan.uses_anvil)
        check_memory(nodes, replaced=layout.load())
        take_down(layout, steps)
    asyncio.run((up_founded if founded else bring_up)(layout, plan, steps))


@dev.command(short_help="remove the cluster and all its files")
@_directory
def down(directory: Path) -> None:
    """Remove the cluster: its containers, mounts, processes and files."""
    from veil.cli.dev_cluster.down import down as take_down
    from veil.cli.dev_cluster.steps import Steps

    take_down(Layout(directory.expanduser().resolve()), Steps())


@dev.command(short_help="stop the cluster or a node, keeping its files")
@click.argument("node", default="")
@_directory
def stop(node: str, directory: Path) -> None:
    """Stop nodes, containers and the chain, and keep all files. `veil dev start` brings the cluster back.

    With NODE, switch off only that machine: its node, its containers and its validator. The kubeconfig leads to the first node.
    """
    from veil.cli.dev_cluster.steps import Steps
    from veil.cli.dev_cluster.stop import stop as stop_cluster
    from veil.cli.dev_cluster.stop import stop_node

    layout = Layout(directory.expanduser().resolve())
    asyncio.run(stop_node(layout, Steps(), node) if node else stop_cluster(layout, Steps()))


@dev.command(short_help="start a stopped cluster, or one node")
@click.argument("node", default="")
@click.option(
    "-o",
    "--output",
    type=click.Choice(["text", "json"]),
    default="text",
    show_default=True,
    help="json prints the status afterwards",
)
@_directory
def start(node: str, output: str, directory: Path) -> None:
    """Start the parts that do not run, after `veil dev stop`, a crash or a reboot.

    With NODE, start only that node and what it needs.

    A stop forgets exit codes: a finished replica runs once more under restartPolicy: OnFailure, and shows ContainerLost under
    Never. A crash or a power cut can cost the chain its last six seconds.
    """
    from veil.cli.dev_cluster.start import start as start_cluster
    from veil.cli.dev_cluster.status import status_of
    from veil.cli.dev_cluster.steps import Steps

    layout = Layout(directory.expanduser().resolve())
    asyncio.run(start_cluster(layout, Steps(), node))
    if output == "json":
        click.echo(json.dumps(status_of(layout), indent=2))


@dev.command(short_help="show which parts of the cluster run")
@click.option("-o", "--output", type=click.Choice(["table", "json"]), default="table", show_default=True)
@_directory
def status(output: str, directory: Path) -> None:
    """Show which parts run, with their process IDs, sockets and addresses."""
    from veil.cli.dev_cluster.status import show, status_of

    state = status_of(Layout(directory.expanduser().resolve()))
    if output == "json":
        click.echo(json.dumps(state, indent=2))
    else:
        show(state)


@dev.command(short_help="show what each party saw of a workload")
@click.argument("workload", default="hello")
@click.option("-n", "--namespace", default="default", help="the workload's namespace (default: default, or the founder's)")
@_directory
def report(workload: str, namespace: str, directory: Path) -> None:
    """Show a workload's placements on the chain, what was sent, and what each party saw."""
    from veil.cli.dev_cluster.report import report as make_report

    layout = Layout(directory.expanduser().resolve())
    if layout.is_founded and click.get_current_context().get_parameter_source("namespace") is click.core.ParameterSource.DEFAULT:
        namespace = ORGANISATIONS[0]
    asyncio.run(make_report(layout, namespace, workload))
