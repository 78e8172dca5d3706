"""Implements `veil namespace`, which manages what the registry holds about a namespace besides its manifest."""

import click

from veil.cli.registry.rights import rights
from veil.client.command_line.groups import CommandGroup


@click.group(cls=CommandGroup, commands=[rights])
def namespace() -> None:
    """Share a namespace with other accounts. To create or list namespaces, use `veil apply` and `veil get namespaces`."""
