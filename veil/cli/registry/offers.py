"""Supports the commands that transfer something to another account in two steps: an offer, and its acceptance."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.registry.administration import KEYSTORE, prints_call

if TYPE_CHECKING:
    from veil.base.types import Address
    from veil.cluster.chain.client import RegistryChain

accept_option = click.option("--accept-with", type=KEYSTORE, help="also accept the offer, with this key of the new account")


def check_accept_with(accept_with: Path | str | None, *, is_scheduled: bool = False) -> None:
    """Raises ConfigInvalid for --accept-with if this command only schedules or prints the offer."""
    from veil.errors import ConfigInvalid

    if accept_with is not None and (is_scheduled or prints_call()):
        raise ConfigInvalid("--accept-with needs an offer that is sent now", hint="accept it with a second command")


async def announce(chain: RegistryChain, account: Address, accepting: str) -> None:
    """Tells the signers of a printed call that it may be only an offer, which the command ``accepting`` completes."""
    from veil.cluster.chain.governance.unsigned import sender_of

    if prints_call() and sender_of(chain) != account and await chain.asks_consent():
        click.echo(f"unless the new account makes it, this call is only an offer. To accept it: `{accepting}`", err=True)
