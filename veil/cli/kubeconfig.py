"""Implements `veil kubeconfig`, which prints the configuration in use, with its token, for kubectl, k9s and GitOps tools."""

from pathlib import Path

import click

from veil.cli.local_address import note_if_local
from veil.client.command_line.connection import NodeConnection


@click.command()
@click.option(
    "--write", "target", type=click.Path(path_type=Path), help="write it to this file (mode 0600) instead of printing it"
)
@click.pass_obj
def kubeconfig(connection: NodeConnection, target: Path | None) -> None:
    """Print the kubeconfig for kubectl and other tools. It contains your token.

    For example: `veil kubeconfig --write ~/.kube/veil`, then `KUBECONFIG=~/.kube/veil kubectl get workloads`.
    """
    from veil.client.kubeconfig import dump, write

    config = connection.config()
    name = config.context or "veil"
    if target is None:
        click.echo(dump({name: config}, name), nl=False)
    else:
        write(target.expanduser(), {name: config}, name)
        click.echo(f"wrote {target}: it contains the node's token, keep it private")
    note_if_local(config.server)
