"""Puts the names of objects into the registry's errors, which have only their hashes."""

from collections.abc import Iterator
from contextlib import contextmanager

from veil.errors import VeilError
from veil.types import namespace_of
from veil.wire.objects import object_id


@contextmanager
def named(namespace: str, name: str = "") -> Iterator[None]:
    """Errors that are raised within say the names of an object, or of a namespace, in place of their ids."""
    try:
        yield
    except VeilError as error:
        space = object_id(namespace or name, "")
        known = {
            object_id(namespace, name): f"{namespace}/{name}",
            space: namespace or name,
            namespace_of(space): namespace or name,
        }
        for digest in sorted(known, key=len, reverse=True):
            error.message = error.message.replace(f"0x{digest.hex()}", known[digest])
        error.args = (error.message,)
        raise
