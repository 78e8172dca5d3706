"""Implements `veil node evict`: ending one Instance on its node."""

import time
from pathlib import Path

import click

from veil.cli.connection import NodeConnection, namespace_option, parse_duration
from veil.cli.nodes.cordon import client_of, directory_option

POLL_S = 0.2
DEFAULT_NAMESPACE = "default"


@click.command()
@click.argument("instance")
@click.option("--now", is_flag=True, help="without its grace period, also where that has begun")
@click.option("--timeout", default="10m", show_default=True, help="wait for its end no longer than that, e.g. 90s, 1h")
@namespace_option
@directory_option
@click.pass_obj
def evict(connection: NodeConnection, instance: str, now: bool, timeout: str, namespace: str, directory: Path | None) -> None:
    """End INSTANCE (or NAMESPACE/INSTANCE) on the node that runs it, and wait until nothing of it is there.

    Another node takes it; this one takes no replica of its workload for an hour. It also ends one that is deleted and uses
    its grace period. The node itself has to be asked: with its kubeconfig, or --dir.
    """
    from veil.client.kinds import INSTANCES
    from veil.client.requests import subresource
    from veil.errors import DeadlineExceeded, NotFound

    before, _, name = instance.rpartition("/")
    where = before or namespace or _usual_namespace(connection, directory)
    limit_s = parse_duration(timeout)
    deadline_s = time.monotonic() + limit_s
    with client_of(connection, directory) as client:
        asked = subresource(INSTANCES, name, "evict", where, now=now)
        client.send(asked)
        while time.monotonic() < deadline_s:
            time.sleep(POLL_S)
            try:
                client.send(asked)
            except NotFound:
                click.echo(f"instance/{name} evicted")
                return
    raise DeadlineExceeded(
        f"after {limit_s:g} s {where}/{name} still ends",
        hint="it goes on ending; see the node's log" if now else "`--now` leaves it no more time",
    )


def _usual_namespace(connection: NodeConnection, directory: Path | None) -> str:
    """The context's; where a node is asked by its directory there need be none."""
    from veil.errors import ConfigInvalid

    try:
        return connection.namespace("")
    except ConfigInvalid:
        if directory is None:
            raise
        return DEFAULT_NAMESPACE
