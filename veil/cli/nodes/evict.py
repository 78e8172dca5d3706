"""Implements `veil node evict`, which ends one Instance on its node."""

import time
from pathlib import Path

import click

from veil.cli.nodes.cordon import client_of
from veil.cli.registry.administration import optional_directory_option
from veil.client.command_line.connection import NodeConnection, namespace_option, parse_duration

POLL_S = 0.2
DEFAULT_NAMESPACE = "default"


@click.command(short_help="stop one Pod on this node")
@click.argument("instance")
@click.option("--now", is_flag=True, help="skip the grace period, or the rest of it")
@click.option("--timeout", default="10m", show_default=True, help="how long to wait, e.g. 90s, 1h")
@namespace_option
@optional_directory_option
@click.pass_obj
def evict(connection: NodeConnection, instance: str, now: bool, timeout: str, namespace: str, directory: Path | None) -> None:
    """Stop a Pod on its node, and wait until it is gone. Give its name in `veil get instances`, or NAMESPACE/NAME.

    Another node starts the replica, unless it must not run twice. This node accepts no replica of that workload for an hour.
    The command also works on a deleted Pod in its grace period. Run it with the node's own kubeconfig or --dir.
    """
    from veil.client.kinds import INSTANCES
    from veil.client.requests import subresource
    from veil.errors import DeadlineExceeded, NotFound

    name_prefix, _, name = instance.rpartition("/")
    where = name_prefix or namespace or _usual_namespace(connection, directory)
    limit_s = parse_duration(timeout)
    deadline_s = time.monotonic() + limit_s
    with client_of(connection, directory) as client:
        request = subresource(INSTANCES, name, "evict", where, now=now)
        client.send(request)
        while time.monotonic() < deadline_s:
            time.sleep(POLL_S)
            try:
                client.send(request)
            except NotFound:
                click.echo(f"instance/{name} evicted")
                return
    raise DeadlineExceeded(
        f"after {limit_s:g} s {where}/{name} is still stopping",
        hint="the node keeps trying; see its log" if now else "`--now` skips the rest of its grace period",
    )


def _usual_namespace(connection: NodeConnection, directory: Path | None) -> str:
    """Returns the namespace of the kubeconfig's context. With --dir there may be no kubeconfig: then it is the default one."""
    from veil.errors import ConfigInvalid

    try:
        return connection.namespace("")
    except ConfigInvalid:
        if directory is None:
            raise
        return DEFAULT_NAMESPACE
