"""Implements `veil label`, which sets and removes labels without a manifest."""

import click

from veil.cli.completion_words import objects
from veil.cli.objects.metadata_edits import mark
from veil.client.command_line.connection import NodeConnection, namespace_option


@click.command()
@click.argument("words", nargs=-1, required=True, metavar="KIND/NAME... KEY=VALUE|KEY-...", shell_complete=objects)
@click.option("--overwrite", is_flag=True, help="replace an existing value")
@namespace_option
@click.pass_obj
def label(connection: NodeConnection, words: tuple[str, ...], overwrite: bool, namespace: str) -> None:
    """Set labels of objects, for example `veil label deployment/hello tier=front`. KEY- removes one."""
    mark(connection, words, "labels", done="labeled", overwrite=overwrite, namespace=namespace)
