"""Implements `veil exec`, which runs a command in a container with this terminal's input, output and size."""

import asyncio
import contextlib
import os
import signal
import sys
import threading
from collections.abc import Iterator
from typing import TYPE_CHECKING

import click

from veil.base.concurrency.task_set import cancel_and_wait
from veil.cli.completion_words import instances
from veil.cli.instances.pick_instance import running_instance
from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.examples import examples

if TYPE_CHECKING:
    from veil.client.execs import Channels

PIECE_BYTES = 32 * 1024


@click.command(
    name="exec",
    epilog=examples(
        {
            "run one command": "veil exec hello -- ls /",
            "open a shell in a Pod": "veil exec -it hello-1-0 -- sh",
        }
    ),
)
@click.argument("target", metavar="POD|KIND/NAME", shell_complete=instances)
@click.argument("command", nargs=-1, required=True, metavar="-- COMMAND...")
@click.option("-i", "--stdin", is_flag=True, help="pass the standard input to the command")
@click.option("-t", "--tty", is_flag=True, help="give the command a terminal; use it with -i")
@click.option("-c", "--container", default="", help="the container, if the Pod has several")
@namespace_option
@click.pass_obj
def exec(
    connection: NodeConnection, target: str, command: tuple[str, ...], stdin: bool, tty: bool, container: str, namespace: str
) -> int:
    """Run a command in a container, and exit with its exit code.

    For a workload, one of its running Pods is used. The kubeconfig must name a home node of the namespace.

    The Pod's node logs who asked, runs up to 16 commands for other nodes, and kills a command after 30 s without its
    client.

    A member that is a Kubernetes cluster cannot kill the command, and only closes its input.
    """
    if tty and not (stdin and sys.stdin.isatty()):
        click.echo("no terminal: -t needs -i, and a terminal as standard input", err=True)
        tty = False
    where = connection.namespace(namespace)
    instance = running_instance(connection, target, where)
    return asyncio.run(_run_command(connection, instance, where, command, container=container, stdin=stdin, tty=tty))


async def _run_command(
    connection: NodeConnection, instance: str, namespace: str, command: tuple[str, ...], *, container: str, stdin: bool, tty: bool
) -> int:
    from veil.client.execs import open_channels
    from veil.client.kinds import INSTANCES

    config = connection.config()
    async with open_channels(
        config, INSTANCES, instance, namespace, command, container=container, stdin=stdin, tty=tty
    ) as channels:
        with _raw_terminal() if tty else contextlib.nullcontext():
            sending = asyncio.create_task(_send(channels, stdin=stdin, tty=tty))
            try:
                async for stream, data in channels.output():
                    destination = sys.stderr.buffer if stream == 2 else sys.stdout.buffer
                    destination.write(data)
                    destination.flush()
            finally:
                await cancel_and_wait(sending)
        return channels.exit_code or 0


async def _send(channels: Channels, *, stdin: bool, tty: bool) -> None:
    """Sends the terminal's size whenever it changes, and the standard input until it ends."""
    loop = asyncio.get_running_loop()
    inputs: asyncio.Queue[bytes | None] = asyncio.Queue()
    if tty:
        loop.add_signal_handler(signal.SIGWINCH, inputs.put_nowait, None)
        inputs.put_nowait(None)
    if stdin:
        threading.Thread(target=_read, args=(loop, inputs), daemon=True).start()
    while stdin or tty:
        data = await inputs.get()
        if data is None:
            await channels.resize(*os.get_terminal_size(sys.stdin.fileno()))
        elif data:
            await channels.write(data)
        else:
            await channels.end_input()


def _read(loop: asyncio.AbstractEventLoop, inputs: asyncio.Queue[bytes | None]) -> None:
    """Reads the standard input into ``inputs``. An empty piece marks its end.

    It runs in a thread of its own, because the input may be a file, which an event loop cannot wait for.
    """
    data = b" "
    while data:
        data = os.read(sys.stdin.fileno(), PIECE_BYTES)
        with contextlib.suppress(RuntimeError):  # the loop has ended
            loop.call_soon_threadsafe(inputs.put_nowait, data)


@contextlib.contextmanager
def _raw_terminal() -> Iterator[None]:
    """Passes every key to the container's command, even keys that would end `veil`."""
    import termios
    import tty

    descriptor = sys.stdin.fileno()
    saved_attributes = termios.tcgetattr(descriptor)
    try:
        tty.setraw(descriptor)
        yield
    finally:
        termios.tcsetattr(descriptor, termios.TCSADRAIN, saved_attributes)
