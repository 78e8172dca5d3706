"""Follows the operator's rules and approvals while the node runs. If it cannot read or record them, all datasets close."""

import asyncio
import hashlib
import logging
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.settings.node import NodeSettings
from veil.base.types import Clock
from veil.errors import ConfigInvalid, NotFound, VeilError
from veil.host.datasets.approvals import Approval, Approvals, WaitingProgram, WaitingPrograms
from veil.host.datasets.judging import DatasetTerms
from veil.host.datasets.programs import DatasetProgram
from veil.host.datasets.record import DatasetRecord, RecordEntry, RecordEvent
from veil.host.datasets.results import RESULTS, HeldResults
from veil.host.datasets.rules import Dataset
from veil.host.datasets.rules_file import DEFAULT_FILE, datasets_in, read_content
from veil.model.wire.datasets import APPROVED_OWNERS_MAX

log = logging.getLogger(__name__)

FOLDER = "datasets"
"""This folder of the node's directory holds the approvals and the record."""

PERIOD_S = 2.0
"""How often the node reads the rules: a withdrawal takes that long to reach it."""

SETTLE_S = 0.3
"""The node reads changed rules again after this time. An editor empties a file before it writes, and that must stop nothing."""

_REMOVED = "The dataset is not offered: the file does not name it, or has an error."


class _Recorded(msgspec.Struct, frozen=True):
    """Holds the last recorded state of a dataset's rules and approvals."""

    words: str = _REMOVED
    approvals: str = ""
    revision: int = 0


class DatasetFiles:
    """Names the files of the node in ``directory``. ``rules`` is the setting VEIL_DATASETS."""

    def __init__(self, directory: Path, rules: Path | None) -> None:
        self.folder = directory / FOLDER
        self.rules = directory / (rules or DEFAULT_FILE)
        self._is_named = rules is not None
        self.record = DatasetRecord(self.folder)
        self.approvals = Approvals(self.folder)
        self.waiting = WaitingPrograms(self.folder)
        self.results = HeldResults(directory / RESULTS, self.record)  # outside of FOLDER, which a backup carries off the machine

    def read(self) -> dict[str, DatasetTerms]:
        """Returns the datasets by name. Blocks. Raises ManifestInvalid, ConfigInvalid, OSError."""
        datasets = datasets_in(read_content(self.rules, required=self._is_named), self.rules)
        approvals = self.approvals.all() if datasets else ()
        terms = {name: _with_approvals(dataset, approvals) for name, dataset in datasets.items()}
        if sum(len(entry.dataset.owners) for entry in terms.values()) > APPROVED_OWNERS_MAX:
            raise ConfigInvalid(
                f"{self.rules} and the approvals name more than APPROVED_OWNERS_MAX={APPROVED_OWNERS_MAX} owners",
                hint="remove one from the file, or with `veil dataset withdraw`",
            )
        return terms

    def terms_of(self, name: str) -> DatasetTerms:
        """Returns one dataset. Raises NotFound, and what :meth:`read` raises."""
        if (terms := self.read().get(name)) is None:
            raise NotFound(f"this node has no dataset {name}", hint=f"name it in {self.rules}")
        return terms

    def requested(self, name: str, request: str) -> DatasetProgram:
        """Returns the program that waits under this id. Blocks. Raises NotFound, or ConfigInvalid if it cannot be approved."""
        program = next((waiting.program for waiting in self.waiting.of(name) if waiting.program.id == request), None)
        if program is None:
            raise NotFound(f"no request {request} waits for dataset {name}", hint="`veil dataset list` shows the ids")
        if not program.digest:
            raise ConfigInvalid(
                "the request names no digest, and a tag can be moved", hint="ask the owner to write IMAGE@sha256:…"
            )
        return program


def _with_approvals(dataset: Dataset, approvals: Iterable[Approval]) -> DatasetTerms:
    own = tuple(approval for approval in approvals if approval.dataset == dataset.name)
    return DatasetTerms(replace(dataset, owners=dataset.owners | {approval.owner for approval in own if approval.owner}), own)


def bypass(settings: NodeSettings, dataset: Dataset) -> str:
    """Returns why the node's settings would let other workloads around the rules of ``dataset``; empty if they do not."""
    if settings.runtime != "containerd":
        return f"only containerd lets the node limit a program's connections, and VEIL_RUNTIME is {settings.runtime}"
    if "yes" in (settings.host_network, settings.host_pid):
        return "VEIL_HOST_NETWORK or VEIL_HOST_PID lets every workload watch the dataset's programs"
    guarded = (dataset.path, settings.directory, settings.directory / (settings.datasets or DEFAULT_FILE))
    for host_path in settings.host_paths:
        if any(host_path.is_relative_to(guarded_path) or guarded_path.is_relative_to(host_path) for guarded_path in guarded):
            return f"VEIL_HOST_PATHS gives {host_path} to every workload"
    return ""


class DatasetSite:
    """Holds the terms that are in force."""

    def __init__(self, files: DatasetFiles, clock: Clock) -> None:
        self.files = files
        self._clock = clock
        self._read: tuple[dict[str, DatasetTerms], str] | None = None
        self.terms: Mapping[str, DatasetTerms] = {}
        self.problem = ""
        """Why no dataset is available."""
        self.missing: Mapping[str, str] = {}
        """Why a dataset's folder cannot be mounted now, by its name."""

    async def sync(self) -> bool:
        """Reads the files again. True if the terms have changed."""
        result = await asyncio.to_thread(self._try_to_read)
        if result == self._read:
            return False
        if self._read is not None:
            await asyncio.sleep(SETTLE_S)
            result = await asyncio.to_thread(self._try_to_read)
        before = (self.terms, self.problem)
        (terms, problem) = result
        try:
            terms = await asyncio.to_thread(self._record, terms, self._clock.now_s())
            self._read = result
        except (OSError, msgspec.DecodeError) as error:
            terms = {}
            problem = f"the rules cannot be recorded in {self.files.folder}: {error}"
            self._read = None
        if problem and problem != self.problem:
            log.error("no dataset is available: %s", problem)
        self.terms = terms
        self.problem = problem
        return before != (terms, problem)

    def note_waiting(self, dataset: str, waiting: WaitingProgram) -> None:
        """Shows a refusal to the operator. Blocks. A failure is only logged: the next refusal tries again."""
        try:
            self.files.waiting.add(dataset, waiting)
        except OSError as error:
            log.warning("a refused program cannot be listed: %s", error)

    def _try_to_read(self) -> tuple[dict[str, DatasetTerms], str]:
        try:
            return self.files.read(), ""
        except VeilError as error:
            return {}, error.message
        except OSError as error:
            return {}, str(error)

    def _record(self, terms: Mapping[str, DatasetTerms], now_s: float) -> dict[str, DatasetTerms]:
        """Records the rules that have changed, and returns ``terms`` with their revisions."""
        path = self.files.folder / "recorded.json"
        before = msgspec.json.decode(path.read_bytes(), type=dict[str, _Recorded]) if presence.exists(path) else {}
        after = {}
        for name in sorted({*before, *terms}):
            last = before.get(name, _Recorded())
            entry = terms.get(name)
            words = entry.dataset.words if entry else _REMOVED
            approvals = hashlib.sha256(msgspec.json.encode(entry.approvals if entry else ())).hexdigest()
            if words != last.words:
                self.files.record.add(RecordEntry(event=RecordEvent.RULES, dataset=name, detail=words), now_s)
            after[name] = _Recorded(words, approvals, last.revision + ((words, approvals) != (last.words, last.approvals)))
        if after != before:
            replace_file(path, msgspec.json.encode(after))
        return {name: DatasetTerms(entry.dataset, entry.approvals, after[name].revision) for name, entry in terms.items()}
