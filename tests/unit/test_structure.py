"""The rules of the tree that import-linter does not hold: small folders, unambiguous names, few arguments, plain lines."""

import ast
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path

from tests.syntax import nodes_of, parsed

ROOT = Path(__file__).parents[2]

FILES_MAX = 25
"""How many modules a folder may have, beside its ``__init__.py``. A fuller one gets rooms."""

ARGUMENTS_MAX = 8
REASON = "# Many arguments: "
"""The comment above a function that says why it takes more."""


def modules(*folders: str) -> list[str]:
    return sorted(str(path.relative_to(ROOT)) for folder in folders for path in (ROOT / folder).rglob("*.py"))


@cache
def product() -> dict[str, str]:
    return {name: (ROOT / name).read_text() for name in modules("veil", "controllers")}


def crowded(names: list[str]) -> dict[str, int]:
    counts = Counter(str(Path(name).parent) for name in names if Path(name).name != "__init__.py")
    return {folder: count for folder, count in counts.items() if count > FILES_MAX}


def ambiguous(sources: Mapping[str, str]) -> dict[str, list[str]]:
    """Returns each public class name that several modules define, with those modules."""
    homes = defaultdict(list)
    for name, source in sources.items():
        for node in parsed(source).body:
            if isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
                homes[node.name].append(name)
    return {word: names for word, names in homes.items() if len(names) > 1}


def overloaded(sources: Mapping[str, str]) -> Iterator[str]:
    """Yields each function that takes too many arguments and gives no reason."""
    for name, source in sources.items():
        for node in nodes_of(source):
            if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
                continue
            taken = {one.arg for one in (*node.args.posonlyargs, *node.args.args, *node.args.kwonlyargs)} - {"self", "cls"}
            if len(taken) > ARGUMENTS_MAX and REASON not in heading(source, node):
                yield f"{name}: {node.name}"


def heading(source: str, function: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    """Returns what stands between the last empty line and the ``def``: comments and decorators."""
    return "\n".join(source.splitlines()[: function.lineno]).rpartition("\n\n")[2]


def without_first_line(sources: Mapping[str, str]) -> list[str]:
    """Returns the modules whose docstring is missing, or breaks off at the end of its first line."""
    first_lines = {name: (ast.get_docstring(parsed(source)) or "").partition("\n")[0] for name, source in sources.items()}
    return [name for name, line in first_lines.items() if not line.endswith(".")]


def several_assignments(sources: Mapping[str, str]) -> Iterator[str]:
    """Yields each line like ``a, b = x, y`` or ``a = b = x``. Taking one value apart, as in ``a, b = pair``, is one thing."""
    for name, source in sources.items():
        for node in nodes_of(source):
            if isinstance(node, ast.Assign) and (len(node.targets) > 1 or (is_listed(node.targets[0]) and is_listed(node.value))):
                yield f"{name}:{node.lineno}"


def is_listed(node: ast.expr) -> bool:
    if isinstance(node, ast.IfExp):
        return is_listed(node.body) and is_listed(node.orelse)
    return isinstance(node, ast.Tuple | ast.List)


def test_no_folder_is_crowded() -> None:
    assert crowded(modules("veil", "controllers", "bench", "tests")) == {}


def test_a_public_class_name_stands_for_one_thing() -> None:
    assert len(product()) > 500
    assert ambiguous(product()) == {}


def test_a_function_with_many_arguments_says_why() -> None:
    assert list(overloaded(product())) == []


def test_a_modules_first_line_can_be_read_alone() -> None:
    assert without_first_line(product()) == []


def test_a_line_assigns_one_thing() -> None:
    assert list(several_assignments(product())) == []


def test_each_rule_catches_what_breaks_it() -> None:
    assert crowded([f"full/{number}.py" for number in range(FILES_MAX + 1)]) == {"full": FILES_MAX + 1}
    assert ambiguous({"a.py": "class Plan: ...", "b.py": "class Plan: ...\nclass Step: ..."}) == {"Plan": ["a.py", "b.py"]}
    nine = "(a, b, c, d, e, f, g, h, *, i): ..."
    source = f"{REASON}one for each option.\n@command\ndef excused{nine}\n\n\ndef plain{nine}"
    assert list(overloaded({"a.py": source})) == ["a.py: plain"]
    heads = {"whole.py": '"""Loads keys.\n\nMore."""', "broken.py": '"""Loads keys and\nmore."""', "empty.py": ""}
    assert without_first_line(heads) == ["broken.py", "empty.py"]
    lines = "a, b = x, y\na = b = x\na, b = (x, y) if z else (y, x)\na, b = pair\npair = x, y"
    assert list(several_assignments({"a.py": lines})) == ["a.py:1", "a.py:2", "a.py:3"]
