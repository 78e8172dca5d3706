"""Reports what a check saw. The value of ``lambda: phase(pod) == wanted`` is only False; the report gives both sides.

Python's profiling hook shows what each function that the check calls returns, and the check's variables when it ends.
"""

import functools
import inspect
import re
import sys
import textwrap
from collections.abc import Callable, Iterator
from types import CodeType, FrameType
from typing import Self

MAX_CALLS = 12
MAX_VALUE_CHARACTERS = 4000
DOTTED_NAME = re.compile(r"(?<![\w.])[A-Za-z_]\w*(?:\.\w+)*")


class LastState:
    """Watches the one call of ``check`` that is made within it. An error of that call becomes part of the report."""

    def __init__(self, check: Callable[[], object]) -> None:
        while isinstance(check, functools.partial):
            check = check.func
        self.value: object = "no answer"
        self._check = check
        self._code: CodeType | None = getattr(check, "__code__", None)
        self._parts = {self._code}
        """The check, and the coroutine that it returns."""
        self._variables: dict[CodeType, dict[str, object]] = {}
        self._results: dict[FrameType, object] = {}

    def __enter__(self) -> Self:
        sys.setprofile(self._note)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        sys.setprofile(None)
        if error is not None:
            self.value = error
        return isinstance(error, Exception)

    def lines(self) -> list[str]:
        """Returns the check's source, its variables, the results of its calls, and its value."""
        lines = [_source(self._code) if self._code else repr(self._check), "last state:"]
        for code, variables in self._variables.items():
            lines += [f"  {name} = {_text(value)}" for name, value in _named_values(code, variables)]
        for frame, result in list(self._results.items())[-MAX_CALLS:]:
            lines.append(f"  {frame.f_code.co_name}() returned {_text(result)}")
        return [*dict.fromkeys(lines), f"  the check gave {_text(self.value)}"]

    def _note(self, frame: FrameType, event: str, result: object) -> None:
        if event != "return":
            return
        if self._is_part_of_check(frame):
            self._variables[frame.f_code] = dict(frame.f_locals)
            if inspect.iscoroutine(result):
                self._parts.add(result.cr_code)
        elif self._is_part_of_check(frame.f_back):
            self._results[frame] = result  # a coroutine also "returns" whenever it waits; the last time counts

    def _is_part_of_check(self, frame: FrameType | None) -> bool:
        """True for the check, and for the lambdas and comprehensions that it calls."""
        while frame and frame.f_code not in self._parts and frame.f_code.co_name.startswith("<"):
            frame = frame.f_back
        return frame is not None and frame.f_code in self._parts


def _named_values(code: CodeType, variables: dict[str, object]) -> Iterator[tuple[str, object]]:
    """Yields the variables and attributes that the source names: ``node.peers`` for ``node.peers.get(name)``."""
    for dotted in DOTTED_NAME.findall(_source(code)):
        name, *attributes = dotted.split(".")
        if name not in variables:
            continue
        value = variables[name]
        for attribute in attributes:
            try:
                inner = getattr(value, attribute)
            except AttributeError, LookupError, OSError:  # the check may have stopped before this attribute
                break
            if callable(inner):
                break
            name, value = f"{name}.{attribute}", inner
        if not callable(value) and type(value).__repr__ is not object.__repr__:
            yield name, value


def _source(code: CodeType) -> str:
    try:
        return textwrap.dedent(inspect.getsource(code)).rstrip()
    except OSError:
        return code.co_qualname


def _text(value: object) -> str:
    text, half = repr(value), MAX_VALUE_CHARACTERS // 2
    return text if len(text) <= MAX_VALUE_CHARACTERS else f"{text[:half]} ... {text[-half:]}"
