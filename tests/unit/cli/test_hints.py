"""A command in a hint acts in the namespace that the user named."""

import click
import pytest

from veil.cli.main import veil
from veil.client.command_line.hints import NAMESPACED, in_namespace


def test_each_command_gets_the_namespace_before_a_containers_command() -> None:
    hint = "`veil delete pvc/a`, or `veil exec a -- ls -n`"
    assert in_namespace(hint, "shop") == "`veil delete pvc/a -n shop`, or `veil exec a -n shop -- ls -n`"
    assert in_namespace(hint, "") == hint


@pytest.mark.parametrize("command", ["why", "get nodes", "describe node/a", "get wl -n other", "get wl -A", "node run"])
def test_what_needs_no_namespace_gets_none(command: str) -> None:
    assert in_namespace(f"see `veil {command}` first", "shop") == f"see `veil {command}` first"


def test_the_list_has_the_commands_with_the_option_but_those_that_look_for_no_object() -> None:
    def has_it(command: click.Command) -> bool:
        if isinstance(command, click.Group):
            return {has_it(inner) for name, inner in command.commands.items() if name != "install"} == {True}
        return any("-n" in one.opts for one in command.params)

    context = click.Context(veil)
    found = {name for name in veil.list_commands(context) if has_it(veil.get_command(context, name))}
    assert found - {"apply", "convert", "diff", "fits", "image", "login"} == set(NAMESPACED)


def test_installing_programs_gets_no_namespace() -> None:
    assert in_namespace("run `veil gitops install`", "lab") == "run `veil gitops install`"
