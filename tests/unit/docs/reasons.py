"""Finds the reasons that a source file can give in a condition."""

import ast
import re
from pathlib import Path

from tests.syntax import parsed

ROOT = Path(__file__).parents[3]


def reasons(source: str) -> set[str]:
    """The upper-case module constants whose value is an identifier in CamelCase."""
    tree = parsed((ROOT / source).read_text())
    values = [
        node.value.value
        for node in tree.body
        if isinstance(node, ast.Assign) and isinstance(node.value, ast.Constant) and isinstance(node.value.value, str)
    ]
    return {value for value in values if re.fullmatch(r"[A-Z][A-Za-z]+", value)}
