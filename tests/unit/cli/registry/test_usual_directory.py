"""A command finds the node that `veil found` has made, unless the user names another."""

from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from veil.cli.registry import administration


@click.command()
@administration.directory_option
def where(directory: Path) -> None:
    click.echo(directory)


def test_the_usual_directory_counts_only_if_it_holds_a_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(administration, "USUAL_ENV_FILE", tmp_path / "node.env")
    runner = CliRunner(env={"VEIL_DIR": None})
    assert "Missing option '--dir'" in runner.invoke(where).output
    (tmp_path / "node.env").touch()
    assert runner.invoke(where).output == "/var/lib/veil\n"
    assert runner.invoke(where, env={"VEIL_DIR": "/named"}).output == "/named\n"
    assert runner.invoke(where, ["--dir", "/given"], env={"VEIL_DIR": "/named"}).output == "/given\n"
