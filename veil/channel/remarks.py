"""Collects the warnings that arise during a write, so that the API can add them to its answer."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_HEARD: ContextVar[list[str] | None] = ContextVar("remarks", default=None)


@contextmanager
def remarks_heard() -> Iterator[list[str]]:
    """Collects what is remarked within, also in tasks that are begun there. Each text once."""
    heard: list[str] = []
    token = _HEARD.set(heard)
    try:
        yield heard
    finally:
        _HEARD.reset(token)


def remark(text: str) -> None:
    """Nobody hears it outside of :func:`remarks_heard`."""
    heard = _HEARD.get()
    if heard is not None and text not in heard:
        heard.append(text)
