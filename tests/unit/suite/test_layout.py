"""Tests import what they share in one way. ruff refuses relative imports."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.syntax import parsed

TESTS = Path(__file__).parents[2]
DETOURS = {"sys.path", "spec_from_file_location", "syspath_prepend", "run_path"}
EXCEPTIONS = {("e2e/test_clients.py", "sys.path")}
"""Kubernetes' client is installed beside the environment, because it is large."""
SUSPECT = re.compile("|".join([r"import[^\n]*\btest_|\.test_|^ +test_\w+,$|conftest", *DETOURS]), re.MULTILINE)
"""Only sources that match are parsed: all of them would take seconds."""


def names(node: ast.AST) -> Iterator[str]:
    match node:
        case ast.Import():
            yield from (alias.name for alias in node.names)
        case ast.ImportFrom():
            yield from (f"{node.module}.{alias.name}" for alias in node.names)
        case ast.Attribute(value=ast.Name(id=owner)):
            yield f"{owner}.{node.attr}"
        case ast.Attribute():
            yield node.attr


def detours(source: str) -> set[str]:
    """Returns the names by which ``source`` imports a test file or a conftest, or finds a module by its path."""
    found = set()
    for node in ast.walk(parsed(source)) if SUSPECT.search(source) else ():
        for name in names(node):
            parts = name.split(".")
            is_import = isinstance(node, ast.Import | ast.ImportFrom)
            borrows = is_import and any(part == "conftest" or part.startswith("test_") for part in parts)
            if (borrows and parts[0] != "aiohttp") or DETOURS & {name, parts[-1]}:
                found.add(name)
    return found


def files() -> list[Path]:
    return [path for path in TESTS.rglob("*") if path.is_file() and not {"__pycache__", "node_modules"} & set(path.parts)]


@pytest.mark.parametrize(
    "source",
    [
        "from tests.unit.model.wire.test_vectors import example",
        "from tests.unit.model.wire import test_vectors",
        "import tests.unit.host.agent.conftest",
        "sys.path.insert(0, here)",
        "importlib.util.spec_from_file_location(name, path)",
        "monkeypatch.syspath_prepend(here)",
    ],
)
def test_a_detour_is_found(source: str) -> None:
    assert detours(source)


def test_shared_modules_are_imported_by_their_whole_name() -> None:
    sources = {path.relative_to(TESTS).as_posix(): path.read_text() for path in files() if path.suffix == ".py"}
    found = {(file, name) for file, source in sources.items() for name in detours(source)}
    assert found == EXCEPTIONS, "move what is shared into a module of its own: see tests/README.md"
