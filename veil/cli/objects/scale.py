"""Implements `veil scale`, which changes only the number of replicas."""

import click

from veil.cli.completion_words import objects
from veil.client.command_line.connection import NodeConnection, names_of, namespace_option
from veil.client.command_line.examples import examples


@click.command(
    epilog=examples(
        {
            "run three replicas": "veil scale hello --replicas 3",
            "stop all replicas and keep the workload": "veil scale deployment/hello --replicas 0",
        }
    )
)
@click.argument("words", nargs=-1, required=True, metavar="[KIND/]NAME...", shell_complete=objects)
@click.option("--replicas", type=click.IntRange(min=0), required=True, help="the new number of replicas")
@namespace_option
@click.pass_obj
def scale(connection: NodeConnection, words: tuple[str, ...], replicas: int, namespace: str) -> None:
    """Change how many replicas a workload has. Running replicas stay on their nodes."""
    from veil.client.kinds import WORKLOADS
    from veil.errors import ConfigInvalid

    targets = names_of(words)
    if any(resource.kind not in ("Workload", "Deployment", "StatefulSet") or not name for resource, name in targets):
        raise ConfigInvalid(
            f"{' '.join(words)} names no workload that you can scale",
            hint="for example `veil scale deployment/hello --replicas 3`",
        )
    with connection.client() as client:
        for resource, name in targets:
            client.patch(WORKLOADS, name, {"spec": {"replicas": replicas}}, connection.namespace(namespace))
            click.echo(f"{resource.singular}/{name} scaled")
