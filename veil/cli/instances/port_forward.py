"""Implements `veil port-forward`: ports of this machine that lead to those of an instance, wherever it runs."""

import asyncio
import contextlib
from typing import TYPE_CHECKING

import click

from veil.cli.completion_words import instances
from veil.cli.connection import NodeConnection, namespace_option
from veil.cli.examples import examples
from veil.cli.instances.pick_instance import running_instance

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
@click.argument("target", metavar="INSTANCE|WORKLOAD", shell_complete=instances)
@click.argument("ports", nargs=-1, required=True, metavar="[LOCAL:]PORT...")
@click.option("--address", default=HERE, show_default=True, help="where to listen on this machine")
@namespace_option
@click.pass_obj
def port_forward(connection: NodeConnection, target: str, ports: tuple[str, ...], address: str, namespace: str) -> None:
    """Forward ports of this machine to an instance, until Ctrl-C.

    For a workload, one of its running instances is used. The kubeconfig must name a home node of the namespace.

    On a member that is a Kubernetes cluster, a connection ends when the client has closed its side and the program has been
    quiet for 5 s.
    """
    pairs = [_pair(one) for one in ports]
    where = connection.namespace(namespace)
    instance = running_instance(connection, target, where)
    asyncio.run(_serve(connection.config(), where, instance, pairs, address))


def _pair(word: str) -> tuple[int, int]:
    """Returns the port here (0 for any) and the one there. Raises ConfigInvalid."""
    from veil.errors import ConfigInvalid

    here, colon, there = word.rpartition(":")
    here = here or ("0" if colon else there)
    if not (here.isdecimal() and there.isdecimal() and int(here) < 65536 and 0 < int(there) < 65536):
        raise ConfigInvalid(f"{word!r} is not a port", hint="for example 80, 8080:80 or :80")
    return int(here), int(there)


async def _serve(config: "KubeConfig", where: str, instance: str, pairs: list[tuple[int, int]], address: str) -> None:
    from veil.cli.output import print_error
    from veil.client.forwards import forward
    from veil.errors import ConfigInvalid, VeilError

    async def listen(here: int, there: int) -> asyncio.Server:
        async def accepted(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                await forward(config, where, instance, there, reader, writer)
            except VeilError as error:
                print_error(error)
            except ConnectionError:
                pass
            finally:
                writer.close()
                with contextlib.suppress(ConnectionError):
                    await writer.wait_closed()

        try:
            return await asyncio.start_server(accepted, address, here)
        except OSError as error:
            why = f"{address}:{here} cannot be listened on: {error.strerror}"
            raise ConfigInvalid(why, hint=f"use another port, for example :{there}") from error

    async with contextlib.AsyncExitStack() as stack:
        for here, there in pairs:
            server = await stack.enter_async_context(await listen(here, there))
            click.echo(f"{address}:{server.sockets[0].getsockname()[1]} leads to port {there} of {instance}")
        await asyncio.Event().wait()
