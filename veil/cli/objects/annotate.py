"""Implements `veil annotate`, which sets and removes annotations without a manifest."""

import click

from veil.cli.completion_words import objects
from veil.cli.objects.metadata_edits import mark
from veil.client.command_line.connection import NodeConnection, namespace_option


@click.command()
@click.argument("words", nargs=-1, required=True, metavar="KIND/NAME... KEY=VALUE|KEY-...", shell_complete=objects)
@click.option("--overwrite", is_flag=True, help="replace an existing value")
@namespace_option
@click.pass_obj
def annotate(connection: NodeConnection, words: tuple[str, ...], overwrite: bool, namespace: str) -> None:
    """Set annotations of objects, for example `veil annotate deployment/hello owner=ann`. KEY- removes one."""
    mark(connection, words, "annotations", done="annotated", overwrite=overwrite, namespace=namespace)
