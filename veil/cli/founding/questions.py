"""Defines the options of the founding commands, and asks for those that are missing."""

import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base import presence
from veil.cli.nodes.first_share import ask_terms, lend_option
from veil.cli.registry.administration import DIRECTORY_HELP, PATH, USUAL_DIRECTORY, F
from veil.errors import ConfigInvalid

if TYPE_CHECKING:
    from veil.host.lending.terms import Terms

PERCENT = click.IntRange(1, 100)

_SETTINGS = {"--address": "VEIL_LIBP2P_ANNOUNCE", "--rpc": "VEIL_CHAIN_RPC"}

directory_option = click.option(
    "--dir",
    "directory",
    type=PATH,
    envvar="VEIL_DIR",
    default=str(USUAL_DIRECTORY),
    help=DIRECTORY_HELP,
)


def machine_options(function: F) -> F:
    """Adds what both `veil found` and `veil join` ask about the machine."""
    options: list[Callable[[F], F]] = [
        click.option("--address", help="the HOST at which other members reach this machine, or HOST:443 to open only that port"),
        click.option("--share", type=PERCENT, help="the percentage of this machine for all workloads, yours too (default: 100)"),
        lend_option,
        click.option("--rpc", help="the endpoints of an outside chain, comma separated (default: the members' own chain)"),
        click.option("--no-systemd", is_flag=True, help="start plain processes instead of services"),
    ]
    for option in reversed(options):
        function = option(function)
    return directory_option(function)


def is_attended() -> bool:
    return sys.stdin.isatty()


def answer(given: Any, option: str, question: str, *, default: Any = None, kind: Any = str) -> Any:
    """Returns ``given``, or asks for it on a terminal, or returns the default. Raises ConfigInvalid without any of these."""
    if given is not None:
        return given
    if is_attended():
        return click.prompt(question, default=default, type=kind, show_default=default != "", err=True)
    if default is None:
        raise ConfigInvalid(f"{option} is missing, and there is no terminal to ask on", hint=f"give {option}: {question.lower()}")
    return default


def ask_address(given: str | None, *, is_optional: bool = False) -> str:
    """Returns the text of a MachineAddress. If that ``is_optional``, a machine that only dials out gives none."""
    from veil.cluster.dialling.address import MachineAddress

    question = "The address at which other members reach this machine" + " (Enter if it only dials out)" * is_optional
    address = MachineAddress.parse(str(answer(given, "--address", question, default="" if is_optional else None)).lower())
    if not (address.host or is_optional):
        raise ConfigInvalid("the first founder's machine has to be reachable", hint="give --address HOST:443")
    return str(address._replace(host=address.host.rstrip(".")))


def ask_share(given: int | None) -> int:
    return int(answer(given, "--share", "The percentage of this machine that workloads may use", default=100, kind=PERCENT))


def ask_lending(given: str | None, directory: Path, share_percent: int) -> Terms:
    return ask_terms(given, directory, {"VEIL_CAPACITY_SHARE": str(share_percent / 100)})


def refuse_changes(directory: Path, answers: Mapping[str, tuple[object, object]]) -> None:
    """Raises ConfigInvalid if an option differs from the first run. ``answers`` has each option's new and stored value."""
    for option, (given, stored) in answers.items():
        if given is not None and given != stored:
            if option in _SETTINGS and stored and presence.exists(path := directory / "node.env"):
                hint = f"change {_SETTINGS[option]} there, and restart the node (docs/how-to/look-after-a-node.md#move-it)"
                raise ConfigInvalid(f"{path} has another {option}", hint=hint)
            raise ConfigInvalid(
                f"{directory} was begun with another {option}",
                hint=f"leave out {option} to go on. To start over, see docs/how-to/found-a-cluster.md",
            )
