"""Runs the work of a founding command."""

import asyncio
from collections.abc import Awaitable, Iterator
from contextlib import contextmanager
from typing import TypeVar

from veil.errors import StorageUnavailable

T = TypeVar("T")


def run_interruptibly(work: Awaitable[T]) -> T:
    """Runs ``work`` so that the first Ctrl-C ends it, even at a prompt. ``asyncio.run`` would only cancel the next ``await``."""
    with asyncio.Runner() as runner:
        return runner.get_loop().run_until_complete(work)


@contextmanager
def file_errors() -> Iterator[None]:
    """Turns an OSError into an error with a hint. It also works as the decorator of a command."""
    try:
        yield
    except BrokenPipeError:
        raise
    except OSError as error:
        hint = "run the command as root" if isinstance(error, PermissionError) else "mend that, and run the command again"
        raise StorageUnavailable(f"{error.filename or 'a file'}: {error.strerror}", hint=hint) from error
