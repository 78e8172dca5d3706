"""Works on many objects, several at a time: a node waits for the chain most of the time that one of them takes."""

import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Generic, TypeVar

import click

from veil.cli.connection import NodeConnection
from veil.cli.output import print_error, progress
from veil.errors import ChainStands, DeadlineExceeded, NodeUnavailable, Refused, Unanswered, Unavailable, Untrusted, VeilError

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient

AT_ONCE = 32
"""How many objects are on their way to the node at a time. Those of one moment share a transaction."""

IN_VAIN_MAX = 2 * AT_ONCE
"""After so many failures in a row, because a part is down, nothing more is begun. One transaction's objects fail together."""

LOOK_S = 0.5
"""How often people are shown how many are done. An object that takes less shows nothing, which saves importing rich."""

T = TypeVar("T")
R = TypeVar("R")


@dataclass(frozen=True)
class Deed(Generic[T]):
    """Holds what is done with each item, in words: ``doing`` as in "applying", ``done`` as in "applied". ``name``: an item's.

    ``again``: what people do about items of which a part was down. ``tries``: how often each of several is begun while a part
    behind the node is slow or away.
    """

    doing: str
    done: str
    name: Callable[[T], str]
    again: str = "repeat the command"
    tries: int = 1


@dataclass(frozen=True, slots=True)
class _Ended(Generic[R]):
    """Says how the work on one item ended. With neither a result nor an error, it was not begun."""

    result: R | None = None
    error: Exception | None = None


def independent(items: Sequence[T], key: Callable[[T], tuple[str, str, str]]) -> Iterator[list[T]]:
    """Yields ``items`` in groups that come one after the other: in a group nothing needs another of it, or is the same.

    Each group waits for blocks of its own. ``key``: kind, namespace and name of an item's object.
    """
    from veil.manifest.schemas import APPLIED_TOGETHER

    def turn(item: T) -> int:
        """Of the kinds that the chain does not hold, only a binding needs another: its role."""
        if key(item)[0].endswith("RoleBinding"):
            return len(APPLIED_TOGETHER) + 1
        return next((turn for turn, kinds in enumerate(APPLIED_TOGETHER) if key(item)[0] in kinds), len(APPLIED_TOGETHER))

    group: dict[tuple[str, str, str], T] = {}
    for item in items:
        if key(item) in group or any(turn(other) != turn(item) for other in group.values()):
            yield list(group.values())
            group = {}
        group[key(item)] = item
    if group:
        yield list(group.values())


def several(
    connection: NodeConnection,
    groups: Iterable[Sequence[T]],
    work: "Callable[[BlockingClient, T], R]",
    tell: Callable[[R], None],
    deed: Deed[T],
    *,
    needed: Callable[[T], bool] = lambda item: False,
) -> None:
    """Does ``work`` on each item of each group, with a client; ``tell`` hears the results, in the order of the items.

    A failure keeps no other item back, unless a whole row of them fails because a part is down, or later groups need the item
    (``needed``). An only item's error is raised as it is. Of several, each failure is printed, and what is raised names all items
    that are not done. An interruption waits for no item: what has ended is reported.
    """
    waiting = [list(group) for group in groups]
    count, done = sum(map(len, waiting)), 0
    failures: list[tuple[T, Exception]] = []
    left: list[T] = []
    while waiting:
        group = _Group(connection, waiting.pop(0), work, deed)
        group.run(tell, done, count)
        done += len(group.items)
        failures += group.failures
        left += group.left
        if group.is_in_vain or any(needed(item) for item, _ in group.failures):
            left += [item for later in waiting for item in later]
            break
    if failures:
        _raise(failures, left, count, deed)


class _Group(Generic[T, R]):
    """Holds items of which none needs another. ``left``: those that were not begun."""

    def __init__(
        self, connection: NodeConnection, items: Sequence[T], work: "Callable[[BlockingClient, T], R]", deed: Deed[T]
    ) -> None:
        self.items = items
        self.failures: list[tuple[T, Exception]] = []
        self.left: list[T] = []
        self._connection = connection
        self._work = work
        self._deed = deed
        self._waiting = deque(range(len(items)))
        self._ends: list[SimpleQueue[_Ended[R]]] = [SimpleQueue() for _ in items]
        self._begun = Counter[int]()
        self._in_vain = 0
        self._unknown: dict[int, Exception] = {}
        """The errors of tries that may still take effect. A later try that fails does not change that."""

    @property
    def is_in_vain(self) -> bool:
        return self._in_vain >= IN_VAIN_MAX

    def run(self, tell: Callable[[R], None], before: int, count: int) -> None:
        """Works on the items. ``before``: how many of all ``count`` items ended before these."""
        for client in [self._connection.client() for _ in range(min(AT_ONCE, len(self.items)))]:
            threading.Thread(target=self._serve, args=(client,), daemon=True).start()
        reported = 0
        try:
            for item in self.items:
                one = self._await(reported, before, count)
                reported += 1
                if one.error is not None:
                    self.failures.append((item, one.error))
                elif one.result is not None:
                    tell(one.result)
                else:
                    self.left.append(item)
        except KeyboardInterrupt:
            self._waiting.clear()
            for end in self._ends[reported:]:
                with suppress(Empty):
                    if (result := end.get_nowait().result) is not None:
                        tell(result)
            click.echo("the node goes on with the requests that it has received: `veil get` shows their outcome", err=True)
            raise

    def _await(self, number: int, before: int, count: int) -> _Ended[R]:
        """Waits for an item, and returns how it ended; those before it are reported already."""
        with suppress(Empty):
            return self._ends[number].get(timeout=LOOK_S)
        about = f"{self._deed.doing} {self._deed.name(self.items[number])}"
        with progress(about) as show:
            while True:
                ended = before + number + sum(not end.empty() for end in self._ends[number:])
                show(f"{about} ({ended} of {count} {self._deed.done})" if count > 1 else about)
                with suppress(Empty):
                    return self._ends[number].get(timeout=LOOK_S)

    def _serve(self, client: "BlockingClient") -> None:
        with client, suppress(IndexError):
            while True:
                number = self._waiting.popleft()
                if self.is_in_vain:
                    self._ends[number].put(_Ended(error=self._unknown.get(number)))
                    continue
                self._begun[number] += 1
                try:
                    ended = _Ended(result=self._work(client, self.items[number]))
                except Exception as error:  # noqa: BLE001 - raised where the results are heard
                    ended = _Ended(error=error)
                if isinstance(ended.error, DeadlineExceeded):
                    self._unknown[number] = ended.error
                if self._is_worth_another_try(ended.error, self._begun[number]):
                    self._waiting.append(number)
                elif ended.error is not None:
                    self._ends[number].put(_Ended(error=self._unknown.get(number, ended.error)))
                else:
                    self._ends[number].put(ended)

    def _is_worth_another_try(self, error: Exception | None, begun: int) -> bool:
        """True if the item gets another try after the others, which may take long enough for the part that was slow or away."""
        if isinstance(error, ChainStands):  # it comes at once, and other objects may need no block
            return False
        self._in_vain = self._in_vain + 1 if isinstance(error, Unavailable) else 0
        behind_the_node = isinstance(error, Unavailable) and not isinstance(error, NodeUnavailable)
        return behind_the_node and len(self.items) > 1 and begun < self._deed.tries and not self.is_in_vain


def _raise(failures: Sequence[tuple[T, Exception]], left: Sequence[T], count: int, deed: Deed[T]) -> None:
    if count == 1:
        raise failures[0][1]
    for item, error in failures:
        click.echo(f"{deed.doing} {deed.name(item)} failed:", err=True)
        if not isinstance(error, VeilError):
            raise error
        print_error(error)
    errors = [error for _, error in failures]
    unknown = [item for item, error in failures if isinstance(error, DeadlineExceeded | Unanswered)]
    known = [*(item for item, error in failures if not isinstance(error, DeadlineExceeded | Unanswered)), *left]
    texts = [f"{len(known)} of {count} were not {deed.done}: {_names(known, deed)}"] if known else []
    texts += [f"of {len(unknown)} it is not known whether they were {deed.done}: {_names(unknown, deed)}"] if unknown else []
    if all(isinstance(error, Unavailable) for error in errors):
        raise Unavailable("; ".join(texts), hint=deed.again)
    family = Untrusted if any(isinstance(error, Untrusted) for error in errors) else Refused
    raise family("; ".join(texts), hint=f"fix the errors above, then {deed.again}")


def _names(items: Sequence[T], deed: Deed[T]) -> str:
    return ", ".join(map(deed.name, items))
