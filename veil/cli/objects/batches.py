"""Works on many objects, several at a time, because a node spends most of each object's time waiting for the chain."""

import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Generic, TypeVar

import click

from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.output import print_error, progress
from veil.errors import (
    ChainStands,
    DeadlineExceeded,
    NodeUnavailable,
    PartlyDone,
    Refused,
    Unanswered,
    Unavailable,
    Untrusted,
    VeilError,
)

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient

AT_ONCE = 32
"""How many objects are on their way to the node at a time. Those that arrive together share a transaction."""

FAILURES_IN_A_ROW_MAX = 2 * AT_ONCE
"""After this many Unavailable errors in a row, no further item is begun. One transaction's objects fail together."""

LOOK_S = 0.5
"""How often the progress is updated. An object that takes less time shows none, which saves importing rich."""

T = TypeVar("T")
R = TypeVar("R")


@dataclass(frozen=True)
class BatchAction(Generic[T]):
    """Describes a command's action on each item, for its messages and retries."""

    doing: str
    """The verb as in "applying"."""
    done: str
    """The verb as in "applied"."""
    name: Callable[[T], str]
    """Returns an item's name."""
    again: str = "repeat the command"
    """The hint for items that have failed."""
    tries: int = 1
    """How often an item is tried while something behind the node is slow or unreachable. A single item is tried once."""


@dataclass(frozen=True, slots=True)
class _Outcome(Generic[R]):
    """Says how the work on one item ended. With neither a result nor an error, it was not begun."""

    result: R | None = None
    error: Exception | None = None


def independent_groups(items: Sequence[T], key: Callable[[T], tuple[str, str, str]]) -> Iterator[list[T]]:
    """Splits ``items`` into groups that run one after the other. No item needs another of its group, or names the same object.

    Each group waits for blocks of its own. ``key`` returns the kind, namespace and name of an item's object.
    """
    from veil.model.manifest.schemas import APPLIED_TOGETHER

    def turn(item: T) -> int:
        """Returns the stage of the item's kind. Of the kinds off the chain, only a binding needs another: its role."""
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


def run_batch(
    connection: NodeConnection,
    groups: Iterable[Sequence[T]],
    work: Callable[[BlockingClient, T], R],
    report: Callable[[R], None],
    action: BatchAction[T],
    *,
    needed: Callable[[T], bool] = lambda item: False,
) -> None:
    """Runs ``work`` on each item of each group, and passes the results to ``report`` in the order of the items.

    A failure stops no other item, unless many in a row are Unavailable, or later groups depend on the item (``needed``). With one
    item, its error is raised unchanged. With several, each failure is printed, and the raised error names all items that are not
    done. An interruption reports the items that have ended, and waits for no others.
    """
    pending_groups = [list(group) for group in groups]
    count = sum(map(len, pending_groups))
    done = 0
    failures: list[tuple[T, Exception]] = []
    not_begun: list[T] = []
    while pending_groups:
        group = _Group(connection, pending_groups.pop(0), work, action)
        group.run(report, done, count)
        done += len(group.items)
        failures += group.failures
        not_begun += group.left
        if group.has_given_up or any(needed(item) for item, _ in group.failures):
            not_begun += [item for later in pending_groups for item in later]
            break
    if failures:
        _raise_failures(failures, not_begun, count, action)


class _Group(Generic[T, R]):
    """Works on independent items in parallel threads. ``left`` collects the items that were not begun."""

    def __init__(
        self, connection: NodeConnection, items: Sequence[T], work: Callable[[BlockingClient, T], R], action: BatchAction[T]
    ) -> None:
        self.items = items
        self.failures: list[tuple[T, Exception]] = []
        self.left: list[T] = []
        self._connection = connection
        self._work = work
        self._action = action
        self._waiting = deque(range(len(items)))
        self._outcomes: list[SimpleQueue[_Outcome[R]]] = [SimpleQueue() for _ in items]
        self._tries = Counter[int]()
        self._failures_in_a_row = 0
        self._timeouts: dict[int, Exception] = {}
        """The errors of tries that may still take effect. A later try that fails does not change that."""

    @property
    def has_given_up(self) -> bool:
        return self._failures_in_a_row >= FAILURES_IN_A_ROW_MAX

    def run(self, report: Callable[[R], None], before: int, count: int) -> None:
        """Works on the items. ``before`` is how many of all ``count`` items ended before this group."""
        for client in [self._connection.client() for _ in range(min(AT_ONCE, len(self.items)))]:
            threading.Thread(target=self._serve, args=(client,), daemon=True).start()
        reported = 0
        try:
            for item in self.items:
                outcome = self._await(reported, before, count)
                reported += 1
                if outcome.error is not None:
                    self.failures.append((item, outcome.error))
                elif outcome.result is not None:
                    report(outcome.result)
                else:
                    self.left.append(item)
        except KeyboardInterrupt:
            self._waiting.clear()
            for queue in self._outcomes[reported:]:
                with suppress(Empty):
                    if (result := queue.get_nowait().result) is not None:
                        report(result)
            click.echo("the node goes on with the requests that it has received: `veil get` shows their outcome", err=True)
            raise

    def _await(self, number: int, before: int, count: int) -> _Outcome[R]:
        """Waits for an item, and returns how it ended; those before it are reported already."""
        with suppress(Empty):
            return self._outcomes[number].get(timeout=LOOK_S)
        activity = f"{self._action.doing} {self._action.name(self.items[number])}"
        with progress(activity) as show:
            while True:
                ended_count = before + number + sum(not queue.empty() for queue in self._outcomes[number:])
                show(f"{activity} ({ended_count} of {count} {self._action.done})" if count > 1 else activity)
                with suppress(Empty):
                    return self._outcomes[number].get(timeout=LOOK_S)

    def _serve(self, client: BlockingClient) -> None:
        with client, suppress(IndexError):
            while True:
                number = self._waiting.popleft()
                if self.has_given_up:
                    self._outcomes[number].put(_Outcome(error=self._timeouts.get(number)))
                    continue
                self._tries[number] += 1
                try:
                    outcome = _Outcome(result=self._work(client, self.items[number]))
                except Exception as error:  # noqa: BLE001 - the main thread raises it
                    outcome = _Outcome(error=error)
                if isinstance(outcome.error, DeadlineExceeded):
                    self._timeouts[number] = outcome.error
                if self._is_worth_another_try(outcome.error, self._tries[number]):
                    self._waiting.append(number)
                elif outcome.error is not None:
                    self._outcomes[number].put(_Outcome(error=self._timeouts.get(number, outcome.error)))
                else:
                    self._outcomes[number].put(outcome)

    def _is_worth_another_try(self, error: Exception | None, tries: int) -> bool:
        """Counts failures in a row, and returns True if the item gets another try.

        That try comes after the other items, which may give the slow or absent service time to recover.
        """
        if isinstance(error, ChainStands):  # it comes at once, and other objects may need no block
            return False
        if isinstance(error, PartlyDone):  # a second try may find nothing to change, and call that a success
            return False
        self._failures_in_a_row = self._failures_in_a_row + 1 if isinstance(error, Unavailable) else 0
        behind_the_node = isinstance(error, Unavailable) and not isinstance(error, NodeUnavailable)
        return behind_the_node and len(self.items) > 1 and tries < self._action.tries and not self.has_given_up


def _raise_failures(failures: Sequence[tuple[T, Exception]], not_begun: Sequence[T], count: int, action: BatchAction[T]) -> None:
    if count == 1:
        raise failures[0][1]
    for item, error in failures:
        click.echo(f"{action.doing} {action.name(item)} failed:", err=True)
        if not isinstance(error, VeilError):
            raise error
        print_error(error)
    errors = [error for _, error in failures]
    unknown = [item for item, error in failures if isinstance(error, DeadlineExceeded | Unanswered)]
    not_done = [*(item for item, error in failures if not isinstance(error, DeadlineExceeded | Unanswered)), *not_begun]
    texts = [f"{len(not_done)} of {count} were not {action.done}: {_names(not_done, action)}"] if not_done else []
    texts += [f"of {len(unknown)} it is not known whether they were {action.done}: {_names(unknown, action)}"] if unknown else []
    if all(isinstance(error, Unavailable) for error in errors):
        raise Unavailable("; ".join(texts), hint=action.again)
    error_class = Untrusted if any(isinstance(error, Untrusted) for error in errors) else Refused
    raise error_class("; ".join(texts), hint=f"fix the errors above, then {action.again}")


def _names(items: Sequence[T], action: BatchAction[T]) -> str:
    return ", ".join(map(action.name, items))
