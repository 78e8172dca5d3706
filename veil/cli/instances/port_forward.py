"""Implements `veil port-forward`, which forwards ports of this machine to an instance, wherever it runs."""

import asyncio
import contextlib
from typing import TYPE_CHECKING

import click

from veil.cli.completion_words import instances
from veil.cli.instances.pick_instance import running_instance
from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.examples import examples

if TYPE_CHECKING:
    from veil.client.kubeconfig import KubeConfig

HERE = "127.0.0.1"


@click.command(
    name="port-forward",
    epilog=examples(
        {
            "reach port 80 of a workload at 127.0.0.1:8080": "veil port-forward web 8080:80",
            "use any free local port": "veil port-forward web :80",
        }
    ),
)
@click.argument("target", metavar="POD|KIND/NAME", shell_complete=instances)
@click.argument("ports", nargs=-1, required=True, metavar="[LOCAL:]PORT...")
@click.option("--address", default=HERE, show_default=True, help="where to listen on this machine")
@namespace_option
@click.pass_obj
def port_forward(connection: NodeConnection, target: str, ports: tuple[str, ...], address: str, namespace: str) -> None:
    """Forward ports of this machine to a Pod, until Ctrl-C.

    For a workload, one of its running Pods is used. The kubeconfig must name a home node of the namespace.

    On a member that is a Kubernetes cluster, a connection ends when the client has closed its side and the program has been
    quiet for 5 s.
    """
    pairs = [_pair(port) for port in ports]
    where = connection.namespace(namespace)
    instance = running_instance(connection, target, where)
    asyncio.run(_serve(connection.config(), where, instance, pairs, address))


def _pair(word: str) -> tuple[int, int]:
    """Returns the local port (0 for any) and the instance's port. Raises ConfigInvalid."""
    from veil.errors import ConfigInvalid

    local, colon, remote = word.rpartition(":")
    local = local or ("0" if colon else remote)
    if not (local.isdecimal() and remote.isdecimal() and int(local) < 65536 and 0 < int(remote) < 65536):
        raise ConfigInvalid(f"{word!r} is not a port", hint="for example 80, 8080:80 or :80")
    return int(local), int(remote)


async def _serve(config: KubeConfig, namespace: str, instance: str, pairs: list[tuple[int, int]], address: str) -> None:
    from veil.client.command_line.output import print_error
    from veil.client.forwards import forward
    from veil.errors import ConfigInvalid, VeilError

    async def listen(local_port: int, remote_port: int) -> asyncio.Server:
        async def handle_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                await forward(config, namespace, instance, remote_port, reader, writer)
            except VeilError as error:
                print_error(error)
            except ConnectionError:
                pass
            finally:
                writer.close()
                with contextlib.suppress(ConnectionError):
                    await writer.wait_closed()

        try:
            return await asyncio.start_server(handle_connection, address, local_port)
        except OSError as error:
            message = f"{address}:{local_port} cannot be listened on: {error.strerror}"
            raise ConfigInvalid(message, hint=f"use another port, for example :{remote_port}") from error

    async with contextlib.AsyncExitStack() as stack:
        for local_port, remote_port in pairs:
            server = await listen(local_port, remote_port)
            stack.callback(server.close)  # as a context it would wait for the open connections
            click.echo(f"{address}:{server.sockets[0].getsockname()[1]} leads to port {remote_port} of {instance}")
        await asyncio.Event().wait()
