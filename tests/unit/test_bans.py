"""The product uses a banned name only on a line that says why. A wider exception would cover each later ban too."""

import pkgutil
import re
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
RULE = "TID251"
_NOQA = re.compile(
    r"#\s*(?P<file>(?:ruff|flake8)\s*:\s*)?noqa(?P<codes>:\s*[A-Z]+\d+(?:[, ]+[A-Z]+\d+)*)?(?P<reason> - \S)?", re.I
)


def is_unexplained(line: str) -> bool:
    if found := _NOQA.search(line):
        return not found["codes"] or (RULE in found["codes"] and bool(found["file"] or not found["reason"]))
    return "ruff:" in line and RULE in line


def test_each_banned_name_of_veil_exists() -> None:
    """Ruff says nothing when a renamed function leaves its ban behind."""
    banned = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["ruff"]["lint"]["flake8-tidy-imports"]["banned-api"]
    assert [pkgutil.resolve_name(name) for name in banned if name.startswith("veil.")]


def test_no_folder_or_file_of_the_product_is_exempt() -> None:
    lint = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["ruff"]["lint"]
    ignored = {"**": lint["ignore"], **lint["per-file-ignores"], **lint.get("extend-per-file-ignores", {})}
    exempt = {files for files, codes in ignored.items() if any(code == "ALL" or RULE.startswith(code) for code in codes)}
    assert (RULE in lint["select"], exempt) == (True, {"tests/**", "bench/**"})


def test_each_exception_has_a_reason() -> None:
    files = [path for folder in ("veil", "controllers") for path in (ROOT / folder).rglob("*.py")]
    assert len(files) > 500
    assert [(path, line) for path in files for line in path.read_text().splitlines() if is_unexplained(line)] == []


@pytest.mark.parametrize(
    "comment", ["noqa", "noqa: TID251", "noqa: S105, TID251", "ruff: noqa: TID251 - why", "ruff: disable[TID251]"]
)
def test_what_is_no_reason(comment: str) -> None:
    assert is_unexplained(f"# {comment}")
