"""Implements `veil ui`, which serves the console to a browser for as long as the command runs."""

import asyncio
import signal
import webbrowser
from typing import TYPE_CHECKING, Any

import click

from veil.client.command_line.connection import NodeConnection

if TYPE_CHECKING:
    from veil.client.kubeconfig import KubeConfig


@click.command()
@click.option("--no-browser", is_flag=True, help="print the address and open nothing")
@click.option("--port", type=click.IntRange(0, 65535), default=0, help="the port on 127.0.0.1 (default: any free one)")
@click.pass_obj
def ui(connection: NodeConnection, no_browser: bool, port: int) -> None:
    """Open the console in a browser, until Ctrl-C. It shows whether all is well, and manages workloads and backups.

    The console listens on this machine only, and asks the kubeconfig's node. The printed address works once, within five minutes.
    From another machine, use `ssh -L PORT:127.0.0.1:PORT` and give the same PORT to --port.

    A node can serve the console itself (VEIL_CONSOLE_LISTEN). The node checks rights at every request. Contract wallets
    (ERC-1271) cannot sign in. A session by a token or a wallet ends after 12 hours without use, after seven days, or when the
    node stops. Each session needs a cookie and a key that the page keeps, and requests from other web pages are refused.
    """
    asyncio.run(_serve(connection.config(), port, opens=not no_browser))


async def _serve(config: KubeConfig, port: int, *, opens: bool) -> None:
    from veil.api.console.server import Console

    stop = asyncio.Event()
    for stop_signal in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(stop_signal, stop.set)
    console = Console(words())
    try:
        address = f"{await console.listen(port)}#ticket={console.ticket(config)}"
        click.echo(f"the console of {config.server}: {address}")
        if opens and not await asyncio.to_thread(webbrowser.open, address):
            click.echo("no browser was found here: open the address yourself", err=True)
        await stop.wait()
    finally:
        await console.close()


def words() -> dict[str, Any]:
    """Returns what `veil why` says of each reason, and what `veil doctor` advises for a node's conditions."""
    from veil.cli.diagnosis.explanations import EXPLANATIONS
    from veil.cli.diagnosis.node_checks import ADVICE, ADVICE_BY_REASON

    node_advice = {f"Node.{name}": {"todo": todo} for name, todo in (ADVICE | ADVICE_BY_REASON).items()}
    return {
        reason: {**explanation._asdict(), "cause": str(explanation.cause)} for reason, explanation in EXPLANATIONS.items()
    } | node_advice
