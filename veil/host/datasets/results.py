"""Keeps the frozen results of runs until a reviewer has decided on them, and gives out only what the reviewer has released.

Each Instance has a folder with ``result.json`` and a copy of each file, named by its digest. So a decision can only lead to the
bytes that the reviewer saw, whatever replaces the folder meanwhile.
"""

import hashlib
import shutil
from collections.abc import Collection, Iterable
from enum import StrEnum
from pathlib import Path
from typing import Annotated

import msgspec
from msgspec.structs import replace

from veil.base import presence
from veil.base.durable import locked, replace_file
from veil.errors import Conflict, DigestMismatch, InvalidInput, NotFound
from veil.host.datasets.record import DatasetRecord, RecordEntry, RecordEvent
from veil.host.datasets.result_files import ResultFolder

RESULTS = "results"
"""Names the folder in the node's directory, and the emptyDir in which a program leaves its files."""

AS_CONTAINER = "/results"
"""A request for the log of this container gets a :class:`ResultNotice` in one line, and then the released files in its order.

With ``tailLines=0`` it gets only that line. No container has such a name, and nodes of all versions pass the request on.
"""

REASON_MAX_CHARS = 500

_FILES_PER_LINE = 50
"""So many names and digests fit into one line of the record, beside a note."""


class ResultState(StrEnum):
    """Says how far a run's results are."""

    RUNNING = "running"
    WAITING = "waiting"
    RELEASED = "released"
    REFUSED = "refused"


class ResultFile(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """Describes one frozen file."""

    name: str
    size_bytes: Annotated[int, msgspec.Meta(ge=0)]
    sha256: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{64}\Z")]


class HeldResult(msgspec.Struct, frozen=True, kw_only=True, tag="veil.result/1", tag_field="format"):
    """Describes what one run has left, and the decision on it. Only the site reads this."""

    start: RecordEntry
    """The record's line of the Instance's last start. Its ``run`` names the result."""
    datasets: tuple[str, ...]
    at_s: float
    files: tuple[ResultFile, ...] = ()
    left_out: tuple[str, ...] = ()
    state: ResultState = ResultState.WAITING
    released: tuple[ResultFile, ...] = ()
    reason: str = ""


class ResultNotice(msgspec.Struct, frozen=True, kw_only=True, tag="veil.result-notice/1", tag_field="format"):
    """Holds all that the run's owner learns. It has nothing of a file that is not released, not even how many there are."""

    state: ResultState
    run: str
    contact: str
    reason: str = ""
    files: tuple[ResultFile, ...] = ()


class HeldResults:
    """Keeps the results in ``folder``. The node and `veil dataset` may call at once. Every method blocks, and raises OSError."""

    def __init__(self, folder: Path, record: DatasetRecord) -> None:
        self._folder = folder
        self._lock = folder / "results.lock"
        self._record = record

    def freeze(self, instance: str, result: HeldResult, logs: Iterable[tuple[str, bytes]], folder: Path | None) -> None:
        """Keeps ``logs`` and the files in ``folder``. No reviewer sees the result before all of it is on the disk."""
        self.discard(instance)
        reader = ResultFolder()
        files = [self._keep(instance, name, content) for name, content in logs]
        if folder is not None:
            files += [self._keep(instance, name, content) for name, content in reader.files(folder)]
        self._write(instance, replace(result, files=tuple(files), left_out=(*result.left_out, *reader.left_out)))

    def discard(self, instance: str) -> None:
        """Removes an Instance's result, if it has one."""
        if presence.exists(self._folder / instance):
            with locked(self._lock):
                shutil.rmtree(self._folder / instance)

    def of(self, instance: str) -> HeldResult | None:
        """Returns an Instance's result; None if it has none, or a damaged one. The node then freezes it again."""
        try:
            return msgspec.json.decode((self._folder / instance / "result.json").read_bytes(), type=HeldResult)
        except FileNotFoundError, msgspec.DecodeError:
            return None

    def on(self, dataset: str) -> dict[str, HeldResult]:
        """Returns the results of runs on ``dataset`` by Instance, the oldest first."""
        results = {path.parent.name: self.of(path.parent.name) for path in presence.glob(self._folder, "*/result.json")}
        own = [(instance, result) for instance, result in results.items() if result and dataset in result.datasets]
        return dict(sorted(own, key=lambda pair: pair[1].at_s))

    def find(self, dataset: str, run: str) -> tuple[str, HeldResult]:
        """Returns the Instance and the result of a run. Raises NotFound."""
        for instance, result in self.on(dataset).items():
            if result.start.run == run:
                return instance, result
        raise NotFound(
            f"dataset {dataset} has no results of a run {run}",
            hint="`veil dataset list` shows the runs; results end when their workload is deleted or starts again",
        )

    def path(self, instance: str, file: ResultFile) -> Path:
        """Returns where the frozen copy of a file is."""
        return self._folder / instance / file.sha256

    def content(self, instance: str, file: ResultFile) -> bytes:
        """Returns exactly the bytes that were frozen. Raises DigestMismatch."""
        content = self.path(instance, file).read_bytes()
        if hashlib.sha256(content).hexdigest() != file.sha256:
            raise DigestMismatch(f"the site's copy of {file.name} has changed since the run ended", hint="run the program again")
        return content

    def decide(
        self, dataset: str, run: str, *, release: Collection[str], refusal: str, by: str, at_s: float, note: str = ""
    ) -> HeldResult:
        """Releases the files with these names, or refuses all and deletes their copies.

        The decision is final, and is recorded before it takes effect. Raises InvalidInput, NotFound, Conflict, DigestMismatch.
        """
        if bool(release) == bool(refusal.strip()):
            raise InvalidInput("either name the files to release, or give a reason to refuse")
        if max(len(refusal), len(note)) > REASON_MAX_CHARS:
            raise InvalidInput(f"a reason or a note has at most REASON_MAX_CHARS={REASON_MAX_CHARS} characters")
        with locked(self._lock):
            instance, result = self.find(dataset, run)
            if result.state is not ResultState.WAITING:
                raise Conflict(f"the results of run {run} are {result.state} already", hint="its owner can run it again")
            released = named_files(result, release)
            for file in released:
                self.content(instance, file)
            state = ResultState.RELEASED if released else ResultState.REFUSED
            decided = replace(result, state=state, released=released, reason=refusal)
            if not released:
                decided = replace(decided, files=(), left_out=())
            for entry in _entries(decided, by, note):
                self._record.add(entry, at_s)
            self._write(instance, decided)
            for file in () if released else result.files:
                self.path(instance, file).unlink(missing_ok=True)
            return decided

    def _keep(self, instance: str, name: str, content: bytes) -> ResultFile:
        file = ResultFile(name=name, size_bytes=len(content), sha256=hashlib.sha256(content).hexdigest())
        replace_file(self.path(instance, file), content)
        return file

    def _write(self, instance: str, result: HeldResult) -> None:
        replace_file(self._folder / instance / "result.json", msgspec.json.encode(result))


def named_files(result: HeldResult, names: Collection[str]) -> tuple[ResultFile, ...]:
    """Returns the result's files with these names. Raises NotFound."""
    if unknown := sorted({*names} - {file.name for file in result.files}):
        raise NotFound(f"run {result.start.run} has no file {unknown[0]}", hint="`veil dataset list` shows its files")
    return tuple(file for file in result.files if file.name in names)


def _entries(result: HeldResult, by: str, note: str) -> list[RecordEntry]:
    """Returns the record's lines for a decision.

    The record is handed over, so it has nothing of a file that is not released: a digest gives a short content away.
    """
    event = RecordEvent.RELEASED if result.released else RecordEvent.REFUSED
    files = [f"{file.name} sha256:{file.sha256}" for file in result.released]
    remarks = [result.reason and f"Reason: {result.reason}", note and f"Note: {note}"]
    entries = []
    for first in range(0, max(1, len(files)), _FILES_PER_LINE):
        listed = ", ".join(files[first : first + _FILES_PER_LINE])
        detail = " ".join(filter(None, [listed and f"Files: {listed}.", *remarks]))
        entries += [replace(result.start, event=event, dataset=name, who=by, detail=detail) for name in result.datasets]
    return entries
