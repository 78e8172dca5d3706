"""A feature is one folder and one line."""

import subprocess
import sys
from pathlib import Path

import veil.features
from veil.cli.diagnosis.explanations import EXPLANATIONS
from veil.cli.main import SECTIONS, sections
from veil.features import FEATURES, modules_named

WEATHER = {
    "__init__.py": "",
    "commands/__init__.py": 'AFTER = "top"\nCOMMANDS = {"rain-check": "say whether it rains"}',
    "commands/rain_check.py": "import click\n@click.command()\ndef rain_check(): click.echo('it rains')",
    "explanations.py": "from veil.client.command_line.causes import Cause\n"
    "SUBJECT = 'Weather'\nREASONS = {'RoofLeaks': (Cause.RUNTIME, 'The machine is wet.', 'Mend the roof.')}",
}

VEIL = """
import sys, veil.features
veil.features.__path__.append(sys.argv[1])
veil.features.FEATURES += tuple(sys.argv[2].split())
from veil.cli.main import run
sys.exit(run(sys.argv[3:]))
"""


def test_every_folder_is_listed_once() -> None:
    folders = [path.parent.name for path in Path(veil.features.__file__).parent.glob("*/__init__.py")]
    assert sorted(FEATURES) == sorted(folders)


def test_every_command_of_a_feature_is_listed_under_a_name_of_its_own() -> None:
    own = [name for commands in SECTIONS.values() for name in commands]
    added = [name for feature in modules_named("commands") for name in feature.COMMANDS]
    assert "backup" in added
    assert sorted({name for commands in sections().values() for name in commands}) == sorted(own + added)


def test_no_reason_of_a_feature_is_explained_otherwise() -> None:
    reasons = [entry for feature in modules_named("explanations") for entry in feature.REASONS.items()]
    assert len(reasons) > 50
    assert [reason for reason, words in reasons if EXPLANATIONS[reason] != words] == []


def test_a_folder_and_its_line_add_a_command_and_a_reason(tmp_path: Path) -> None:
    (tmp_path / "weather" / "commands").mkdir(parents=True)
    for name, text in WEATHER.items():
        (tmp_path / "weather" / name).write_text(text)

    def printed(line: str, *words: str) -> str:
        done = subprocess.run([sys.executable, "-c", VEIL, tmp_path, line, *words], capture_output=True, text=True)
        return done.stdout + done.stderr

    lines = [line.split(maxsplit=1) for line in printed("weather", "--help").splitlines()]
    assert ["rain-check", "say whether it rains"] in lines
    assert printed("weather", "rain-check") == "it rains\n"
    assert "Mend the roof." in printed("weather", "why", "--reason", "RoofLeaks")
    assert "there is no command `veil rain-check`" in printed("", "rain-check")
