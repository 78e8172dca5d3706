"""Says what a process holds in memory, by the attribute or module variable that holds it. RSS is too noisy for that."""

import gc
import sys
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from types import FunctionType, ModuleType
from unittest.mock import NonCallableMock

ENTRY_BYTES = 72
"""What an entry of a dictionary or a set takes at most between two resizings. Their real sizes rise and fall in steps."""


def measure_heap(root: object, *, without: Iterable[object] = ()) -> Counter[str]:
    """Returns the bytes that ``root`` and Veil's modules reach, except through ``without``. The nearest name counts an object."""
    size_bytes = Counter[str]()
    seen = {id(other) for other in without}
    modules = [module for name, module in sorted(sys.modules.items()) if name.startswith("veil.")]
    waiting = deque([(type(root).__name__, root)])
    waiting += [(f"{module.__name__}.{name}", value) for module in modules for name, value in vars(module).items()]
    while waiting:
        name, value = waiting.popleft()
        if id(value) not in seen and not issubclass(type(value), type | ModuleType | NonCallableMock):
            seen.add(id(value))
            size_bytes[name] += ENTRY_BYTES * (1 + len(value)) if isinstance(value, dict | set) else sys.getsizeof(value)
            waiting += _parts(name, value)
    return size_bytes


def _parts(name: str, value: object) -> Iterator[tuple[str, object]]:
    """Yields what ``value`` refers to. The attributes of Veil's own objects get their names, unless these are mere records."""
    kind = type(value)
    if isinstance(value, FunctionType):
        yield from ((name, cell) for cell in value.__closure__ or ())
    elif isinstance(value, dict):  # the collector skips keys that are strings
        yield from ((name, part) for item in value.items() for part in item)
    elif str(kind.__module__).startswith("veil.") and hasattr(value, "__dict__") and not isinstance(value, tuple | list):
        is_record = hasattr(kind, "__dataclass_fields__")
        yield from ((name if is_record else f"{kind.__name__}.{key}", part) for key, part in vars(value).items())
    else:
        yield from ((name, part) for part in gc.get_referents(value))
