"""Rewords the errors of a failed write: they name the object, and say if it is not stored, perhaps stored, or not read back yet.

A component's own error says only what was slow or unreachable. A user who applied a hundred objects has to know what became of
each.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from veil.base.write_steps import note_step
from veil.cluster.chain.events.history import until_read
from veil.cluster.chain.ports import Chain
from veil.errors import DeadlineExceeded, InvalidInput, NotSeenYet, Refused, Unavailable, VeilError
from veil.model.store.projection import Projection

SILENCE_MAX_S = 60.0
"""How long the wait for a write lasts while this node cannot read the chain."""

SEEN_MAX_S = 300.0
"""How long the wait for a write lasts in all. After a reorganisation, the chain may include a transaction again later."""


@contextmanager
def before_sending(subject: str, verb: str = "stored") -> Iterator[None]:
    """Reports Unavailable from the block as "was not stored". Use it before the transaction for ``subject`` is sent."""
    try:
        yield
    except NotSeenYet as error:  # that is about a preparation, and would claim that the whole write is done
        raise DeadlineExceeded(f"{subject} was not {verb}: {error.message}", hint="repeat it in a moment") from error
    except Unavailable as error:
        raise _reword(error, f"{subject} was not {verb}: {error.message}", error.hint) from error


@contextmanager
def while_sending(subject: str, verb: str = "stored") -> Iterator[None]:
    """Adds what became of ``subject`` to the errors from a block that sends its transactions and waits for them.

    A transaction that is late may still be mined. Use it for one transaction: once that counts, it notes the step
    (:mod:`veil.base.write_steps`). It also does so after an error that proves no refusal.
    """
    try:
        yield
    except DeadlineExceeded as error:
        raise _reword(error, f"whether {subject} is {verb} is not known yet: {error.message}", error.hint) from error
    except Unavailable as error:
        raise _reword(error, f"{subject} was not {verb}: {error.message}", error.hint) from error
    except Refused, InvalidInput:
        raise
    except Exception:
        note_step(f"{subject} may be {verb}")
        raise
    note_step(f"{subject} is {verb}")


class ReadBack:
    """Waits until this node sees on the chain what it has written there."""

    def __init__(self, chain: Chain, projection: Projection, *, silence_s: float = SILENCE_MAX_S) -> None:
        self._chain = chain
        self._projection = projection
        self._silence_s = silence_s

    async def wait(self, outcome: str, condition: Callable[[], bool]) -> None:
        """Waits until ``condition`` is true of the projection. Raises NotSeenYet, whose message begins with ``outcome``."""
        try:
            await until_read(self._chain, self._projection, condition, silence_s=self._silence_s, longest_s=SEEN_MAX_S)
        except DeadlineExceeded as error:
            raise NotSeenYet(
                f"{outcome}, and this node has not read it there yet",
                hint="you do not have to repeat it; `veil doctor` shows whether the RPC endpoint answers",
            ) from error


def _reword(error: VeilError, message: str, hint: str) -> VeilError:
    """Returns a copy of ``error`` with another text. All objects of one transaction share the original."""
    error_class = next(base for base in type(error).__mro__ if base.__init__ is VeilError.__init__)  # type: ignore[misc]
    reworded: VeilError = error_class(message, hint=hint)
    return reworded
