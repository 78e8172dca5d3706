"""Implements `veil usage`, which shows the hours that an organisation has lent and borrowed."""

import csv
import io
import math
import re
from typing import Any

import click

from veil.base.output.printable import printable
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.examples import examples
from veil.client.command_line.output import columns, dump, print_warning
from veil.errors import NotFound

_TITLES = {
    "cpuHours": "CPU-HOURS",
    "memoryGiBHours": "MEMORY-GIB-HOURS",
    "gpuHours": "GPU-HOURS",
    "diskGiBHours": "DISK-GIB-HOURS",
}
_SIDES = ("lent", "borrowed", "disputed")

_NOT_TEXT = re.compile(
    r"[^a-z].*|true|false|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-0-9]+", re.IGNORECASE | re.DOTALL
)
"""Matches what a spreadsheet would read as a formula, a number, a truth value or a date."""


@click.command(
    epilog=examples(
        {
            "add up the last week": "veil usage --since 7d",
            "close November for a spreadsheet": "veil usage --since 2026-11 --until 2026-12 -o csv",
        }
    )
)
@click.option("--since", default="30d", show_default=True, help="the start: a duration before now, or a date such as 2026-11-15")
@click.option("--until", default="0s", help="the end, which is not included (default: now)")
@click.option("-o", "--output", type=click.Choice(["table", "json", "csv"]), default="table", help="the output format")
@click.pass_obj
def usage(connection: NodeConnection, since: str, until: str, output: str) -> None:
    """Add up the CPU, memory, GPU and disk hours that your organisation has lent and borrowed, by organisation.

    It counts what replicas have reserved, not what they have used. A date is in UTC unless it has an offset, as in
    2026-11-01T00:00+01:00. A warning names each machine whose hours may be missing.
    """
    from veil.client.kinds import NODES
    from veil.client.requests import Call

    with connection.client() as client:
        try:
            report = client.send(Call(method="GET", path=f"{NODES.prefix}/usage", query={"since": since, "until": until}))
        except NotFound as error:
            raise NotFound("this node does not count hours", hint="it runs an older release: update it") from error
    for part in (report, *(row for side in _SIDES for row in report[side])):
        del part["steps"]  # they are for the console's plot
    click.echo(dump(report, "json") if output == "json" else _csv(report) if output == "csv" else _table(report))
    for machine in report["missing"]:
        after = f" after {machine['countedUntil']}" if machine["countedUntil"] else ""
        print_warning(f"any hours of {machine['node']}{after} are missing: {machine['message']}")
    for row in report["disputed"]:
        print_warning(
            f"{row['organisation']} reports more than your workloads asked for, and the excess is listed as disputed: "
            "ask its operator for the same period"
        )


def _table(report: dict[str, Any]) -> str:
    period = f"from {report['since']} until {report['until']}"
    rows = [[side, row["organisation"], *(_figure(row[field]) for field in _TITLES)] for side in _SIDES for row in report[side]]
    if not rows:
        return f"no lent or borrowed hours {period}"
    return "\n".join([*columns(["DIRECTION", "ORGANISATION", *_TITLES.values()], rows), "", f"reserved {period}"])


def _figure(hours: float) -> str:
    """Returns at least four significant digits, without an exponent."""
    return f"{hours:.{max(0, 3 - math.floor(math.log10(hours)))}f}" if hours else "0"


def _csv(report: dict[str, Any]) -> str:
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(["since", "until", "direction", "organisation", *_TITLES])
    for side in _SIDES:
        for row in report[side]:
            name = printable(row["organisation"])
            figures = (f"{row[field]:.9f}" for field in _TITLES)
            writer.writerow([report["since"], report["until"], side, f"'{name}" if _NOT_TEXT.fullmatch(name) else name, *figures])
    return text.getvalue().removesuffix("\n")
