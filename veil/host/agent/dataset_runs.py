"""Records the start and the end of each container that runs on a dataset, also over restarts of the node.

An Instance has a file from before its first start until its logs are gone. So its logs stay closed when the node no longer
knows its template.
"""

import asyncio
import logging
import uuid
from collections.abc import Iterable, Mapping
from pathlib import Path

import msgspec
from msgspec.structs import replace

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import Clock
from veil.host.agent.backoff import NOT_STARTED_CODE
from veil.host.datasets.record import DatasetRecord, RecordEntry, RecordEvent
from veil.host.datasets.results import HeldResults
from veil.host.runtime.ports import Container, ContainerState

log = logging.getLogger(__name__)

_UNREADABLE = "?"
"""No dataset has this name, so an Instance whose file is damaged is allowed nothing."""


class OpenRun(msgspec.Struct, frozen=True, kw_only=True):
    """A start whose end is not recorded yet."""

    entry: RecordEntry
    signers: dict[str, str] = {}
    """The signer that admitted the image, by dataset."""
    finished_s: float = 0.0
    """When the container's previous run ended. If the runtime still reports this time later, the start has failed."""


class DatasetUse(msgspec.Struct, frozen=True, kw_only=True):
    """Records which datasets one Instance has, what it was granted, and its open runs."""

    datasets: tuple[str, ...]
    template_digest: str = ""
    """Identifies the only template that may have what the Instance has left. Empty in a file of 0.9.0, or a damaged one."""
    granted: frozenset[str] = frozenset()
    """What its containers may have open: folders and connections. The node stops them when it takes one of these back."""
    runs: dict[str, OpenRun] = {}
    """By the container's id."""
    last_start: RecordEntry | None = None
    held: RecordEntry | None = None
    """Its last start, once it has been under `results: reviewed`. Its output then stays closed, whatever the rules become."""

    @property
    def is_unreadable(self) -> bool:
        return self.datasets == (_UNREADABLE,)


class DatasetRuns:
    """Keeps the files in ``folder``, and writes to ``record``. Calls for one Instance must not overlap."""

    def __init__(self, folder: Path, record: DatasetRecord, results: HeldResults, clock: Clock) -> None:
        self._results = results
        self._folder = folder
        self._record = record
        self._clock = clock
        self.uses: dict[str, DatasetUse] = {path.stem: _read(path) for path in presence.glob(folder, "*.json")}
        """By Instance."""

    async def use_of(self, instance: str) -> DatasetUse | None:
        """Returns what is known of an Instance. A file that could not be read is read again."""
        if instance in self.uses and self.uses[instance].is_unreadable:
            self.uses[instance] = await asyncio.to_thread(_read, self._folder / f"{instance}.json")
        return self.uses.get(instance)

    async def begin(self, instance: str, use: DatasetUse, id: str, run: OpenRun, *, holds: bool = False) -> None:
        """Returns once the start of the container ``id`` is on the disk, and an earlier run's results are gone. Raises OSError.

        With ``holds``, the Instance's output waits for a review.
        """
        await asyncio.to_thread(self._results.discard, instance)
        await self._end(instance, {id: "It ended; the node did not see how."})
        run = replace(run, entry=replace(run.entry, run=_new_run()))
        others = self.uses[instance].runs if instance in self.uses else {}
        # The other containers may still use a grant that was withdrawn since the last look. They have to be stopped for it.
        granted = use.granted | self.uses[instance].granted if others else use.granted
        use = replace(use, granted=granted, runs={**others, id: run}, last_start=run.entry, held=run.entry if holds else None)
        await self.keep(instance, use)
        await self.note(use.datasets, run.entry)

    async def hold(self, instance: str) -> None:
        """Makes the output of an Instance that has started wait for a review. Raises OSError."""
        use = self.uses[instance]
        start = use.last_start or next((run.entry for run in use.runs.values()), None)  # a file of 0.9.0 has only open runs
        await self.keep(instance, replace(use, held=start or RecordEntry(event=RecordEvent.STARTED, dataset="", run=_new_run())))

    def is_held(self, instance: str) -> bool:
        """True if the Instance's output leaves only after a review."""
        return instance in self.uses and self.uses[instance].held is not None

    async def keep(self, instance: str, use: DatasetUse) -> None:
        """Replaces what is known of an Instance. Raises OSError."""
        await asyncio.to_thread(replace_file, self._folder / f"{instance}.json", msgspec.json.encode(use))
        self.uses[instance] = use

    async def note(self, datasets: Iterable[str], entry: RecordEntry, at_s: float = 0.0) -> None:
        """Records ``entry`` for each of ``datasets``. Raises OSError."""
        for name in datasets:
            await asyncio.to_thread(self._record.add, replace(entry, dataset=name), at_s or self._clock.now_s())

    async def see(self, instance: str, actual: Iterable[Container], *, why: str = "") -> None:
        """Records the runs that have ended, given all containers of the Instance.

        ``why`` is the reason, if the node has just stopped them.

        What cannot be written now is written at a later call.
        """
        if (use := self.uses.get(instance)) is None:
            return
        by_id = {container.id: container for container in actual}
        ends = {id: words for id, run in use.runs.items() if (words := _ending(run, by_id.get(id), why))}
        try:
            await self._end(instance, ends, {id: container.finished_s for id, container in by_id.items()})
        except OSError as error:
            log.warning("%s: the end of a run on a dataset cannot be recorded: %s", instance, error)

    async def forget(self, instance: str, *, has_log: bool = False) -> None:
        """Forgets an Instance of which no container is left, once its ends are recorded. Raises OSError.

        A finished task ``has_log``. Its file and its results stay for as long as that log does.
        """
        await self.see(instance, (), why="its workload was deleted, changed or moved")
        if instance in self.uses and not self.uses[instance].runs and not has_log:
            await asyncio.to_thread(self._results.discard, instance)
            (self._folder / f"{instance}.json").unlink(missing_ok=True)
            del self.uses[instance]

    async def _end(self, instance: str, ends: Mapping[str, str], times: Mapping[str, float] | None = None) -> None:
        for id, words in ends.items():
            if (use := self.uses.get(instance)) is not None and (run := use.runs.get(id)) is not None:
                at_s = (times or {}).get(id, 0.0)
                end_entry = replace(run.entry, event=RecordEvent.ENDED, detail=words)
                await self.note(use.datasets, end_entry, at_s if at_s > run.finished_s else 0.0)
                await self.keep(instance, replace(use, runs={other: kept for other, kept in use.runs.items() if other != id}))


def _new_run() -> str:
    return uuid.uuid4().hex[:12]


def _ending(run: OpenRun, container: Container | None, why: str) -> str:
    """Returns how a run has ended; empty while it goes on."""
    if container is not None and container.state is ContainerState.RUNNING:
        return ""
    if container is not None and _did_not_start(run, container):
        return "It could not be started."
    if why:
        return f"The node stopped it: {why}."
    if container is None or container.exit_code is None:
        return "It was removed, or the machine restarted; its exit code is unknown."
    return f"It failed or was stopped (exit code {container.exit_code})." if container.exit_code else "It finished (exit code 0)."


def _did_not_start(run: OpenRun, container: Container) -> bool:
    was_refused = container.exit_code == NOT_STARTED_CODE and not container.started_s
    return was_refused or container.state is ContainerState.CREATED or container.finished_s == run.finished_s > 0


def _read(path: Path) -> DatasetUse:
    try:
        return msgspec.json.decode(path.read_bytes(), type=DatasetUse)
    except (OSError, msgspec.DecodeError) as error:
        log.warning("%s cannot be read: %s", path, error)
        return DatasetUse(datasets=(_UNREADABLE,), held=RecordEntry(event=RecordEvent.DAMAGED, dataset=""))
