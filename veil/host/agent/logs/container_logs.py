"""Keeps, rotates and reads the log files that the runtime writes for containers.

The runtime appends each stream to its own plain file, without timestamps and without anything of ours in between, so logs go on
while the node is away; the times are noted beside it (:mod:`veil.host.agent.logs.index`). A file that has grown is copied and cut
(its writer holds it open with O_APPEND and goes on at the start); what is written in the moment between copy and cut is lost, as
with logrotate's ``copytruncate``. When a container is started again, the output of its last run is put aside and kept until the
next restart.
"""

import asyncio
import os
import shutil
from collections import Counter
from collections.abc import AsyncGenerator, Callable
from pathlib import Path
from threading import Lock

from veil.base import presence
from veil.base.types import Clock, LogOptions
from veil.errors import InvalidInput, NotFound
from veil.host.agent.logs import last_words
from veil.host.agent.logs.files import LOG_FILES_MAX, previous_of, rotated
from veil.host.agent.logs.index import LogIndex, index_path
from veil.host.agent.logs.reader import LogReader
from veil.host.agent.plan.spec import LogPaths
from veil.host.agent.volumes.guest_disk import link
from veil.host.runtime.locks import ThreadLocks

STREAMS = ("stdout", "stderr")
LOG_MAX_BYTES = 10 * 1024 * 1024

KEPT_MAX_BYTES = 2 * LOG_MAX_BYTES
"""How much of a rotated or put-aside file is kept: its end. A program can write some hundred MB between two looks."""

LINE_MAX_BYTES = 64 * 1024
"""The kept end of such a file begins at the start of a line, unless a line is longer than this."""

CHUNK_BYTES = 1 << 20

POLL_S = 0.05
"""How often a reader that follows a log checks for more."""


class Logs:
    """Keeps the log files below one directory."""

    def __init__(self, root: Path, clock: Clock) -> None:
        self.paths = LogPaths(root)
        self._clock = clock
        self._indexes: dict[Path, LogIndex] = {}
        self._tended: dict[Path, None] = {}
        """The files of ``_indexes`` that may still grow."""
        self._rotations: Counter[Path] = Counter()
        self._locks = ThreadLocks()
        self.spared: set[str] = set()
        """The Instances whose files stay when they are removed (:mod:`veil.host.agent.logs.kept`)."""

    def _lock(self, path: Path) -> Lock:
        """Returns the lock of a file's container. Observing, rotating and putting aside exclude each other.

        With one lock for all files, every start would wait while a program's endless output is rotated.
        """
        return self._locks[os.path.dirname(path)]

    def prepare(self, instance: str, container: str, *, last_words_in: Path | None = None) -> None:
        """Makes the directory that the runtime will write to. ``last_words_in`` is another one for the termination log."""
        self.paths.stream(instance, container, STREAMS[0]).parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        words = self.paths.last_words(instance, container)
        if last_words_in is not None:
            link(words, last_words_in / words.name)
        last_words.prepare(words)
        for stream in STREAMS:
            self._index_of(self.paths.stream(instance, container, stream))

    def put_aside(self, instance: str, container: str) -> None:
        """Makes a container's output what ``previous`` reads, before it is started again. A follower reads it to its end."""
        last_words.put_aside(self.paths.last_words(instance, container))
        for path in (self.paths.stream(instance, container, stream) for stream in STREAMS):
            with self._lock(path):
                index = self._index_of(path)
                index.observe(self._clock.now_s())
                if index.end > KEPT_MAX_BYTES:
                    rotate(path, self._clock.now_s())
                _move(path, previous_of(path))
                for number in range(1, LOG_FILES_MAX):
                    _move(rotated(path, number), rotated(previous_of(path), number))
                self._indexes[path] = LogIndex(path)

    def remove(self, instance: str) -> None:
        """Removes the logs of an Instance's containers. The files of a spared Instance stay, but are not tended from then on."""
        home = self.paths.instance(instance)
        prefix = f"{home}/"
        paths = [path for path in self._indexes.copy() if str(path).startswith(prefix)]
        for path in paths if instance in self.spared else ():
            self._observe(path, self._clock.now_s())
        for container in self.containers(instance) if instance in self.spared else ():
            last_words.keep(self.paths.last_words(instance, container))
        for path in paths:  # first, so that it waits only for a rotation that has already begun
            del self._indexes[path]
            self._tended.pop(path, None)
        for path in paths:
            with self._lock(path):
                self._rotations.pop(path, None)
        if instance not in self.spared:
            shutil.rmtree(home, ignore_errors=True)

    def instances(self) -> set[str]:
        """Returns the Instances that have logs here, but for the spared ones."""
        return {path.name for path in self.paths.root.iterdir()} - self.spared if presence.is_dir(self.paths.root) else set()

    def adopt(self) -> None:
        """Registers the log files that an earlier agent has left. Blocks."""
        for stream in STREAMS:
            for path in presence.glob(self.paths.root, f"*/*/{stream}.log"):
                if path.parent.parent.name not in self.spared:
                    self._index_of(path)

    def observe(self, now_s: float) -> None:
        """Notes in each file's index what has arrived. Blocks for some microseconds a file."""
        for path in self._tended.copy():
            self._observe(path, now_s)

    def _observe(self, path: Path, now_s: float) -> None:
        with self._lock(path):
            if (index := self._indexes.get(path)) is not None:
                index.observe(now_s)

    def containers(self, instance: str) -> list[str]:
        """Returns the containers of an Instance that have logs here."""
        home = self.paths.instance(instance)
        return sorted(path.name for path in home.iterdir()) if presence.is_dir(home) else []

    def choose(self, instance: str, container: str) -> str:
        """Returns the container meant: a name that has logs here, or the only one. Raises NotFound, InvalidInput."""
        names = self.containers(instance)
        if container in names:
            return container
        if container or not names:
            raise NotFound(
                f"no logs of {f'container {container}' if container else 'this Pod'} on its node",
                hint="it has not been started yet, or the container has another name",
            )
        if len(names) > 1:
            raise InvalidInput(f"the Pod has several containers: {', '.join(names)}", hint="name one with --container")
        return names[0]

    def tend(self, now_s: float) -> int:
        """Notes what has arrived, and rotates every file that is over LOG_MAX_BYTES. Returns how many it has rotated.

        It blocks, so it must not run in the event loop.
        """
        self.observe(now_s)
        return sum(self._rotate_if_full(path, now_s) for path in self._tended.copy())

    def stop_tending(self, instance: str) -> None:
        """Tends an Instance's files for the last time until the next :meth:`prepare`. Blocks."""
        home = self.paths.instance(instance)
        for path in [path for path in self._tended.copy() if path.parent.parent == home]:
            self._observe(path, self._clock.now_s())
            self._rotate_if_full(path, self._clock.now_s())
            self._tended.pop(path, None)

    def _rotate_if_full(self, path: Path, now_s: float) -> bool:
        """Rotates a file that is over LOG_MAX_BYTES. Returns False if it is not, or was removed or put aside meanwhile."""
        if (index := self._indexes.get(path)) is None or index.end <= LOG_MAX_BYTES:
            return False
        with self._lock(path):
            if self._indexes.get(path) is not index or index.end <= LOG_MAX_BYTES:
                return False
            rotate(path, now_s)
            index.cut()
            self._rotations[path] += 1
            return True

    def _index_of(self, path: Path) -> LogIndex:
        self._tended[path] = None
        return self._indexes.get(path) or self._indexes.setdefault(path, LogIndex(path))

    async def read(
        self, instance: str, options: LogOptions, *, alive: Callable[[], bool] = lambda: True
    ) -> AsyncGenerator[bytes]:
        """Yields what the container's last run wrote, as far as files are kept: stdout, then stderr, each in its own order.

        With ``follow`` it goes on with what the container writes next, also after a restart.

        The options name the container. Following ends once ``alive`` returns False and everything is read. Raises NotFound when
        ``previous`` is asked for and there was no run before.
        """
        paths = [self.paths.stream(instance, options.container, stream) for stream in STREAMS]
        if options.previous:
            paths = [aside for aside in map(previous_of, paths) if presence.exists(aside)]
            if not paths:
                raise NotFound(f"container {options.container} has no log of an earlier run", hint="leave out --previous")
        files = [self._reader(path, timestamps=options.timestamps) for path in paths]
        try:
            await asyncio.to_thread(self._begin, paths, files, options, self._clock.now_s())
            while True:
                is_last_pass = options.previous or not options.follow or not alive()
                has_read = False
                for file in files:
                    while chunk := await asyncio.to_thread(file.take, whole_lines=not is_last_pass, now_s=self._clock.now_s()):
                        has_read = True
                        yield chunk
                if is_last_pass:
                    return
                if not has_read:
                    await asyncio.sleep(POLL_S)
        finally:
            for file in files:
                file.close()

    def _reader(self, path: Path, *, timestamps: bool) -> LogReader:
        return LogReader(path, timestamps=timestamps, rotations=lambda: self._rotations[path], lock=self._lock(path))

    def _begin(self, paths: list[Path], files: list[LogReader], options: LogOptions, now_s: float) -> None:
        for path, file in zip(paths, files, strict=True):
            self._observe(path, now_s)
            file.seek(options.tail_lines, None if options.since_s is None else now_s - options.since_s)


def _move(log: Path, to: Path) -> None:
    """Moves a log with its index; what was at the target is gone, also when there is nothing to move."""
    for file, target in ((log, to), (index_path(log), index_path(to))):
        target.unlink(missing_ok=True)
        if presence.exists(file):
            file.replace(target)


def _copy(log: Path, to: Path) -> None:
    """Copies a log. Of a far too large one it copies the last lines, at the same offsets: the hole before them takes no disk."""
    with log.open("rb") as source, to.open("wb") as target:
        if (begin := os.fstat(source.fileno()).st_size - KEPT_MAX_BYTES) > 0:
            source.seek(begin)
            source.readline(LINE_MAX_BYTES)
            target.seek(source.tell())
        left = KEPT_MAX_BYTES  # its writer may be faster than this
        while chunk := source.read(min(left, CHUNK_BYTES)):
            target.write(chunk)
            left -= len(chunk)


def rotate(path: Path, now_s: float) -> None:
    """Moves ``log`` → ``log.1`` → … , drops the oldest, and empties the file that the container writes to.

    The caller empties that file's index. What was written between the last look and the copy counts as arrived at ``now_s``.
    """
    for number in range(LOG_FILES_MAX - 1, 1, -1):
        _move(rotated(path, number - 1), rotated(path, number))
    newest = rotated(path, 1)
    if presence.exists(index := index_path(path)):
        shutil.copyfile(index, index_path(newest))
    _copy(path, newest)
    LogIndex(newest).observe(now_s)
    with path.open("r+b") as file:
        file.truncate(0)
