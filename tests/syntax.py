"""Parses Python source for tests that read the product's code."""

import ast
from functools import cache


@cache
def parsed(source: str) -> ast.Module:
    """Returns the syntax tree. Callers share it, and do not change it."""
    return ast.parse(source)


@cache
def nodes_of(source: str) -> tuple[ast.AST, ...]:
    """Returns all nodes of the syntax tree. A walk through the whole product takes seconds, so callers share one."""
    return tuple(ast.walk(parsed(source)))
