"""Defines the group of commands that `veil` uses at every level, which keeps old names working."""

from typing import Any

import click


class CommandGroup(click.Group):
    """Lets the commands of a group also answer to the names that they were released under.

    Old names are in no list, no completion and no suggestion.
    """

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._old_names: dict[str, click.Command] = {}

    def add_old_name(self, name: str, command: click.Command) -> None:
        self._old_names[name] = command

    def old_names(self) -> list[str]:
        return list(self._old_names)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return super().get_command(ctx, cmd_name) or self._old_names.get(cmd_name)
