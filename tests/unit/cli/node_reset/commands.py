"""Runs `veil node reset`, and makes directories for it."""

from pathlib import Path

import click
from click.testing import CliRunner, Result

from tests.doubles.disk_key import write_peer_key
from veil.base.settings.loading import write_settings
from veil.cli.main import run


@click.command(context_settings={"ignore_unknown_options": True})
@click.argument("words", nargs=-1)
def _veil(words: tuple[str, ...]) -> None:
    raise SystemExit(run(words))


def reset(directory: Path, *options: str, **variables: str) -> Result:
    return CliRunner().invoke(_veil, ["node", "reset", "--dir", str(directory), *options], env=variables, catch_exceptions=False)


def make_node(directory: Path, **settings: str) -> Path:
    directory.mkdir(exist_ok=True)
    write_peer_key(directory)
    write_settings(directory, {"VEIL_NODE_NAME": "clinic", "VEIL_RUNTIME": "process"} | settings)
    return directory
