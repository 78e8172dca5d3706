"""Keeps the evidence for audits of placement rounds in files: transcripts by round, leaves by their hash.

Files stay for the cluster's retention and within a limit of bytes; the oldest go first. Each begins with the digest of its
content, and a file that does not match it is reported and not used. Nothing is synced, because a lost file costs only an audit.

Only the node's user can read the files (0600), and they are not sealed. A transcript holds ciphertexts, digests and signatures.
Its partial decryptions reveal only the decision, which the coordinator and the committee know anyway. And the key that would seal
it lies in the same directory.
"""

import asyncio
import logging
import os
from collections import OrderedDict
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Literal, NamedTuple, TypeVar

from veil.base.durable import replacing
from veil.base.types import DIGEST_BYTES, Clock, Digest, RoundId
from veil.errors import DigestMismatch, LimitExceeded, StorageUnavailable, WireInvalid
from veil.model.wire.codec import Message, decode, decode_one_of, encode, sha256
from veil.model.wire.placement.marks import MarkTranscript
from veil.model.wire.placement.rounds import AnyBound, Bound, Countersigned, DrawnOpen, Open, Transcript
from veil.model.wire.policy import ClusterPolicy
from veil.model.wire.signed import Signed

log = logging.getLogger(__name__)

TRANSCRIPT_RETENTION_S = ClusterPolicy().transcript_retention_s
"""How long files are kept if the cluster's policy does not say."""

TRANSCRIPTS_MAX_BYTES = 512 << 20
"""A member's transcript of a round with 64 candidates has about 1 MiB: some hundred of the largest rounds."""

BLOCK_BYTES = 4096
"""What a small file takes on most disks: sizes are counted in whole blocks."""

Role = Literal["coordinator", "member"]
M = TypeVar("M", bound=Message)


class _KeptFile(NamedTuple):
    size_bytes: int
    at_s: float
    demand: bytes | None = None
    """The demand that a member's transcript names; None until it was read, and empty for a damaged file."""


class Transcripts:
    """Stores and finds the files, from one thread only. It calls ``retention_s`` each time, because the policy may change."""

    def __init__(
        self,
        directory: Path,
        clock: Clock,
        *,
        retention_s: Callable[[], float] = lambda: TRANSCRIPT_RETENTION_S,
        max_bytes: int = TRANSCRIPTS_MAX_BYTES,
    ) -> None:
        """Raises StorageUnavailable when ``directory`` cannot be made or read."""
        self._directory = directory
        self._clock = clock
        self._retention_s = retention_s
        self._max_bytes = max_bytes
        self._files: OrderedDict[str, _KeptFile] = OrderedDict()
        """The files by name, oldest first."""
        self._total_bytes = 0
        self._load()

    def _load(self) -> None:
        try:
            self._directory.mkdir(parents=True, exist_ok=True, mode=0o700)
            files = []
            for path in self._directory.iterdir():
                if path.suffix == ".new":
                    path.unlink(missing_ok=True)
                elif path.suffix in (".coordinator", ".member", ".takeover", ".leaf", ".signed"):
                    stat = path.stat()
                    files.append((stat.st_mtime, path.name, _on_disk(stat.st_size)))
        except OSError as error:
            raise _unavailable(self._directory, error) from error
        for at_s, name, size_bytes in sorted(files):
            self._files[name] = _KeptFile(size_bytes, at_s)
            self._total_bytes += size_bytes

    @property
    def total_bytes(self) -> int:
        return self._total_bytes

    # transcripts

    def keep(self, round: RoundId, role: Role, transcript: Transcript) -> None:
        """Stores a transcript, in place of an earlier one of that round and role. Raises StorageUnavailable, LimitExceeded."""
        self._write(_name(round, role), encode(transcript))

    def find(self, round: RoundId, role: Role) -> Transcript | None:
        """Returns a transcript; None if it was never stored, or has been removed. Raises DigestMismatch for a damaged file."""
        return self._read(_name(round, role), _transcript_in)

    async def demands(self) -> set[Digest]:
        """Returns the demands of the rounds that this node can evaluate again."""
        for name in list(self._files):
            if name.endswith(".member") and name in self._files and self._files[name].demand is None:
                try:
                    opened = self._read(name, _opening_in)
                except DigestMismatch:  # an audit reports it
                    opened = None
                except StorageUnavailable as error:
                    log.warning("a transcript cannot be read, so it keeps no demand: %s", error.message)
                    continue
                self._files[name] = self._files[name]._replace(demand=opened.demand if opened else b"")
                await asyncio.sleep(0)
        return {Digest(file.demand) for file in self._files.values() if file.demand}

    def keep_takeover(self, round: RoundId, takeover: Signed) -> None:
        """Stores a round's signed takeover. Raises StorageUnavailable."""
        self._write(f"{round.hex()}.takeover", encode(takeover))

    def find_takeover(self, round: RoundId) -> Signed | None:
        """Raises DigestMismatch for a damaged file, naming it."""
        return self._read(f"{round.hex()}.takeover", partial(decode, kind=Signed))

    # leaves

    def keep_leaf(self, leaf: Digest, bound: AnyBound) -> None:
        """Stores a placement's proof under the hash of its ``leaf``. Raises StorageUnavailable.

        A proof by coordinators' signatures and one by the log's append have separate files.
        """
        self._write(f"{leaf.hex()}.{'leaf' if isinstance(bound, Bound) else 'signed'}", encode(bound))

    def find_leaf(self, leaf: Digest) -> Bound | None:
        """Raises DigestMismatch for a damaged file, naming it."""
        return self._read(f"{leaf.hex()}.leaf", partial(decode, kind=Bound))

    def find_signed(self, leaf: Digest) -> Countersigned | None:
        """Raises DigestMismatch for a damaged file, naming it."""
        return self._read(f"{leaf.hex()}.signed", partial(decode, kind=Countersigned))

    # files

    def prune(self) -> None:
        """Removes the files that are older than the retention. Raises StorageUnavailable."""
        oldest_s = self._clock.now_s() - self._retention_s()
        while self._files and next(iter(self._files.values())).at_s < oldest_s:
            self._remove(next(iter(self._files)))

    def prolong(self) -> None:
        """Makes all files last for half of the retention at least. A round cannot be audited before its leaves are appended."""
        now_s = self._clock.now_s()
        retention_s = self._retention_s()
        ageing = takewhile(lambda name: 0 < retention_s / 2 < now_s - self._files[name].at_s, self._files)
        for name in list(ageing):
            self._files[name] = self._files.pop(name)._replace(at_s=now_s)
            with suppress(OSError):  # then only a restart forgets it
                os.utime(self._directory / name, (now_s, now_s))

    def _write(self, name: str, data: bytes) -> None:
        content = sha256(data) + data
        size_bytes = _on_disk(len(content))
        if size_bytes > self._max_bytes:
            raise LimitExceeded(f"{name} of {len(content)} bytes is over TRANSCRIPTS_MAX_BYTES={self._max_bytes}")
        self.prune()
        if name in self._files:
            self._remove(name)
        while self._total_bytes + size_bytes > self._max_bytes:
            self._remove(next(iter(self._files)))
        path = self._directory / name
        draft = self._directory / f"{name}.new"
        now_s = self._clock.now_s()
        try:
            with replacing(path, draft=draft) as file:
                file.write(content)
                file.flush()
                os.utime(draft, (now_s, now_s))
        except OSError as error:
            draft.unlink(missing_ok=True)
            raise _unavailable(path, error) from error
        self._files[name] = _KeptFile(size_bytes, now_s)
        self._total_bytes += size_bytes

    def _read(self, name: str, read: Callable[[bytes], M]) -> M | None:
        if name not in self._files:
            return None
        path = self._directory / name
        try:
            content = path.read_bytes()
        except FileNotFoundError:
            return None
        except OSError as error:
            raise _unavailable(path, error) from error
        data = content[DIGEST_BYTES:]
        try:
            if sha256(data) != content[:DIGEST_BYTES]:
                raise WireInvalid("its content does not match its digest")
            return read(data)
        except WireInvalid as error:
            raise DigestMismatch(
                f"{path} is damaged: {error.message}", hint="remove it, and check the disk for errors"
            ) from error

    def _remove(self, name: str) -> None:
        try:
            (self._directory / name).unlink(missing_ok=True)
        except OSError as error:
            raise _unavailable(self._directory / name, error) from error
        self._total_bytes -= self._files.pop(name).size_bytes


def _transcript_in(data: bytes) -> Transcript:
    """Returns a transcript of either form. Raises WireInvalid."""
    try:
        return decode(data, MarkTranscript)
    except WireInvalid:
        return decode(data, Transcript)


def _opening_in(data: bytes) -> Open:
    return decode_one_of(_transcript_in(data).open.body, Open, DrawnOpen)


def _on_disk(size_bytes: int) -> int:
    return -(-size_bytes // BLOCK_BYTES) * BLOCK_BYTES


def _name(round: RoundId, role: Role) -> str:
    return f"{round.hex()}.{role}"


def _unavailable(path: Path, error: OSError) -> StorageUnavailable:
    return StorageUnavailable(f"{path}: {error.strerror}", hint="free space on the disk, or mount it")
