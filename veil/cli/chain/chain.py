"""Implements `veil chain`: installs, runs and shows this machine's part of the members' chain."""

import asyncio
import logging
import signal
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base.output.log_format import Lines
from veil.base.processes import child
from veil.cli.chain.account import account_options, open_account
from veil.cli.chain.recover import recover
from veil.cli.registry.administration import directory_option
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import columns, dump

if TYPE_CHECKING:
    from veil.cluster.members_chain.status import ChainStatus


@click.group(cls=CommandGroup)
def chain() -> None:
    """Run this machine's part of the members' own chain."""


@chain.command(short_help="install geth and CometBFT")
def install() -> None:
    """Build the pinned geth and CometBFT beside Veil, from sources whose checksums are verified.

    The command needs Go 1.27 and a Go module proxy, and downloads no binaries. It builds unmodified sources, whose Go checksums
    (h1:) are pinned in Veil. For a machine without Go, copy both programs into a folder and name it in VEIL_CHAIN_PROGRAMS, in
    /etc/default/veil-chain. Veil does not verify those.
    """
    from veil.cluster.members_chain.programs.install import install_programs

    install_programs(lambda text: click.echo(text, err=True))
    click.echo("geth and CometBFT are installed", err=True)


@chain.command(short_help="run the chain in the foreground")
@directory_option
@account_options
def run(directory: Path, keystore: str | None, passphrase_file: Path | None) -> None:
    """Keep a copy of the chain, and validate if this machine is one of its organisation's first three, or a witness.

    On SIGTERM or Ctrl-C it first withdraws its validator, so that the others go on. That takes 20 s at most.

    The chain gives each member's account 1.5 million gas a minute, up to 5,000 million, and burns all fees. A new account
    starts with 1,000 million (the first 100 accounts, then two more a day). An object takes about 62,000. The ether has no
    other value, so stakes have none.

    To outbid the others, a member has to fill whole blocks of 30 million, which burns a year's allowance within minutes. A
    member can still make the chain grow by some hundred megabytes a day for each of its accounts: expel one that does.
    """
    from veil.cluster.members_chain.files import ChainFiles
    from veil.cluster.members_chain.service import ChainService

    ChainFiles(directory).read_genesis()
    child.hide()
    service = ChainService(directory, open_account(directory, keystore, passphrase_file))
    handler = logging.StreamHandler()
    handler.setFormatter(Lines("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler])

    async def until_stopped() -> None:
        task = asyncio.create_task(service.run())
        stop_requested = asyncio.Event()

        async def stop() -> None:
            await stop_requested.wait()
            await service.withdraw()
            task.cancel()

        stopping = asyncio.create_task(stop())
        task.add_done_callback(lambda _: stopping.cancel())
        for stop_signal in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(stop_signal, stop_requested.set)
        with suppress(asyncio.CancelledError):
            await task

    asyncio.run(until_stopped())


@chain.command(short_help="show the last block and the validators")
@directory_option
@click.option("-o", "--output", type=click.Choice(["json", "yaml"]), help="the output format")
def status(directory: Path, output: str | None) -> None:
    """Show the last block, which validators sign, and how many more may fail."""
    from veil.cluster.members_chain.status import chain_status

    current_status = asyncio.run(chain_status(directory))
    click.echo(dump(_document(current_status), output) if output else "\n".join(_lines(current_status)))


def _document(chain_status: ChainStatus) -> dict[str, Any]:
    return {
        "height": chain_status.height,
        "ageSeconds": round(chain_status.age_s),
        "catchingUp": chain_status.catching_up,
        "stopped": chain_status.is_stopped,
        "peers": chain_status.peers,
        "needed": chain_status.needed,
        "neededPower": chain_status.needed_power,
        "validators": [
            {
                "name": validator.name,
                "key": validator.key.hex(),
                "signs": validator.signs,
                "own": validator.is_own,
                "connected": validator.is_connected,
                "machine": validator.machine,
                "power": validator.power,
            }
            for validator in chain_status.validators
        ],
        "removed": list(chain_status.barred),
        "withdrawn": list(chain_status.withdrawn),
        "signedTwice": list(chain_status.signed_twice),
    }


def _lines(chain_status: ChainStatus) -> list[str]:
    from veil.cluster.members_chain.status import advice_on

    if chain_status.is_stopped:
        verdict = "no blocks arrive: bring the silent validators back, or see `veil help chain recover`"
    elif chain_status.catching_up:
        verdict = "this machine is catching up"
    elif chain_status.spare:
        verdict = f"{chain_status.spare} more may fail"
    elif spares := [validator.machine for validator in chain_status.validators if chain_status.can_spare(validator)]:
        verdict = f"one of {', '.join(spares)} may fail"
    else:
        verdict = "the chain stops if one more fails"
    rows = []
    for validator in chain_status.validators:
        signs = "yes" if validator.signs else "no" if validator in chain_status.silent_validators else "waits for the others"
        rows.append((validator.machine + " (this machine)" * validator.is_own, signs, validator.power))
    return [
        f"block {chain_status.height}, {chain_status.age_s:.0f} s old; connected machines: {chain_status.peers}",
        *columns(("VALIDATOR", "SIGNS", "POWER"), rows),
        f"a block needs {chain_status.need}; {verdict}",
        *advice_on(chain_status),
    ]


chain.add_command(recover)
