"""Keeps a write of several steps from being reported as failed once one of its steps has taken effect.

A plain error promises that nothing has changed. The code that makes a step cannot know what comes after it, so it only notes
the step. The code around the whole write then turns any later error into PartlyDone.
"""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from veil.errors import NotSeenYet, PartlyDone, VeilError

log = logging.getLogger(__name__)

STEPS_SHOWN = 3

_STEPS: ContextVar[list[str] | None] = ContextVar("steps", default=None)


def note_step(effect: str) -> None:
    """Notes in a sentence what the present write has changed, or may have. Outside of :func:`whole_write` it does nothing."""
    steps = _STEPS.get()
    if steps is not None and effect not in steps:
        steps.append(effect)


@contextmanager
def whole_write() -> Iterator[None]:
    """Raises PartlyDone in place of an error that follows a noted step, also one of a task that was started in the body."""
    steps: list[str] = []
    token = _STEPS.set(steps)
    try:
        yield
    except NotSeenYet, PartlyDone:
        raise
    except Exception as error:
        if not steps:
            raise
        raise _partly_done(steps, error) from error
    finally:
        _STEPS.reset(token)
        for effect in steps:
            note_step(effect)


def _partly_done(steps: list[str], error: Exception) -> PartlyDone:
    effects = ", ".join(steps[:STEPS_SHOWN])
    if len(steps) > STEPS_SHOWN:
        effects += f", and {len(steps) - STEPS_SHOWN} more steps are done"
    hint = "check what is missing before you repeat it"
    if isinstance(error, VeilError):
        return PartlyDone(f"{effects}, but a later step failed: {error.message}", hint=error.hint or hint)
    log.error("a write failed after its first step", exc_info=error)
    return PartlyDone(f"{effects}, but a later step failed: the node's log has the reason", hint=hint)
