"""Implements `veil cp`: files and directories to and from containers."""

import asyncio
import re
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.connection import NodeConnection, namespace_option

if TYPE_CHECKING:
    from veil.client.execs import Channels

_REMOTE = re.compile(r"(?:([a-z0-9-]+)/)?([a-z0-9][a-z0-9.-]*):(.*)", re.DOTALL)


@click.command()
@click.argument("source")
@click.argument("destination")
@click.option("-c", "--container", default="", help="which container, when there are several")
@namespace_option
@click.pass_obj
def cp(connection: NodeConnection, source: str, destination: str, container: str, namespace: str) -> None:
    """Copy a file or directory to or from a container, which is named as INSTANCE:PATH or NAMESPACE/INSTANCE:PATH.

    The container's image needs the command `tar`. A local file with a colon in its name is written as ./NAME.
    """
    from veil.cli.instances.tar_copy import fetch, send
    from veil.client.execs import open_channels
    from veil.client.kinds import INSTANCES
    from veil.errors import ConfigInvalid

    there, here = _REMOTE.fullmatch(source), _REMOTE.fullmatch(destination)
    remote = there or here
    if remote is None or (there and here):
        raise ConfigInvalid(
            "one of the two has to be in a container", hint="for example `veil cp notes.txt hello-1-0:/tmp/notes.txt`"
        )
    place, instance, path = remote.groups()
    where = connection.namespace(place or namespace)

    def run(command: list[str], stdin: bool) -> "AbstractAsyncContextManager[Channels]":
        return open_channels(connection.config(), INSTANCES, instance, where, command, container=container, stdin=stdin)

    asyncio.run(fetch(run, path, Path(destination)) if there else send(run, Path(source), path))
