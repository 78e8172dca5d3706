"""Lets a home node run a command in a winner's container, and exchange its input and output by a sequence of requests."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.names import DOTTED
from veil.model.wire.placement.rounds import Index
from veil.model.wire.scalars import Bytes16, Bytes32, UInt

EXEC_CHUNK_MAX_BYTES = 64 * 1024
COMMAND_MAX_WORDS = 256
WORD_MAX_CHARS = 16 * 1024
EPHEMERAL_MAX_BYTES = 32 * 1024
ERROR_MAX_CHARS = 500
USER_MAX_CHARS = 320

Cells = Annotated[int, Meta(ge=0, le=10_000)]


class ExecOpen(Message, frozen=True, tag="veil/exec-open.1"):
    """Starts a command in a container. ``container`` may be empty for the only one."""

    session: Bytes16
    """The asker chooses this name for the session, and uses it in what follows."""
    object_id: Bytes32
    generation: UInt
    """The template's generation, as in the replica's leaf."""
    replica: Index
    command: Annotated[
        tuple[Annotated[str, Meta(max_length=WORD_MAX_CHARS)], ...], Meta(min_length=1, max_length=COMMAND_MAX_WORDS)
    ]
    container: Annotated[str, Meta(max_length=63)] = ""
    tty: bool = False


class PortOpen(Message, frozen=True, tag="veil/port-open.1"):
    """Opens a connection to a port. Its input and output travel as a command's do."""

    session: Bytes16
    object_id: Bytes32
    generation: UInt
    replica: Index
    port: Annotated[int, Meta(ge=1, le=65535)]


class RestartOne(Message, frozen=True, tag="veil/restart-one.1"):
    """Restarts a replica where it is. The session works like a command's, and ends when the old containers have stopped."""

    session: Bytes16
    object_id: Bytes32
    generation: UInt
    replica: Index
    grace_s: UInt | None = None
    """How long its containers get to stop; None for what their template says."""


class EphemeralAdd(Message, frozen=True, tag="veil/ephemeral-add.1"):
    """Adds an ephemeral container to a replica. The replica's status reports its state."""

    object_id: Bytes32
    generation: UInt
    replica: Index
    container: Annotated[bytes, Meta(max_length=EPHEMERAL_MAX_BYTES)]
    """A container of a template as JSON, with the fields that only an ephemeral one has."""


class AttachOpen(Message, frozen=True, tag="veil/attach-open.1"):
    """Attaches to the program of an ephemeral container. Its input and output travel as a command's do."""

    session: Bytes16
    object_id: Bytes32
    generation: UInt
    replica: Index
    container: Annotated[str, Meta(max_length=63, pattern=DOTTED)]


class ForUser(Message, frozen=True, tag="veil/for-user.1"):
    """Wraps one of the questions above with the name of its user, for the winner's access log."""

    user: Annotated[str, Meta(max_length=USER_MAX_CHARS)]
    question: bytes


class ExecInput(Message, frozen=True, tag="veil/exec-input.1"):
    """Carries input, its end, a terminal's new size (0 for none), or the end of the session.

    The winner answers once the command has accepted it.
    """

    session: Bytes16
    data: Annotated[bytes, Meta(max_length=EXEC_CHUNK_MAX_BYTES)] = b""
    end: bool = False
    columns: Cells = 0
    rows: Cells = 0
    close: bool = False


class ExecNext(Message, frozen=True, tag="veil/exec-next.1"):
    """Asks for more output, and waits for it."""

    session: Bytes16


class ExecOutput(Message, frozen=True, tag="veil/exec-output.1"):
    """Answers each request of the home node with the next output, empty while there is none, and at the end the exit code.

    ``error`` names the class of a Veil error, and ``message`` and ``hint`` have its text: the mesh carries no errors.
    """

    stream: Annotated[int, Meta(ge=0, le=2)] = 0
    data: Annotated[bytes, Meta(max_length=EXEC_CHUNK_MAX_BYTES)] = b""
    end: bool = False
    exit_code: Annotated[int, Meta(ge=0, lt=2**32)] = 0
    error: Annotated[str, Meta(max_length=64)] = ""
    message: Annotated[str, Meta(max_length=ERROR_MAX_CHARS)] = ""
    hint: Annotated[str, Meta(max_length=ERROR_MAX_CHARS)] = ""
