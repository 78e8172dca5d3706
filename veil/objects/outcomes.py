"""Says what a failed write has left behind, and names the object: not stored, perhaps stored, or stored and not seen.

Errors of parts that are down know what was slow or away. A user who applied a hundred objects has to know of each what became of
it.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from veil.chain.events.history import until_read
from veil.chain.ports import Chain
from veil.errors import DeadlineExceeded, NotSeenYet, Unavailable, VeilError
from veil.store.projection import Projection

SILENCE_MAX_S = 60.0
"""How long this node may not have looked at the chain when it is to see what it has written there."""

SEEN_MAX_S = 300.0
"""How long it may look without seeing it: a chain that replaces its newest blocks brings a transaction again."""


@contextmanager
def unsent(what: str) -> Iterator[None]:
    """Words a failure within, caused by a part that is down, as one before anything of ``what`` is on the chain."""
    try:
        yield
    except Unavailable as error:
        raise _told(error, f"{what} was not stored: {error.message}", error.hint) from error


@contextmanager
def sent(what: str, done: str = "stored") -> Iterator[None]:
    """Words failures within, where transactions for ``what`` are sent and waited for.

    A transaction that is late may still be mined.
    """
    try:
        yield
    except DeadlineExceeded as error:
        raise _told(error, f"whether {what} is {done} is not known yet: {error.message}", error.hint) from error
    except Unavailable as error:
        raise _told(error, f"{what} was not {done}: {error.message}", error.hint) from error


class Sight:
    """Waits until this node sees on the chain what it has written there."""

    def __init__(self, chain: Chain, projection: Projection, *, silence_s: float = SILENCE_MAX_S) -> None:
        self._chain = chain
        self._projection = projection
        self._silence_s = silence_s

    async def wait(self, what: str, holds: Callable[[], bool]) -> None:
        """Returns once ``holds`` of the projection. Raises NotSeenYet, which says that ``what`` is done."""
        try:
            await until_read(self._chain, self._projection, holds, silence_s=self._silence_s, longest_s=SEEN_MAX_S)
        except DeadlineExceeded as error:
            raise NotSeenYet(
                f"{what}, and this node has not read it there yet",
                hint="you do not have to repeat it; `veil doctor` shows whether the RPC endpoint answers",
            ) from error


def _told(error: VeilError, message: str, hint: str) -> VeilError:
    """Returns a new error, because many objects of one transaction are given the same one."""
    kind = next(kind for kind in type(error).__mro__ if kind.__init__ is VeilError.__init__)  # type: ignore[misc]
    told: VeilError = kind(message, hint=hint)
    return told
