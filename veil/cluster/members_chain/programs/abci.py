"""Serves CometBFT's socket protocol, ABCI 2.0. The numbers of fields are those in its proto/tendermint/abci/types.proto.

Only a dozen fields are used, so they go by number and no code is generated.
"""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, closing, suppress
from enum import IntEnum
from pathlib import Path
from typing import Any, Protocol

from google.protobuf.empty_pb2 import Empty
from google.protobuf.unknown_fields import UnknownFieldSet

from veil.cluster.members_chain.files import short_path

_PEER_FILTER = b"/p2p/filter/id/"
_ACCEPT = 1
_REJECT = 2


class _Request(IntEnum):
    """Lists the handled requests. Each response has the number after its request's. All other requests get an empty one."""

    INFO = 3
    QUERY = 6
    CHECK_TX = 8
    PREPARE_PROPOSAL = 16
    PROCESS_PROPOSAL = 17
    FINALIZE_BLOCK = 20


class AbciApplication(Protocol):
    async def resume(self) -> tuple[int, bytes]:
        """Returns the height after which CometBFT has to replay its blocks, and the application's hash there."""

    def admits(self, peer: str) -> bool:
        """True if the machine with this id may connect."""

    async def holds(self, transaction: bytes, *, again: bool) -> bool:
        """True if the mempool is to have the transaction. CometBFT asks ``again`` after each block."""

    async def propose(self, waiting: Sequence[bytes]) -> list[bytes]:
        """Returns the transactions of a new block."""

    async def accepts(self, transactions: Sequence[bytes]) -> bool:
        """True if this validator votes for the block."""

    async def finalise(self, height: int, transactions: Sequence[bytes]) -> tuple[list[tuple[bytes, int]], bytes]:
        """Applies a decided block. Returns the validators whose power changes, and the application's hash."""

    async def signed_twice(self, validator: str, height: int) -> None:
        """Notes CometBFT's proof that the validator with this id has signed two blocks at ``height``."""


@asynccontextmanager
async def serving(socket: Path, application: AbciApplication) -> AsyncIterator[None]:
    """Answers CometBFT while the ``with`` body runs. An error of the application interrupts that: no answer is ever guessed."""
    connections: list[asyncio.Task[None]] = []
    async with asyncio.TaskGroup() as tasks:
        with short_path(socket) as path:
            server = await asyncio.start_unix_server(
                lambda reader, writer: connections.append(tasks.create_task(_serve(application, reader, writer))), path
            )
            with closing(server):
                yield
        for connection in connections:
            connection.cancel()


async def _serve(application: AbciApplication, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
        while True:
            ((kind, (request,)),) = _fields(await reader.readexactly(await _length(reader))).items()
            response = _field(kind + 1, await _answer(application, kind, _fields(request)))
            writer.write(_varint(len(response)) + response)
            await writer.drain()


async def _answer(application: AbciApplication, kind: int, request: dict[int, list[Any]]) -> bytes:
    match kind:
        case _Request.INFO:
            height, digest = await application.resume()
            return _field(4, height) + _field(5, digest)
        case _Request.QUERY if (path := b"".join(request[2])).startswith(_PEER_FILTER):
            return _field(1, not application.admits(path.removeprefix(_PEER_FILTER).decode()))
        case _Request.CHECK_TX:
            return _field(1, not await application.holds(b"".join(request[1]), again=any(request[2])))
        case _Request.PREPARE_PROPOSAL:
            return b"".join(_field(1, transaction) for transaction in await application.propose(request[2]))
        case _Request.PROCESS_PROPOSAL:
            return _field(1, _ACCEPT if await application.accepts(request[1]) else _REJECT)
        case _Request.FINALIZE_BLOCK:
            for misbehaviour in map(_fields, request[3]):
                await application.signed_twice(_fields(misbehaviour[2][0])[1][0].hex(), misbehaviour[3][0])
            powers, digest = await application.finalise(request[5][0], request[1])
            updates = b"".join(_field(3, _field(1, _field(1, key)) + _field(2, power)) for key, power in powers)
            return _field(2, b"") * len(request[1]) + updates + _field(5, digest)
    return b""


def _fields(message: bytes) -> dict[int, list[Any]]:
    by_number = defaultdict(list)
    for field in UnknownFieldSet(Empty.FromString(message)):  # type: ignore[attr-defined]
        by_number[field.field_number].append(field.data)
    return by_number


def _field(number: int, value: int | bytes) -> bytes:
    if isinstance(value, int):
        return _varint(number << 3) + _varint(value)
    return _varint(number << 3 | 2) + _varint(len(value)) + value


def _varint(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + _varint(value >> 7)


async def _length(reader: asyncio.StreamReader) -> int:
    (low,) = await reader.readexactly(1)
    return low if low < 0x80 else low & 0x7F | await _length(reader) << 7
