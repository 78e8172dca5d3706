"""Implements `veil lend`, which shows and changes what a node lends, to whom and when."""

from collections.abc import Iterator, Mapping
from pathlib import Path

import click

from veil.base.types import Obj
from veil.cli.nodes.cordon import client_of
from veil.cli.registry.administration import optional_directory_option, output_option
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.examples import examples
from veil.client.command_line.output import columns, dump, print_warning


# Many arguments: click passes one for each option.
@click.command(
    epilog=examples(
        {
            "change the share": "veil lend cpu=4,memory=25%",
            "lend to two partners, and limit one": "veil lend --to lab,city --quota lab:cpu=2",
            "lend at night and on weekends": "veil lend --hours 'Mon-Fri 18:00-08:00; Sat,Sun'",
            "take the machine back in a minute": "veil lend --to none --notice 1m",
        }
    )
)
@click.argument("share", nargs=-1)
@click.option(
    "--to", multiple=True, metavar="NAMES", help="the organisations that may run work here, comma separated; all or none"
)
@click.option("--data", multiple=True, metavar="NAMES", help="those of them that may keep claims here; all or none")
@click.option(
    "--quota", multiple=True, metavar="NAME:AMOUNTS", help="an organisation's limit: lab:cpu=2, lab:25% or lab:unlimited"
)
@click.option("--hours", multiple=True, help="when guests may run, by the machine's clock: days and times, or always")
@click.option("--longest-stay", metavar="DURATION", help="how long one workload may stay, such as 12h; or unlimited")
@click.option("--notice", metavar="DURATION", help="how long guests get to move before the node ends them (at first 5m)")
@output_option
@optional_directory_option
@click.pass_obj
def lend(
    connection: NodeConnection,
    share: tuple[str, ...],
    to: tuple[str, ...],
    data: tuple[str, ...],
    quota: tuple[str, ...],
    hours: tuple[str, ...],
    longest_stay: str | None,
    notice: str | None,
    output: str,
    directory: Path | None,
) -> None:
    """Show or change what a node lends to other organisations.

    SHARE is a percentage of the machine such as `50%`, amounts such as `cpu=4,memory=8Gi,disk=20Gi,gpus=1`, `nothing`, or
    `whatever-is-free`, which shows your load to guests. What you leave out stays as it is.

    A change holds at once. Guests that it excludes get notice, move if they can, and are then stopped with their grace period.
    Their claims keep their data. Run the command with the node's own kubeconfig or --dir.
    """
    from veil.client.requests import lending
    from veil.errors import NotFound

    changes = {
        "share": ",".join(share) if share else None,
        "to": ",".join(to) if to else None,
        "data": ",".join(data) if data else None,
        "quotas": quota or None,
        "hours": ";".join(hours) if hours else None,
        "longestStay": longest_stay,
        "notice": notice,
    }
    with client_of(connection, directory) as client:
        try:
            report = client.send(lending({name: value for name, value in changes.items() if value is not None}))
        except NotFound:
            raise NotFound("this node has no terms of lending", hint="update it to version 0.9.0 or later") from None
    click.echo(dump(report, "json") if output == "json" else "\n".join([*_terms(report), *_guests(report)]))
    for warning in report["warnings"]:
        print_warning(warning)


def _terms(report: Obj) -> Iterator[str]:
    hours = report["hours"]
    stay_s = report["longestStaySeconds"]
    share = report["share"]
    if hours != "always":
        hours += f" ({report['timeZone']}; now {'open' if report['open'] else 'closed'} to new guests)"
    lines = [
        ("node", report["node"]),
        ("machine", _amounts(report["machine"]) if report["machine"] else "a Kubernetes cluster, within its quota"),
        ("lends", "whatever is free, which shows your load to guests" if share is None else _amounts(share)),
        ("guests hold", _amounts(report["held"])),
        ("to", _names(report["to"])),
        ("data", _names(report["data"])),
        ("hours", hours),
        ("longest stay", _duration(stay_s) if stay_s else "unlimited"),
        ("notice", _duration(report["noticeSeconds"])),
        *(("also", rule) for rule in report["otherRules"]),
    ]
    for name, text in lines:
        yield f"{name + ':':14}{text}"


def _guests(report: Obj) -> Iterator[str]:
    borrowers = []
    notices = []
    for borrower in report["organisations"]:
        permission = "run, keep data" if borrower["mayKeepData"] else "run" if borrower["mayRun"] else "nothing"
        quota = ",".join(map("=".join, (borrower["quota"] or {}).items())) or "unlimited"
        borrowers.append((borrower["name"], permission, borrower["instances"], _amounts(borrower["held"]), quota))
    for notice in report["notices"]:
        deadline = "is stopping" if notice["stopping"] else notice["deadline"]
        notices.append((f"{notice['namespace']}/{notice['name']}", notice["organisation"], deadline, notice["message"]))
    if borrowers:
        yield from ("", *columns(("ORGANISATION", "MAY", "INSTANCES", "HOLDS", "QUOTA"), borrowers))
    if notices:
        yield from ("", *columns(("UNDER NOTICE", "ORGANISATION", "DEADLINE", "WHY"), sorted(notices)))


def _amounts(amounts: Mapping[str, str]) -> str:
    return ",".join(f"{name}={amount}" for name, amount in amounts.items() if amount != "0") or "nothing"


def _names(organisations: list[str] | None) -> str:
    return "all" if organisations is None else ",".join(organisations) or "none"


def _duration(seconds: int) -> str:
    parts = {"d": seconds // 86400, "h": seconds // 3600 % 24, "m": seconds // 60 % 60, "s": seconds % 60}
    return "".join(f"{count}{unit}" for unit, count in parts.items() if count) or "0s"
