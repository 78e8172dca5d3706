"""Implements `veil completion`: what a shell needs to complete commands and options."""

import click

SHELLS = ("bash", "zsh", "fish")


@click.command()
@click.argument("shell", type=click.Choice(SHELLS))
def completion(shell: str) -> None:
    """Print the completion for a shell, e.g. `source <(veil completion bash)`."""
    from click.shell_completion import get_completion_class

    from veil.cli.main import veil

    found = get_completion_class(shell)
    assert found is not None
    click.echo(found(veil, {}, "veil", "_VEIL_COMPLETE").source())
