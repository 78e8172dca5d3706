"""Each command of bench/ that the manual cites has a short run in `make test-all`, and the options that the manual gives it."""

import re
from pathlib import Path

from tests.integration.bench.short_runs import ALONE, ON_A_CLUSTER

ROOT = Path(__file__).parents[3]
CITED = {
    (found[1], tuple(re.findall(r"--[a-z-]+", found[2])))
    for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))
    for found in re.finditer(r"python\s+-m\s+(bench(?:\.\w+)+)([^`\n]*)", page.read_text())
}
IN_VIRTUAL_TIME = {f"bench.{name}" for name in ("day", "growth") if (ROOT / f"tests/unit/bench/test_{name}.py").exists()}
"""Their short runs are unit tests."""


def test_each_cited_command_has_a_short_run() -> None:
    assert CITED
    assert {name for name, _ in CITED} - ALONE.keys() - ON_A_CLUSTER.keys() - IN_VIRTUAL_TIME == set(), (
        "add it to tests/integration/bench/short_runs.py"
    )


def test_each_cited_option_exists() -> None:
    def source(name: str) -> str:
        path = ROOT.joinpath(*name.split("."))
        return (path / "__main__.py" if path.is_dir() else path.with_suffix(".py")).read_text()

    assert [(name, option) for name, options in CITED for option in options if f'"{option}"' not in source(name)] == []
