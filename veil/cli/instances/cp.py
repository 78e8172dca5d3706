"""Implements `veil cp`, which copies files and directories to and from containers."""

import asyncio
import re
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.instances.pick_instance import running_instance
from veil.client.command_line.connection import NodeConnection, namespace_option

if TYPE_CHECKING:
    from veil.client.execs import Channels

_REMOTE = re.compile(r"(?:([a-z0-9-]+)/)?([a-z0-9][a-z0-9.-]*):(.*)", re.DOTALL)


@click.command()
@click.argument("source")
@click.argument("destination")
@click.option("-c", "--container", default="", help="the container, if the Pod has several")
@namespace_option
@click.pass_obj
def cp(connection: NodeConnection, source: str, destination: str, container: str, namespace: str) -> None:
    """Copy a file or directory to or from a container.

    Name the container's side as POD:PATH or NAMESPACE/POD:PATH. A workload's name stands for one of its running
    Pods. The image must have `tar`. Write a local file with a colon in its name as ./NAME.
    """
    from veil.cli.instances.tar_copy import fetch, send
    from veil.client.execs import open_channels
    from veil.client.kinds import INSTANCES
    from veil.errors import ConfigInvalid

    remote_source = _REMOTE.fullmatch(source)
    remote_destination = _REMOTE.fullmatch(destination)
    remote = remote_source or remote_destination
    if remote is None or (remote_source and remote_destination):
        raise ConfigInvalid(
            "exactly one of the two paths must be in a container", hint="for example `veil cp notes.txt hello-1-0:/tmp/notes.txt`"
        )
    path_namespace, target, path = remote.groups()
    where = connection.namespace(path_namespace or namespace)
    instance = running_instance(connection, target, where)

    def run(command: list[str], stdin: bool) -> AbstractAsyncContextManager[Channels]:
        return open_channels(connection.config(), INSTANCES, instance, where, command, container=container, stdin=stdin)

    asyncio.run(fetch(run, path, Path(destination)) if remote_source else send(run, Path(source), path))
