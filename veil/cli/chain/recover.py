"""Implements `veil chain recover`: one file goes from organisation to organisation, and each runs the same command on it."""

import asyncio
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.base import presence
from veil.base.durable import replace_file
from veil.cli.chain.account import account_options, open_account
from veil.cli.registry.administration import PATH, directory_option
from veil.errors import ConfigInvalid

if TYPE_CHECKING:
    from veil.cluster.chain.transactions.signer import Signer


@click.command(short_help="remove validators that are lost for good")
@click.argument("file", type=PATH)
@click.option(
    "--without", "names", metavar="NAME", multiple=True, help="the lost organisation or witness, or one machine such as lab/2"
)
@click.option(
    "--with", "returning", metavar="NAME", multiple=True, help="a removed organisation or witness that may validate again"
)
@directory_option
@account_options
def recover(
    file: Path,
    names: tuple[str, ...],
    returning: tuple[str, ...],
    directory: Path,
    keystore: str | None,
    passphrase_file: Path | None,
) -> None:
    """Remove validators that are lost for good, also if the chain has stopped.

    The command makes FILE or adds your organisation's signature to it. Pass it on until more than half of the organisations have
    signed. If the chain has stopped, then run the command with the finished file on every machine.

    A restarted chain first repeats its old blocks, at most 1,000 a second, so that later members get them. Name every silent
    validator: one that lacks blocks cannot help with that.

    A removed validator's organisation stays a member. It validates again, with a new key, only after a majority has signed a new
    file with --with. After a restart, a machine that returns first needs the file that removed it.

    Name one machine as `veil chain status` does, such as lab/2, to remove only its key. The organisation's other machines get its
    power, and it validates with a new key if it returns.
    """
    import msgspec

    if not (names or returning) and not presence.exists(file):
        raise ConfigInvalid(f"{file} does not exist", hint="to make it, name the lost validator with --without")
    try:
        signer = partial(open_account, directory, keystore, passphrase_file)
        click.echo(asyncio.run(_step(file, (set(names), set(returning)), directory, signer)))
    except (OSError, msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ConfigInvalid(f"{file}: {error}", hint="name a new file, or one that this command has written") from error


async def _step(file: Path, names: tuple[set[str], set[str]], directory: Path, signer: Callable[[], Signer]) -> str:
    """Drafts, signs or applies the removal in ``file``, as far as its signatures allow. Returns what to tell the user.

    ``names`` has the names after --without, and those after --with.
    """
    import msgspec

    from veil.cluster.members_chain.recovery import ValidatorRecovery
    from veil.cluster.members_chain.rules.removals import SignedRemoval

    recovery = ValidatorRecovery(directory)
    try:
        removal = msgspec.json.decode(await asyncio.to_thread(file.read_bytes), type=SignedRemoval)
    except FileNotFoundError:
        removal = await recovery.draft(*names)
    if await recovery.is_applied(removal):
        await recovery.check_effect(*names)
        return "this machine has applied the file already"
    (lost, returning) = await recovery.names(removal)
    (signed, needed) = await recovery.tally(removal)
    effects = [f"removes the validator of {name}" for name in sorted(lost)]
    effects += [f"lets {name} validate again" for name in sorted(returning)]
    if (any(names) or len(signed) < needed) and names != (lost, returning):
        options = [f"--without {name}" for name in sorted(lost)] + [f"--with {name}" for name in sorted(returning)]
        raise ConfigInvalid(f"{file} {' and '.join(effects)}", hint=f"if you agree, say {' '.join(options)}")
    for warning in await recovery.warnings(removal):
        click.echo(f"warning: {warning}", err=True)
    if len(signed) < needed:
        removal = await recovery.sign(removal, signer())
        replace_file(file, msgspec.json.format(msgspec.json.encode(removal)))
        signed, needed = await recovery.tally(removal)
    tally = f"{len(signed)} of {needed} signatures ({', '.join(signed)})"
    if len(signed) < needed:
        return f"{tally}: send {file} to another organisation, which runs the same command"
    await recovery.apply(removal)
    if removal.restart is None:
        return f"{tally}: the next block {' and '.join(effects)}"
    return f"{tally}: this machine restarts after block {removal.restart.number}; run the command with this file on all others"
