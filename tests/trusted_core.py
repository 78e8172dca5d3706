"""Prints the size of the trusted core, and refuses keys, sealing and shares outside it. The list is veil/trusted_core.toml.

It reads the sources as they are written. So it finds a mistake, and not code that hides what it does.
"""

import ast
import re
import sys
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from tests.syntax import nodes_of

ROOT = Path(__file__).parents[1]
PACKAGE = ROOT / "veil"
LIST = PACKAGE / "trusted_core.toml"


def read_list() -> dict[str, Any]:
    return tomllib.loads(LIST.read_text())


def files_of(entry: str) -> set[Path]:
    """Returns the sources that one entry of the list names. Raises ValueError if there are none."""
    if choice := re.search(r"\{(.*?)\}", entry):
        return {path for name in choice[1].split(",") for path in files_of(entry.replace(choice[0], name))}
    path = PACKAGE / entry
    files = {*path.rglob("*.py"), *path.rglob("*.[ch]")} if entry.endswith("/") else {path}
    if not files or not all(file.is_file() for file in files):
        raise ValueError(f"{LIST.name} names {entry}, which is not there")
    return files


def rings(core: Mapping[str, Sequence[str]]) -> dict[str, set[Path]]:
    """Returns the files of each ring of the core. A file counts in the first ring that names it."""
    found: dict[str, set[Path]] = {}
    for ring, entries in core.items():
        files: set[Path] = set()
        for entry in entries:
            if entry.startswith("-"):
                files -= files_of(entry[1:])
            else:
                files |= files_of(entry)
        found[ring] = files.difference(*found.values())
    return found


def guarded_uses(source: str, guarded: Mapping[str, Sequence[str]]) -> Iterator[tuple[int, str]]:
    """Yields the line and the name of each use of something guarded."""
    with_peer_id = [node.value for node in nodes_of(source) if isinstance(node, ast.Attribute) and node.attr == "peer_id"]
    public = {node for node in with_peer_id if isinstance(node, ast.Attribute) and node.attr == "identity"}
    for node in nodes_of(source):
        if isinstance(node, ast.Import | ast.ImportFrom):
            package = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            for name in (package + alias.name for alias in node.names):
                if any(_overlaps(name, module) for module in guarded["imports"]):
                    yield node.lineno, name
        elif isinstance(node, ast.Attribute) and node not in public:
            owner = getattr(node.value, "attr", None) or getattr(node.value, "id", "")
            for name in (node.attr, f"{owner.lstrip('_')}.{node.attr}"):
                if name in guarded["attributes"]:
                    yield node.lineno, f".{name}"


def _overlaps(name: str, guarded: str) -> bool:
    """True if ``name`` is the guarded thing, is inside it, or is a module or package that holds it."""
    return f"{name}.".startswith(f"{guarded}.") or guarded.startswith(f"{name}.")


def breaches(sources: Mapping[Path, str], listed: Mapping[str, Any]) -> list[str]:
    """Returns a line for each use of something guarded outside the core."""
    core = set[Path]().union(*rings(listed["core"]).values())
    lines = []
    for path, source in sorted(sources.items()):
        if path not in core:
            lines += [f"{path.relative_to(ROOT)}:{line}: {name}" for line, name in guarded_uses(source, listed["guarded"])]
    return lines


def main() -> int:
    listed = read_list()
    sources = {path: path.read_text() for folder in (PACKAGE, ROOT / "controllers") for path in folder.rglob("*.py")}
    sizes = {ring: sum(path.read_text().count("\n") for path in files) for ring, files in rings(listed["core"]).items()}
    all_lines = sum(source.count("\n") for source in sources.values())
    print(f"The trusted core has {sum(sizes.values()):,} of Veil's {all_lines:,} lines:")
    for ring, size in sizes.items():
        print(f"{size:9,} {ring}")
    if found := breaches(sources, listed):
        print(*found, sep="\n")
        print(f"These are outside the trusted core. Take a narrower port, or add the file to {LIST.relative_to(ROOT)}.")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
