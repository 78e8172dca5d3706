"""Decides when a build asks another server again, and lets the last answer count if that server fails. Blocks."""

import asyncio
import hashlib
import math
import re
import threading
import time
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple, TypeVar
from urllib.parse import urlsplit

import msgspec

from veil.base.types import rfc3339
from veil.errors import FetchTimeout, InvalidInput, VeilError
from veil.features.gitops.fetch.fetched_files import Answer, FetchedFiles
from veil.features.gitops.render.ports import SECRET_NAME, SourceLogin

PATIENCE_SHARE = 0.5
"""This share of a build's time may go to requests that have a last answer. Each gets this share of what is left of it."""

SPARE_SHARE = 0.25
"""After `veil gitops reconcile` those requests may take this share too, so that a slow server gets through."""

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Keeping:
    """Says where a build finds the answers of earlier ones."""

    folder: str
    now_s: float
    """When the build began, by the wall clock."""
    request: str = ""
    """Names the last `veil gitops reconcile`. Each answer from before it is due."""


class Question(NamedTuple):
    """Describes one thing to fetch."""

    key: tuple[object, ...]
    login: SourceLogin
    ask: Callable[[Answer | None], Answer]
    """Gets the last answer, and asks the server."""
    lasts_s: float = math.inf


class KeptAnswers:
    """Answers the questions of one build, which has ``deadline_s``. Only builds with an equal ``scope`` share answers."""

    def __init__(self, keeping: Keeping, scope: object, deadline_s: float) -> None:
        self.warnings: list[str] = []
        self.due_s: float | None = None
        """In how many seconds the first answer is due; None until a question is put."""
        self._keeping = keeping
        self._scope = scope
        self._patience_s = deadline_s * PATIENCE_SHARE
        self._spare_s = deadline_s * SPARE_SHARE
        self._last: Answer | None = None
        """Holds what counts if the present question fails."""
        self._silent: set[str] = set()
        self._failures: dict[str, VeilError] = {}

    def reader(self, login: SourceLogin) -> str:
        """Returns a digest of the scope and of who logs in. A password is no part of it, so a new one finds the old answers."""
        return _digest((self._scope, login.get(SECRET_NAME), login.get("username"), sorted(login)))

    def files(self, login: SourceLogin) -> FetchedFiles:
        """Returns what was fetched with this login."""
        return FetchedFiles(Path(self._keeping.folder), self._keeping.now_s, self.reader(login))

    def current_or_last(self, what: str, question: Question) -> Answer:
        """Returns the current answer, or else the last one with a warning. Raises InvalidInput, which names ``what``."""
        what = re.sub(r"(?<=//)[^/]*@|\?.*", "", what)  # a login or a query may be secret
        last = self._kept(question)
        self._last = last
        if self.due_s is None:
            self.due_s = math.inf
        try:
            with _as_invalid_input(what):
                answer = self._current(question, last)
        except InvalidInput as error:
            if last is None:
                raise
            self.warnings.append(f"{error.message}; Veil uses what it got at {rfc3339(last.asked_s)}")
            return last
        self.due_s = min(self.due_s, answer.asked_s + question.lasts_s - self._keeping.now_s)
        if answer.warning:
            self.warnings.append(f"{what}: {answer.warning}")
        return answer

    def current(self, question: Question) -> Answer:
        """Returns the current answer, as a step towards another. Raises what ``ask`` raises."""
        return self._current(question, self._kept(question))

    def awaited(self, url: str, request: Coroutine[Any, Any, T]) -> T:
        """Runs a request to the server of ``url``. If a last answer can count, a server that hangs cannot use up the deadline."""
        if self._last is None:
            return asyncio.run(request)
        server = urlsplit(url).netloc
        began_s = time.monotonic()
        share_s = self._patience_s * PATIENCE_SHARE
        spare_s = self._spare_s if self._last.request != self._keeping.request else 0
        try:
            return asyncio.run(asyncio.wait_for(request, 0 if server in self._silent else share_s + spare_s))
        except TimeoutError:
            self._silent.add(server)
            raise FetchTimeout("no answer within its share of spec.timeout") from None
        finally:
            spent_s = time.monotonic() - began_s
            self._patience_s -= min(spent_s, share_s)
            self._spare_s = max(0, self._spare_s - max(0, spent_s - share_s))

    def sweep(self) -> None:
        with suppress(OSError):  # the next build tries again
            self.files({}).sweep()

    def _current(self, question: Question, last: Answer | None) -> Answer:
        keeping = self._keeping
        name = self._name(question)
        if last and last.request == keeping.request:
            age_s = keeping.now_s - last.asked_s
            if age_s == 0 or 0 < age_s < question.lasts_s:
                return last
        if name in self._failures:
            raise self._failures[name]
        try:
            answer = msgspec.structs.replace(question.ask(last), asked_s=keeping.now_s, request=keeping.request)
        except VeilError as error:
            if not (self._last and isinstance(error, FetchTimeout)):  # a question without a last answer has more time
                self._failures[name] = error
            raise
        try:
            self.files(question.login).keep(name, answer)
        except OSError as error:
            self.warnings.append(f"Veil cannot keep all that it fetches, and will fetch it again: {error.strerror}")
        return answer

    def _kept(self, question: Question) -> Answer | None:
        return self.files(question.login).answer(self._name(question))

    def _name(self, question: Question) -> str:
        return _digest((self.reader(question.login), question.key))


def _digest(value: object) -> str:
    return hashlib.sha256(msgspec.json.encode(value, order="sorted")).hexdigest()


async def in_background(work: Callable[[], T]) -> T:
    """Runs blocking work in a thread for which neither a cancelled caller nor the end of the process waits."""
    result: Future[T] = Future()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(work())
        except Exception as error:  # noqa: BLE001 - the caller gets it
            result.set_exception(error)

    threading.Thread(target=run, name="fetch", daemon=True).start()
    return await asyncio.wrap_future(result)


@contextmanager
def _as_invalid_input(what: str) -> Iterator[None]:
    """Turns each failure into InvalidInput, to which the build adds its file."""
    try:
        yield
    except VeilError as error:
        hint = error.hint.replace("imagePullSecrets, or VEIL_REGISTRY_CREDENTIALS", "secretRef")
        raise InvalidInput(f"{what} cannot be fetched: {error.message}", hint=hint) from None
    except ValueError, TimeoutError, re.error, msgspec.DecodeError:
        raise InvalidInput(f"{what} cannot be fetched: no usable answer", hint="check the address and the ref") from None
