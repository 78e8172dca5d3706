"""Lets a home node read a container's log from the winner that runs it."""

from typing import Annotated

from msgspec import Meta

from veil.base.types import LogOptions, ReplicaKey
from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import Index
from veil.model.wire.scalars import Bytes16, Bytes32, UInt

LOG_CHUNK_MAX_BYTES = 256 * 1024


class LogOpen(Message, frozen=True, tag="veil/log-open.2"):
    """Begins to read a log. ``tail_lines`` and ``since_s`` of -1 mean no limit; ``container`` may be empty for the only one."""

    reader: Bytes16
    """The asker chooses this name for the reading, and uses it in LogNext."""
    object_id: Bytes32
    generation: UInt
    """The template's generation, as in the replica's leaf."""
    replica: Index
    container: Annotated[str, Meta(max_length=63)] = ""
    follow: bool = False
    tail_lines: Annotated[int, Meta(ge=-1, le=1_000_000)] = -1
    since_s: Annotated[int, Meta(ge=-1, lt=2**40)] = -1
    timestamps: bool = False
    previous: bool = False
    """True for the log of the run before the container's last restart."""

    @property
    def options(self) -> LogOptions:
        return LogOptions(
            container=self.container,
            follow=self.follow,
            tail_lines=None if self.tail_lines < 0 else self.tail_lines,
            since_s=None if self.since_s < 0 else self.since_s,
            timestamps=self.timestamps,
            previous=self.previous,
        )


def log_open(reader: bytes, key: ReplicaKey, options: LogOptions) -> LogOpen:
    """Returns the request for a replica's log."""
    return LogOpen(
        reader=reader,
        object_id=key.object_id,
        generation=key.generation,
        replica=key.replica,
        container=options.container,
        follow=options.follow,
        tail_lines=-1 if options.tail_lines is None else options.tail_lines,
        since_s=-1 if options.since_s is None else int(options.since_s),
        timestamps=options.timestamps,
        previous=options.previous,
    )


class LogNext(Message, frozen=True, tag="veil/log-next.1"):
    """Asks for more of the log."""

    reader: Bytes16


class LogChunk(Message, frozen=True, tag="veil/log-chunk.1"):
    """Carries the next bytes from the winner to the home node, in order; empty while nothing new was written."""

    data: Annotated[bytes, Meta(max_length=LOG_CHUNK_MAX_BYTES)]
    end: bool
