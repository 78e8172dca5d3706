"""Renamed commands answer to their old names too, and only the new names are offered."""

from pathlib import Path

import click
import pytest

from tests.unit.surface.commands import RENAMED
from veil.cli.main import run, veil


def context_of(words: list[str]) -> click.Context:
    context = click.Context(veil, info_name="veil", **veil.context_settings)
    for word in words:
        assert isinstance(context.command, click.Group)
        command = context.command.get_command(context, word)
        assert command is not None, word
        context = click.Context(command, info_name=word, parent=context)
    return context


@pytest.mark.parametrize(("old", "new"), RENAMED.items())
def test_an_old_name_is_the_same_command(old: str, new: str) -> None:
    assert context_of(old.split()).command is context_of(new.split()).command


@pytest.mark.parametrize(("old", "new"), RENAMED.items())
def test_only_the_new_name_is_listed_and_completed(old: str, new: str) -> None:
    for path, offered in ((old, False), (new, True)):
        *above, name = path.split()
        context = context_of(above)
        assert (f"\n  {name} " in context.get_help()) == offered
        assert (name in [item.value for item in context.command.shell_complete(context, name)]) == offered


@pytest.mark.parametrize("command", ["key generate", "node key"])
def test_both_names_run_without_a_remark(command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run([*command.split(), str(tmp_path / "peer.key")]) == 0
    assert (tmp_path / "peer.key").exists()
    assert capsys.readouterr().err == ""
