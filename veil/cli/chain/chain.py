"""Implements `veil chain`: installs, runs and shows this machine's part of the members' chain."""

import asyncio
import logging
import signal
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.chain.account import account_options, open_account
from veil.cli.chain.recover import recover
from veil.cli.groups import CommandGroup
from veil.cli.output import columns, dump
from veil.cli.registry.administration import directory_option
from veil.output.log_format import Lines
from veil.processes import child

if TYPE_CHECKING:
    from veil.members_chain.status import ChainStatus


@click.group(cls=CommandGroup)
def chain() -> None:
    """Run this machine's part of the members' own chain."""


@chain.command(short_help="install geth and CometBFT")
def install() -> None:
    """Build the pinned geth and CometBFT beside Veil, from sources whose checksums are verified.

    The command needs Go 1.25 and a Go module proxy, and downloads no binaries. It builds unmodified sources, whose Go checksums
    (h1:) are pinned in Veil. For a machine without Go, copy both programs into a folder and name it in VEIL_CHAIN_PROGRAMS, in
    /etc/default/veil-chain. Veil does not verify those.
    """
    from veil.members_chain.programs.install import install_programs

    install_programs(lambda text: click.echo(text, err=True))
    click.echo("geth and CometBFT are installed", err=True)


@chain.command(short_help="run the chain in the foreground")
@directory_option
@account_options
def run(directory: Path, keystore: str | None, passphrase_file: Path | None) -> None:
    """Keep a copy of the chain, and validate if this machine holds a seat or is a witness.

    On SIGTERM or Ctrl-C it first withdraws its validator, so that the others go on. That takes 20 s at most.

    The chain gives each member's account 1.5 million gas a minute, up to 5,000 million, and burns all fees. A new account
    starts with 1,000 million (the first 100 accounts, then two more a day). An object takes about 62,000. The ether has no
    other value, so stakes have none.

    To outbid the others, a member has to fill whole blocks of 30 million, which burns a year's allowance within minutes. A
    member can still make the chain grow by some hundred megabytes a day for each of its accounts: expel one that does.
    """
    from veil.members_chain.files import ChainFiles
    from veil.members_chain.service import ChainService

    ChainFiles(directory).read_genesis()
    child.hide()
    service = ChainService(directory, open_account(directory, keystore, passphrase_file))
    handler = logging.StreamHandler()
    handler.setFormatter(Lines("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler])

    async def until_stopped() -> None:
        task, is_asked = asyncio.create_task(service.run()), asyncio.Event()

        async def stop() -> None:
            await is_asked.wait()
            await service.withdraw()
            task.cancel()

        stopping = asyncio.create_task(stop())
        task.add_done_callback(lambda _: stopping.cancel())
        for number in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(number, is_asked.set)
        with suppress(asyncio.CancelledError):
            await task

    asyncio.run(until_stopped())


@chain.command(short_help="show the last block and the validators")
@directory_option
@click.option("-o", "--output", type=click.Choice(["json", "yaml"]), help="the output format")
def status(directory: Path, output: str | None) -> None:
    """Show the last block, which validators sign, and how many more may fail."""
    from veil.members_chain.status import chain_status

    found = asyncio.run(chain_status(directory))
    click.echo(dump(_document(found), output) if output else "\n".join(_lines(found)))


def _document(found: "ChainStatus") -> dict[str, Any]:
    return {
        "height": found.height,
        "ageSeconds": round(found.age_s),
        "catchingUp": found.catching_up,
        "stopped": found.is_stopped,
        "peers": found.peers,
        "needed": found.needed,
        "validators": [
            {"name": one.name, "key": one.key.hex(), "signs": one.signs, "own": one.is_own, "connected": one.is_connected}
            for one in found.validators
        ],
        "removed": list(found.barred),
        "withdrawn": list(found.withdrawn),
        "signedTwice": list(found.signed_twice),
    }


def _lines(found: "ChainStatus") -> list[str]:
    from veil.members_chain.status import advice_on

    if found.is_stopped:
        verdict = "no blocks arrive: bring the silent validators back, or see `veil help chain recover`"
    elif found.catching_up:
        verdict = "this machine is catching up"
    else:
        verdict = f"{found.spare} more may fail" if found.spare > 0 else "the chain stops if one more fails"
    rows = []
    for validator in found.validators:
        signs = "yes" if validator.signs else "no" if validator.name in found.silent else "waits for the others"
        rows.append((validator.name + " (this machine)" * validator.is_own, signs))
    return [
        f"block {found.height}, {found.age_s:.0f} s old; connected machines: {found.peers}",
        *columns(("VALIDATOR", "SIGNS"), rows),
        f"a block needs {found.needed} of {len(found.validators)}; {verdict}",
        *advice_on(found),
    ]


chain.add_command(recover)
