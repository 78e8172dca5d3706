"""Puts the names of objects into the registry's errors, which have only their hashes."""

from collections.abc import Iterator
from contextlib import contextmanager

from veil.base.types import ObjectId, namespace_of
from veil.errors import VeilError
from veil.model.wire.objects import object_id


@contextmanager
def names_in_errors(namespace: str, name: str = "", of: ObjectId | None = None) -> Iterator[None]:
    """Replaces the ids of an object and its namespace by their names, in the errors that the ``with`` block raises.

    ``of`` is the object's id if its name is hidden.
    """
    try:
        yield
    except VeilError as error:
        namespace_object_id = object_id(namespace or name, "")
        names = {
            of or object_id(namespace, name): f"{namespace}/{name}",
            namespace_object_id: namespace or name,
            namespace_of(namespace_object_id): namespace or name,
        }
        for digest in sorted(names, key=len, reverse=True):
            error.message = error.message.replace(f"0x{digest.hex()}", names[digest])
        error.args = (error.message,)
        raise
