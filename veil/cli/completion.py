"""Implements `veil completion`, which prints the script that lets a shell complete commands and options."""

import click

SHELLS = ("bash", "zsh", "fish")


@click.command()
@click.argument("shell", type=click.Choice(SHELLS))
def completion(shell: str) -> None:
    """Print the completion for a shell, e.g. `source <(veil completion bash)`."""
    from click.shell_completion import get_completion_class

    from veil.cli.main import veil

    completion_class = get_completion_class(shell)
    assert completion_class is not None
    click.echo(completion_class(veil, {}, "veil", "_VEIL_COMPLETE").source())
