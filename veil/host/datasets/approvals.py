"""Keeps the programs that an operator has approved with `veil dataset approve`, and the refused ones that wait for that."""

import json
import shlex
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.durable import locked, replace_file
from veil.errors import ConfigInvalid
from veil.host.datasets.programs import Changes, DatasetProgram, without_secrets
from veil.host.datasets.record import DatasetRecord, RecordEntry, RecordEvent
from veil.host.datasets.rules import Permission
from veil.model.released import sentences

APPROVALS = "approvals.json"

WAITING_MAX = 64
"""How many refused programs the node keeps for one dataset. The oldest is dropped, and comes back when it is refused again."""


class Approval(msgspec.Struct, frozen=True, kw_only=True):
    """Says that ``program`` may run on ``dataset``, or with an ``owner`` that this account may use it."""

    dataset: str
    program: DatasetProgram
    owner: str = ""
    by: str
    at_s: float

    @property
    def id(self) -> str:
        """Returns the name by which the operator withdraws it."""
        return self.owner or self.program.id


class WaitingProgram(msgspec.Struct, frozen=True, kw_only=True):
    """Describes a program that the node has refused."""

    program: DatasetProgram
    workload: str
    owners: tuple[str, ...]
    why: str
    at_s: float
    is_of_image: bool | None = None
    """True if the node has judged the image alone, before it had the template. 0.8.0 did not store this."""

    @property
    def lacks_template(self) -> bool:
        """True if the node knows nothing of the program but its image."""
        is_of_image = sentences.is_of_image(self.why) if self.is_of_image is None else self.is_of_image
        return is_of_image and not self.program.changes


def command_words(changes: Changes) -> str:
    """Returns the command as you would type it in a shell; empty for the image's own."""
    command = changes.get(Permission.COMMAND, {}).get("command", [])
    args = changes.get(Permission.ARGS, [])
    words = shlex.join([*command, *args])
    return f"(the image's own command) {words}" if args and not command else words


def other_changes_words(changes: Changes) -> str:
    """Returns a sentence on what the template sets besides the command, without secrets; empty for nothing."""
    others = {
        name: value for name, value in without_secrets(changes).items() if name not in (Permission.COMMAND, Permission.ARGS)
    }
    if folder := changes.get(Permission.COMMAND, {}).get("workingDir"):
        others["workingDir"] = folder
    listed = "; ".join(f"{name} {json.dumps(value, ensure_ascii=False)}" for name, value in others.items())
    return f"The owner also sets: {listed}." if others else ""


class Approvals:
    """Reads and changes the approvals in ``folder``. Every method blocks, and raises OSError or ConfigInvalid."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / APPROVALS
        self._lock = folder / "approvals.lock"
        self._record = DatasetRecord(folder)

    def all(self) -> tuple[Approval, ...]:
        """Returns the approvals of all datasets."""
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=tuple[Approval, ...])
        except FileNotFoundError:
            return ()
        except msgspec.DecodeError as error:
            raise ConfigInvalid(f"{self._path} is damaged: {error}", hint="delete it, and approve the programs again") from error

    def add(self, approval: Approval, note: str = "") -> bool:
        """Adds an approval; returns False if it exists already. It is written to the record before it takes effect."""
        with locked(self._lock):
            before = self.all()
            if any((existing.dataset, existing.id) == (approval.dataset, approval.id) for existing in before):
                return False
            self._record.add(_entry(RecordEvent.APPROVED, approval, approval.by, note), approval.at_s)
            replace_file(self._path, msgspec.json.encode([*before, approval]))
            return True

    def withdraw(self, dataset: str, what: str, *, by: str, at_s: float, note: str = "") -> list[Approval]:
        """Removes and returns the approvals whose id or digest is ``what``. A withdrawal is recorded after it takes effect."""
        with locked(self._lock):
            before = self.all()
            withdrawn = [
                approval
                for approval in before
                if approval.dataset == dataset and what in (approval.id, *approval.program.digests)
            ]
            if withdrawn:
                replace_file(self._path, msgspec.json.encode([approval for approval in before if approval not in withdrawn]))
            for approval in withdrawn:
                self._record.add(_entry(RecordEvent.WITHDRAWN, approval, by, note), at_s)
            return withdrawn

    def withdraw_all(self, *, by: str, at_s: float, note: str) -> None:
        """Removes all approvals, also those in a damaged file."""
        with suppress(ConfigInvalid):
            for approval in self.all():
                self.withdraw(approval.dataset, approval.id, by=by, at_s=at_s, note=note)
        if presence.exists(self._path):
            replace_file(self._path, b"[]")


def _entry(event: RecordEvent, approval: Approval, by: str, note: str) -> RecordEntry:
    program = approval.program
    sentence = f"It is for the owner {approval.owner}." if approval.owner else other_changes_words(program.changes)
    return RecordEntry(
        event=event,
        dataset=approval.dataset,
        who=by,
        image=program.image,
        digest=program.digest,
        command=command_words(program.changes),
        detail=" ".join(filter(None, (sentence, note and f"Note: {note}"))),
    )


class WaitingPrograms:
    """Keeps each refused program as a file in ``folder``. Every method blocks, and raises OSError."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder / "waiting"

    def of(self, dataset: str) -> list[WaitingProgram]:
        """Returns what the node has refused for ``dataset``, the oldest first."""
        programs = [waiting for path in presence.glob(self._folder / dataset, "*.json") if (waiting := _read(path)) is not None]
        return sorted(programs, key=lambda waiting: (waiting.at_s, waiting.program.id))

    def add(self, dataset: str, waiting: WaitingProgram) -> None:
        """Keeps the first refusal of a program for one reason, so that retries write nothing."""
        path = self._folder / dataset / f"{waiting.program.id}.json"
        if (before := _read(path)) is not None and before.why == waiting.why:
            return
        replace_file(path, msgspec.json.encode(waiting))
        self.remove(dataset, [oldest.program.id for oldest in self.of(dataset)[:-WAITING_MAX]])

    def remove(self, dataset: str, ids: Collection[str]) -> None:
        """Forgets the programs with these ids."""
        for id in ids:
            (self._folder / dataset / f"{id}.json").unlink(missing_ok=True)


def _read(path: Path) -> WaitingProgram | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=WaitingProgram)
    except FileNotFoundError, msgspec.DecodeError:
        return None
