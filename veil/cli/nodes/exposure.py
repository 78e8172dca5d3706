"""Implements `veil node exposure`, which shows what other organisations can know of a node's free memory."""

from pathlib import Path

import click

from veil.cli.nodes.cordon import client_of
from veil.cli.registry.administration import optional_directory_option, output_option
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.output import columns, dump


@click.command(short_help="show what others can know of this node")
@output_option
@optional_directory_option
@click.pass_obj
def exposure(connection: NodeConnection, output: str, directory: Path | None) -> None:
    """Show how many rounds this node has answered for each other organisation, and what they can reveal of its free memory.

    Each bit halves the possible range. The bits are simulated for the worst party and an unchanged load, and the counts are up
    to a minute old. Run the command with the node's own kubeconfig or --dir.

    Only rounds in which the node lent whatever is free are counted: a fixed share (`veil lend`) reveals nothing of the load.
    Rounds from before the reserve count as without one. The counts restart with an empty journal, and leave out what an
    organisation sees of others' rounds.
    """
    from veil.client.kinds import NODES
    from veil.errors import NotFound

    with client_of(connection, directory) as client:
        nodes = client.list(NODES)["items"]
    report = next((node["status"]["exposure"] for node in nodes if "exposure" in node.get("status", {})), None)
    if report is None:
        raise NotFound("the node shows no exposure", hint="ask a registered node of version 0.8.0 or later, as its operator")
    if output == "json":
        click.echo(dump(report, "json"))
        return
    named_statuses = [node["status"] for node in nodes if "organisationName" in node.get("status", {})]
    names = {status.get("organisation") or status["operator"]: status["organisationName"] for status in named_statuses}
    rows = [
        (names.get(row["organisation"], row["organisation"]), row["rounds"], f"{row['knownBits']} of {report['allBits']} bits")
        for row in report["organisations"]
    ]
    if report.get("fixedShare"):
        click.echo("this node lends a fixed share, so its answers reveal nothing of its owner's load")
        if not rows:
            return
        click.echo("from the time when it lent whatever was free:")
    click.echo(
        "\n".join(columns(("ORGANISATION", "ROUNDS", "CAN KNOW"), rows)) if rows else "no rounds of other organisations yet"
    )
    percent = report["reservePercent"]
    click.echo("secret reserve: " + (f"up to {percent} %" if percent else "none (docs/concepts/privacy.md)"))
