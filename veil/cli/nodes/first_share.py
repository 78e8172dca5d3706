"""Asks what a new node lends, for `veil found`, `veil join` and `veil node init`."""

import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.client.command_line.output import print_error, print_warning
from veil.errors import Conflict, InvalidInput

if TYPE_CHECKING:
    from veil.base.settings.node import NodeSettings
    from veil.host.lending.terms import Terms

QUESTION = "What you lend to other organisations (a percentage, amounts, or nothing)"

lend_option = click.option(
    "--lend", metavar="SHARE", help="what other organisations may use, as for `veil lend`: 25%, cpu=4,disk=20Gi (default: 50%)"
)

_NOT_KNOWN_YET = {"VEIL_NODE_NAME": "new", "VEIL_CHAIN_RPC": "http://127.0.0.1", "VEIL_CONTRACT_ADDRESS": "0x" + "00" * 20}


def ask_terms(given: str | None, directory: Path, values: Mapping[str, str]) -> Terms:
    """Returns the terms of a node that will have the settings ``values``. Raises InvalidInput, Conflict."""
    from veil.host.lending.shares import FREE, PROPOSED, check_room, read_share, share_text
    from veil.host.lending.terms import Terms
    from veil.node.lending.machine import check_disk, check_runtime, lendable_machine

    settings = _machine_settings(directory, values)
    machine = lendable_machine(settings)

    def read(text: str) -> Terms:
        check_runtime(settings, text)
        if (share := read_share(text, machine)) is not None:
            check_room(share, machine)
            check_disk(settings, share)
        return Terms(share=share)

    if given is not None or settings.runtime == "kubernetes":
        return read(FREE if given is None else given)
    try:
        default_terms = read(PROPOSED)
    except (InvalidInput, Conflict) as error:
        print_warning(f"this machine cannot lend half: {error.message}")
        default_terms = read("nothing")
    while sys.stdin.isatty():
        try:
            return read(click.prompt(QUESTION, default=share_text(default_terms.share), err=True))
        except (InvalidInput, Conflict) as error:
            print_error(error)
    return default_terms


def store_terms(directory: Path, terms: Terms) -> None:
    """Stores a new node's terms, and prints its share. Raises StorageUnavailable."""
    from veil.host.lending.shares import share_text
    from veil.host.lending.stored import write_terms

    write_terms(directory, terms)
    click.echo(f"this node lends {share_text(terms.share)}; `veil lend` shows and changes its terms", err=True)


def warn_of_kept_terms(given: str | None, directory: Path) -> None:
    """Says that --lend changes no existing node. It is no error: the command is repeated after each interruption."""
    from veil.host.lending.shares import share_text
    from veil.host.lending.stored import read_terms

    if given is not None:
        share = share_text(read_terms(directory).share)
        print_warning(f"--lend is only for a new node. This one goes on lending {share}: change that with `veil lend`")


def _machine_settings(directory: Path, values: Mapping[str, str]) -> NodeSettings:
    """Reads only the settings that size the node: the others may still be missing."""
    from veil.base.settings.loading import load_settings

    sizing = {
        name: value for name, value in {**values, **os.environ}.items() if name.startswith(("VEIL_CAPACITY_", "VEIL_RUNTIME"))
    }
    return load_settings(directory, _NOT_KNOWN_YET | sizing)
