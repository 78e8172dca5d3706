"""What ``veil.client`` gives to programs: its public classes, functions and kinds, with the parameters that they take."""

import enum
import importlib
import inspect
import os
import pkgutil
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any

import veil.client
from tests.unit.surface.entries import Entries, Facts, Name, facts
from veil.client.kinds import Resource


def client() -> Entries:
    found: Entries = {}
    for info in pkgutil.iter_modules(veil.client.__path__):
        if info.name.startswith("_"):
            continue
        module = importlib.import_module(f"veil.client.{info.name}")
        for name, value in vars(module).items():
            if isinstance(value, Resource) and module.__name__ == Resource.__module__:
                found[Name("client", module.__name__, name)] = {"kind": value.qualified}
        for path, call in _calls(module):
            found |= _signature(path, call)
    return found


def _calls(module: ModuleType) -> Iterator[tuple[str, Callable[..., Any]]]:
    """Public functions and methods that are defined there; a class stands for its making."""
    for name, value in vars(module).items():
        if name.startswith("_") or getattr(value, "__module__", "") != module.__name__:
            continue
        if inspect.isfunction(value):
            yield f"{module.__name__}.{name}", value
        if inspect.isclass(value):
            yield f"{module.__name__}.{name}", value
            for method, call in vars(value).items():
                if not method.startswith("_") and (inspect.isfunction(call) or isinstance(call, property)):
                    yield f"{module.__name__}.{name}.{method}", getattr(call, "fget", call)


def _signature(path: str, call: Callable[..., Any]) -> Entries:
    found: Entries = {Name("client", path, "()"): {"awaited": inspect.iscoroutinefunction(call)}}
    if isinstance(call, enum.EnumType):  # its parameters are Python's own, and change with its version
        return found
    parameters = [one for one in inspect.signature(call).parameters.values() if one.name != "self"]
    for place, parameter in enumerate(parameters, 1):
        found[Name("client", path, parameter.name)] = _parameter(parameter, place)
    return found


def _parameter(parameter: inspect.Parameter, place: int) -> Facts:
    required = parameter.default is parameter.empty and parameter.kind not in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
    default = None if required or parameter.default in (parameter.empty, None) else _shown(parameter.default)
    named_only = parameter.kind is parameter.KEYWORD_ONLY
    return facts(place=None if named_only else place, required=required or None, default=default)


def _shown(default: Any) -> str:
    """A function by its name: how it is written down has its address in it. The environment differs by machine."""
    if default is os.environ:
        return "os.environ"
    return str(default.__qualname__) if inspect.isfunction(default) else repr(default)
