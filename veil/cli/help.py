"""Implements `veil help`, which prints what `--help` prints."""

import click

from veil.client.command_line.usage_errors import no_such_command


@click.command()
@click.argument("words", nargs=-1, metavar="[COMMAND]...")
@click.pass_context
def help(context: click.Context, words: tuple[str, ...]) -> None:
    """Show the help of a command, for example `veil help node init`. Without COMMAND, list all commands."""
    context = context.find_root()
    for word in words:
        group = context.command
        command = group.get_command(context, word) if isinstance(group, click.Group) else None
        if command is None:
            raise no_such_command(context, word)
        context = click.Context(command, info_name=word, parent=context)
    click.echo(context.get_help())
