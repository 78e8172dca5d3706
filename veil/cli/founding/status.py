"""Implements `veil status`, which shows the cluster on one screen."""

from pathlib import Path

import click

from veil.cli.founding.questions import directory_option
from veil.cli.founding.running import file_errors
from veil.cli.registry.administration import output_option


@click.command()
@directory_option
@output_option
@file_errors()
def status(directory: Path, output: str) -> None:
    """Show the organisations, the chain, the keys, what the cluster survives, and who has to act next.

    It reads the node's directory, so it also works while the chain has stopped or the node is off.
    """
    from veil.cli.founding.report import print_report

    print_report(directory, output)
