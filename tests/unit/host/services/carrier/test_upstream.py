"""Questions to a resolver of the machine, here one on the loopback interface."""

import asyncio
import contextlib
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from typing import Any

import dns.flags
import dns.message
import dns.rrset
import pytest
from dns.message import Message

from veil.host.services.carrier.upstream import ask_resolver

LOOPBACK = "127.0.0.1"
QUESTION = dns.message.make_query("db.corp.example.", "A")

Reply = Callable[[Message], Message | None]


def with_address(address: str) -> Reply:
    def reply(question: Message) -> Message:
        answer = dns.message.make_response(question)
        answer.answer.append(dns.rrset.from_text(question.question[0].name, 60, "IN", "A", address))
        return answer

    return reply


def truncated(question: Message) -> Message:
    answer = dns.message.make_response(question)
    answer.flags |= dns.flags.TC
    return answer


def of_another_question(question: Message) -> Message:
    answer = dns.message.make_response(question)
    answer.id ^= 1
    return answer


def one_port() -> tuple[socket.socket, socket.socket]:
    """A port that is free for TCP may be taken for UDP."""
    while True:
        stream, datagrams = socket.create_server((LOOPBACK, 0)), socket.socket(type=socket.SOCK_DGRAM)
        with contextlib.suppress(OSError):
            datagrams.bind(stream.getsockname())
            return stream, datagrams
        stream.close()
        datagrams.close()


@contextlib.asynccontextmanager
async def resolver(by_udp: Reply, by_tcp: Reply = lambda question: None) -> AsyncIterator[int]:
    class Datagrams(asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, addr: Any) -> None:
            if (answer := by_udp(dns.message.from_wire(data))) is not None:
                transport.sendto(answer.to_wire(), addr)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        question = dns.message.from_wire(await reader.readexactly(int.from_bytes(await reader.readexactly(2))))
        if (answer := by_tcp(question)) is not None:
            writer.write(answer.to_wire(prepend_length=True))
        writer.close()

    stream, datagrams = one_port()
    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(Datagrams, sock=datagrams)
    with contextlib.closing(transport):
        async with await asyncio.start_server(serve, sock=stream):
            yield stream.getsockname()[1]


@pytest.mark.parametrize(("by_udp", "expected"), [(with_address("203.0.113.5"), "203.0.113.5"), (truncated, "203.0.113.6")])
async def test_tcp_is_asked_when_the_answer_did_not_fit(by_udp: Reply, expected: str) -> None:
    async with resolver(by_udp, with_address("203.0.113.6")) as port:
        answer = await ask_resolver(QUESTION, LOOPBACK, timeout_s=60, port=port)
    assert [str(record) for found in answer.answer for record in found] == [expected]


@pytest.mark.parametrize("replies", [(of_another_question,), (truncated, of_another_question)])
async def test_an_answer_to_another_question_is_refused(replies: tuple[Reply, ...]) -> None:
    async with resolver(*replies) as port:
        with pytest.raises(ValueError, match="another question"):
            await ask_resolver(QUESTION, LOOPBACK, timeout_s=60, port=port)


async def test_a_resolver_that_hangs_up_or_is_silent_is_an_error_of_the_network() -> None:
    async with resolver(truncated) as port:
        with pytest.raises(OSError, match="without an answer"):
            await ask_resolver(QUESTION, LOOPBACK, timeout_s=60, port=port)
    async with resolver(lambda question: None) as port:
        with pytest.raises(TimeoutError):
            await ask_resolver(QUESTION, LOOPBACK, timeout_s=0, port=port)


def test_the_process_that_carries_connections_loads_no_large_library_that_it_does_not_use() -> None:
    code = "import sys, veil.host.services.carrier.process; print(*{name.partition('.')[0] for name in sys.modules})"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert "dns" in loaded
    assert not {"aiohttp", "aioquic", "google", "grpc", "httpx", "numpy", "trio", "web3"} & set(loaded)
