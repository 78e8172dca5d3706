"""Finds words that make a reader read twice. `python -m tests.unit.docs.wording PATH…` lists them."""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from tests.syntax import nodes_of

ADVICE = {
    r"whoever|somebody|that one": "name who acts",
    r"anew": "say 'again' or 'restart'",
    r"dear(?:er|est)?": "say 'expensive'",
    r"(?:\w+'s|\w+s'|their|its|needs?|gives?|given|without) leave": "say 'permission'",
    r"sees? to it": "say 'make sure'",
    r"all the same": "say 'anyway'",
    r"(?:be|is|are) rid of": "say 'remove'",
    r"any more|as ever|was tried": "describe today's version alone",
}
_PATTERNS = {re.compile(rf"(?<![\w-])(?:{words})\b".replace(" ", r"\s+"), re.I): advice for words, advice in ADVICE.items()}
_ANY = re.compile(rf"(?<![\w-])(?:{'|'.join(ADVICE)})\b".replace(" ", r"\s+"), re.I)
_SUFFIXES = {".md", ".py", ".json", ".yaml"}


def in_text(text: str) -> Iterator[tuple[int, str]]:
    """Yields the line of each such word, from 0, with advice."""
    for pattern, advice in _PATTERNS.items():
        for match in pattern.finditer(text):
            yield text.count("\n", 0, match.start()), f"'{match[0]}': {advice}"


def texts_for_users(source: str) -> Iterator[tuple[int, str]]:
    """Yields a module's strings with their lines. Of docstrings it yields those of commands, which are help texts."""
    nodes = nodes_of(source)
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    helps = {first.value for node in nodes if (first := _first_of_command(node))}
    for node in nodes:
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and (node not in docstrings or node in helps):
            yield node.lineno, node.value


def _first_of_command(node: ast.AST) -> ast.Expr | None:
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and isinstance(first := node.body[0], ast.Expr):
        return first if any(re.match(r"[\w.]+\.(command|group)\b", ast.unparse(one)) for one in node.decorator_list) else None
    return None


def found(path: Path) -> list[str]:
    """Returns one line for each such word in a file, or in the files below a folder."""
    if path.is_dir():
        return [line for one in sorted(path.rglob("*")) if one.is_file() and one.suffix in _SUFFIXES for line in found(one)]
    text = path.read_text()
    if not _ANY.search(text):  # parsing every module would take seconds
        return []
    texts = texts_for_users(text) if path.suffix == ".py" else [(1, text)]
    return [f"{path}:{first + line}: {advice}" for first, one in texts for line, advice in in_text(one)]


if __name__ == "__main__":
    sys.stdout.writelines(f"{line}\n" for name in sys.argv[1:] for line in found(Path(name)))
