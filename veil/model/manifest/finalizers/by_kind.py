"""Lists the kinds whose spec can ask for a finalizer. The registry keeps such an object until that finalizer is removed."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from veil.base.types import Obj
from veil.model.manifest.finalizers import git_sources

FINALIZER_BIT = 1
"""The registry has an object's finalizer as this bit, whatever the kind."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SpecFinalizer:
    """Holds the rules of one kind's finalizer."""

    name: str
    is_held: Callable[[object], bool]
    """True if an object with this spec has the finalizer."""
    with_finalizer: Callable[[Obj], Obj]
    """Returns the object with or without the finalizer, as its spec asks."""
    terminating: Callable[[Obj, str], Obj]
    """Returns the object as it is shown while the finalizer delays its deletion. It also gets the present time."""
    check_orphaning: Callable[[Obj], None]
    """Raises Forbidden if the object cannot be deleted without its dependents."""


SPEC_FINALIZERS: Mapping[str, SpecFinalizer] = {
    "GitSource": SpecFinalizer(
        name=git_sources.FINALIZER,
        is_held=git_sources.is_held,
        with_finalizer=git_sources.with_finalizer,
        terminating=git_sources.terminating,
        check_orphaning=git_sources.check_orphaning,
    ),
}

SPEC_FINALIZER_NAMES = frozenset(finalizer.name for finalizer in SPEC_FINALIZERS.values())


def finalizer_bits(kind: str, spec: object) -> int:
    """Returns the finalizers that the registry is to have for an object with this spec."""
    finalizer = SPEC_FINALIZERS.get(kind)
    return FINALIZER_BIT if finalizer is not None and finalizer.is_held(spec) else 0
