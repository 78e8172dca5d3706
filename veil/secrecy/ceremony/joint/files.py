"""Keeps a dealer's state on disk, so that the same command goes on after a kill at any point.

::

    lock                 held by the command that runs
    attempt/seeds        the secrets; an attempt exists exactly while this file does
    attempt/hellos       from here on the dealer is bound to one ceremony
    attempt/step-N       the headers of the Nth step, this dealer's first
    attempt/checked      how many opened runs it has checked
    attempt/epoch/       the signed epoch, until all dealers have it
    finished             which terms gave which epoch, the last time
    evidence/NAME        the proof of a cheat
    stopped/PEER.NAME    empty: that dealer may have escaped the checks of that attempt by stopping

Every file is written whole or not at all, is synced before the dealer acts on it, and only its owner can read it.
"""

import fcntl
import os
import shutil
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import count, takewhile
from pathlib import Path

from veil.base import presence
from veil.base.durable import make_folder, replace_file, sync_folder
from veil.base.identity import peer_id_text
from veil.base.types import Digest, Epoch, PeerId
from veil.errors import ConfigInvalid, Conflict, WireInvalid
from veil.model.wire.codec import M, Message, decode, encode
from veil.model.wire.peers.joint_ceremony import AgreedHellos, CeremonyTerms, CheatEvidence, DealerSeeds, StepRecord


class CeremonyFiles:
    """Reads and writes the directory. Every call blocks, and raises OSError; a damaged file raises ConfigInvalid."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._attempt = directory / "attempt"
        self.epoch = self._attempt / "epoch"

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Raises Conflict while another command has the directory: two could sign two headers for one step."""
        make_folder(self._directory)
        with open(os.open(self._directory / "lock", os.O_RDWR | os.O_CREAT, 0o600), "rb") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError as error:
                raise Conflict(
                    f"another `veil key ceremony` is running in {self._directory}", hint="wait for it, or stop it first"
                ) from error
            if not presence.exists(self._attempt / "seeds"):
                self.discard()
            yield

    def seeds(self) -> DealerSeeds | None:
        return _read(self._attempt / "seeds", DealerSeeds)

    def save_seeds(self, seeds: DealerSeeds) -> None:
        _write(self._attempt / "seeds", seeds)

    def hellos(self) -> AgreedHellos | None:
        return _read(self._attempt / "hellos", AgreedHellos)

    def save_hellos(self, hellos: AgreedHellos) -> None:
        _write(self._attempt / "hellos", hellos)

    def steps(self) -> list[StepRecord]:
        """Returns the steps in order. Raises ConfigInvalid for a gap: the dealer would sign that step again."""
        numbered = (_read(self._attempt / f"step-{number}", StepRecord) for number in count())
        records = [record for record in takewhile(lambda record: record is not None, numbered) if record]
        if len(records) != len(list(presence.glob(self._attempt, "step-*"))):
            raise damaged(self._attempt / f"step-{len(records)}")
        return records

    def save_step(self, number: int, record: StepRecord) -> None:
        _write(self._attempt / f"step-{number}", record)

    def checked(self) -> int:
        path = self._attempt / "checked"
        return int.from_bytes(path.read_bytes()) if presence.exists(path) else 0

    def save_checked(self, runs: int) -> None:
        replace_file(self._attempt / "checked", bytes([runs]))

    def finished(self) -> bytes:
        """Returns what :meth:`save_finished` was last given, or nothing."""
        path = self._directory / "finished"
        return path.read_bytes() if presence.exists(path) else b""

    def save_finished(self, digests: bytes) -> None:
        replace_file(self._directory / "finished", digests)

    def evidence(self) -> dict[Path, CheatEvidence]:
        paths = sorted(presence.glob(self._directory / "evidence", "[!.]*"))
        return {path: evidence for path in paths if (evidence := _read(path, CheatEvidence))}

    def save_evidence(self, name: str, evidence: CheatEvidence) -> Path:
        _write(path := self._directory / "evidence" / name, evidence)
        return path

    def stops_of(self, dealer: PeerId, *, besides: Digest | None) -> list[Path]:
        """Returns the records of the attempts in which ``dealer`` has stopped, except the attempt named ``besides``."""
        paths = sorted(presence.glob(self._directory / "stopped", f"{peer_id_text(dealer)}.*"))
        return [path for path in paths if besides is None or path != self._stop(dealer, besides)]

    def save_stops(self, attempt: Digest, dealers: Iterable[PeerId]) -> None:
        """Makes exactly ``dealers`` those that have stopped in an attempt. A kill meanwhile leaves more of them, never fewer."""
        folder = self._directory / "stopped"
        wanted = {self._stop(dealer, attempt) for dealer in dealers}
        present = set(presence.glob(folder, f"[!.]*.{attempt.hex()[:16]}"))
        for path in sorted(wanted - present):
            replace_file(path, b"")
        for path in present - wanted:
            path.unlink()
            sync_folder(folder)

    def _stop(self, dealer: PeerId, attempt: Digest) -> Path:
        return self._directory / "stopped" / f"{peer_id_text(dealer)}.{attempt.hex()[:16]}"

    def idle_s(self) -> float:
        """Returns how long ago the attempt last made progress."""
        return time.time() - self._attempt.stat().st_mtime

    def discard(self) -> None:
        """Deletes the attempt. Renaming the seeds ends it at once, and :meth:`locked` finishes what a kill leaves."""
        if not presence.exists(self._attempt):
            return
        seeds = self._attempt / "seeds"
        if presence.exists(seeds):
            seeds.rename(self._attempt / "old-seeds")
            sync_folder(self._attempt)
        for path in presence.glob(self._attempt, "*seeds*"):
            with path.open("r+b") as file:  # on a file system that writes in place, this leaves nothing to recover
                file.write(bytes(path.stat().st_size))
                file.flush()
                os.fsync(file.fileno())
        shutil.rmtree(self._attempt)
        sync_folder(self._directory)


def unfinished_epoch(directory: Path) -> Epoch | None:
    """Returns the number of the epoch whose ceremony the same command would go on with."""
    terms = unfinished_terms(directory)
    return Epoch(terms.epoch) if terms else None


def unfinished_terms(directory: Path) -> CeremonyTerms | None:
    """Returns the terms to which the dealer is bound."""
    files = CeremonyFiles(directory)
    seeds = files.seeds()
    return seeds.terms if seeds and files.hellos() else None


def forget_abandoned(directory: Path, *, older_than_s: float) -> bool:
    """Deletes an attempt that no command has worked on for so long, and says whether it did. Raises OSError.

    Evidence and the records of stops stay.
    """
    files = CeremonyFiles(directory)
    try:
        if files.idle_s() <= older_than_s:
            return False
        with files.locked():
            files.discard()
    except FileNotFoundError, Conflict:
        return False
    return True


def damaged(path: Path) -> ConfigInvalid:
    """Returns the error for a file of the ceremony that is not as it was written."""
    return ConfigInvalid(f"{path} is damaged or lost", hint=f"delete {path.parent}, and begin a new ceremony with all dealers")


def _read(path: Path, kind: type[M]) -> M | None:
    try:
        return decode(path.read_bytes(), kind)
    except FileNotFoundError:
        return None
    except WireInvalid as error:
        raise damaged(path) from error


def _write(path: Path, message: Message) -> None:
    replace_file(path, encode(message))
