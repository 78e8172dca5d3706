"""Implements `veil restart`, which restarts one replica where it is."""

import click

from veil.cli import completion_words
from veil.cli.instance_names import instance_called
from veil.client.command_line.connection import NodeConnection, namespace_option


@click.command()
@click.argument("instances", nargs=-1, required=True, metavar="POD...", shell_complete=completion_words.instances)
@namespace_option
@click.pass_obj
def restart(connection: NodeConnection, instances: tuple[str, ...], namespace: str) -> None:
    """Restart Pods on their nodes, with their grace period.

    PersistentVolumeClaims keep their data. Other volumes start empty. To replace all Pods of a workload without downtime,
    use `veil rollout restart`.
    """
    from veil.client.command_line.missing import ObjectMissing
    from veil.client.kinds import INSTANCES, PODS
    from veil.client.requests import subresource

    where = connection.namespace(namespace)
    names = [_instance_named(word) for word in instances]
    with connection.client() as client:
        for typed_name in names:
            instance = instance_called(client, typed_name, where)
            if instance is None:
                raise ObjectMissing(client, typed_name, where, PODS)
            name = instance["metadata"]["name"]
            client.send(subresource(INSTANCES, name, "restart", where))
            click.echo(f"{INSTANCES.singular}/{name} is restarting")


def _instance_named(word: str) -> str:
    """Returns the name in ``NAME``, ``instance/NAME`` or ``pod/NAME``. Raises ConfigInvalid."""
    from veil.client.kinds import INSTANCES, PODS, find
    from veil.errors import ConfigInvalid

    kind, slash, name = word.rpartition("/")
    if slash and find(kind) not in (INSTANCES, PODS):
        hint = f"`veil rollout restart {name}` replaces all Pods of a workload"
        raise ConfigInvalid(f"{word} is not a Pod", hint=hint)
    return name
