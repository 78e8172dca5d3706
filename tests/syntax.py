"""Parses Python source for tests that read the product's code."""

import ast
import gc
from functools import cache


@cache
def parsed(source: str) -> ast.Module:
    """Returns the syntax tree. Callers share it, and do not change it.

    Python 3.11 raises a SystemError if the collector runs a finalizer that formats a traceback while the tree is built
    (https://github.com/python/cpython/issues/106905), so the collector waits.
    """
    collecting = gc.isenabled()
    gc.disable()
    try:
        return ast.parse(source)
    finally:
        if collecting:
            gc.enable()


@cache
def nodes_of(source: str) -> tuple[ast.AST, ...]:
    """Returns all nodes of the syntax tree. A walk through the whole product takes seconds, so callers share one."""
    return tuple(ast.walk(parsed(source)))
