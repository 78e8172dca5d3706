"""Implements `veil node reset`."""

import asyncio
import logging
import sys
from pathlib import Path

import click

from veil.base import presence
from veil.cli.founding.questions import directory_option
from veil.cli.founding.running import file_errors
from veil.cli.registry.administration import output_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump, print_warning
from veil.errors import ConfigInvalid

EXAMPLES = {
    "take the node off this machine": "veil node reset --dir /var/lib/veil",
    "also delete all its files": "veil node reset --delete-keys --delete-claims",
}

KEYS_WARNING = "the node's keys and its operator's are deleted for good, unless `veil node backup` has saved them"
CLAIMS_WARNING = "the data of all claims on this machine is deleted for good, also that of guests"


class Warnings(logging.Handler):
    """Prints and collects warnings, also those that the node's parts log."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self.texts: list[str] = []

    def add(self, *texts: str) -> None:
        for text in texts:
            self.texts.append(text)
            print_warning(text)

    def emit(self, record: logging.LogRecord) -> None:
        self.add(record.getMessage())


@click.command(short_help="take the node off this machine", epilog=examples(EXAMPLES))
@directory_option
@click.option("--delete-keys", "keys", is_flag=True, help="also delete its keys, settings, chain, logs: all files but claims")
@click.option("--delete-claims", "claims", is_flag=True, help="also delete the data of all claims, yours and guests'")
@click.option("--yes", is_flag=True, help="print the warnings and go on without asking")
@output_option
@file_errors()
def reset(directory: Path, keys: bool, claims: bool, yes: bool, output: str) -> None:
    """Stop and disable the services of the node in --dir. Remove its containers, images, mounts, links and firewall rules.

    The command first says what the cluster needs this machine for, and asks. Containers get their preStop hooks, and their grace
    periods up to 5 minutes. The command fails if anything is left, and can be run again.

    Keys and claims stay, so the node can start again. It stays a member too: to retire it, run `veil node leave` first.
    """
    from veil.cli.dev_cluster.steps import Steps
    from veil.cli.node_reset.footprint import find_footprint
    from veil.cli.node_reset.needs import cluster_needs
    from veil.cli.node_reset.reset import check_reset, reset_node

    warnings = Warnings()
    log = logging.getLogger("veil")
    log.addHandler(warnings)
    click.get_current_context().call_on_close(lambda: log.removeHandler(warnings))
    footprint = find_footprint(directory)
    check_reset(footprint, keys=keys, claims=claims)
    if footprint.is_node:
        warnings.add(*footprint.warnings, *asyncio.run(cluster_needs(footprint.directory)))
        warnings.add(*(text for text, is_named in ((KEYS_WARNING, keys), (CLAIMS_WARNING, claims)) if is_named))
    else:
        warnings.add(f"{directory} has no node, so its files stay as they are")
    if not yes:
        _ask(directory)
    reset_node(footprint, Steps().step, keys=keys, claims=claims)
    kept_files = sorted(path.name for path in presence.glob(directory, "*"))
    if output == "json":
        click.echo(dump({"directory": str(directory), "warnings": warnings.texts, "kept": kept_files}, output))
    elif footprint.is_node:
        kept_text = ", ".join(kept_files) if keys else "its keys" if claims else "its keys and claims"
        click.echo("the node is off this machine" + (f"; {directory} keeps {kept_text}" if kept_files else ""))


def _ask(directory: Path) -> None:
    if not sys.stdin.isatty():
        raise ConfigInvalid("there is no terminal to ask on, so nothing was changed", hint="add --yes to reset the node")
    click.confirm(f"Reset the node in {directory}?", abort=True, err=True)
