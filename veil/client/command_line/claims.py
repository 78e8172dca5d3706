"""Holds what the commands for a claim's data share: how they name the claim, and their option for the output."""

import click

from veil.errors import ConfigInvalid

output_option = click.option(
    "-o", "--output", type=click.Choice(["text", "json", "yaml"]), default="text", help="the output format"
)


def claim_named(word: str) -> str:
    """Returns NAME of `pvc/NAME`, or of NAME alone. Raises ConfigInvalid."""
    from veil.client.kinds import CLAIMS, find

    kind, _, name = word.rpartition("/")
    if not name or (kind and find(kind).kind != CLAIMS.kind):
        raise ConfigInvalid(f"{word!r} is no PersistentVolumeClaim", hint="write pvc/NAME: `veil get pvc` lists the claims")
    return name
