"""Stands between one node and its chain, so that a test can kill the node at a transaction of its choice."""

import threading
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.e2e.cluster.dev_cluster import PATIENCE_S


@dataclass(frozen=True, slots=True)
class Stop:
    """The first transaction that contains ``word`` gets no answer until the stop ends, and neither does any later one."""

    word: bytes
    is_mined: bool
    """True if that first transaction reaches the chain."""
    reached: threading.Event = field(default_factory=threading.Event)
    ended: threading.Event = field(default_factory=threading.Event)


class ChainGate(ThreadingHTTPServer):
    """Passes JSON-RPC on to ``rpc``."""

    def __init__(self, rpc: str) -> None:
        super().__init__(("127.0.0.1", 0), _Request)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self._rpc = rpc
        self._stop: Stop | None = None

    @contextmanager
    def stopping_at(self, word: bytes, *, is_mined: bool) -> Iterator[Stop]:
        """Holds a :class:`Stop` while the block runs."""
        self._stop = stop = Stop(word, is_mined)
        try:
            yield stop
        finally:
            self._stop = None
            stop.ended.set()

    def answer(self, question: bytes) -> bytes | None:
        """Returns the chain's answer; None for a transaction that was stopped."""
        stop = self._stop if b"eth_sendRawTransaction" in question else None
        if stop is None or not (stop.reached.is_set() or stop.word.hex().encode() in question):
            return self._ask(question)
        if stop.is_mined and not stop.reached.is_set():
            self._ask(question)
        stop.reached.set()
        stop.ended.wait()
        return None

    def _ask(self, question: bytes) -> bytes:
        request = urllib.request.Request(self._rpc, question, headers={"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            return bytes(answer.read())


class _Request(BaseHTTPRequestHandler):
    server: ChainGate

    def do_POST(self) -> None:
        with suppress(ConnectionError):  # the node was killed
            if (answer := self.server.answer(self.rfile.read(int(self.headers["Content-Length"])))) is not None:
                self.send_response(200)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(answer)))
                self.end_headers()
                self.wfile.write(answer)

    def log_message(self, format: str, *args: object) -> None:
        """Logs nothing: a node asks several times a second."""


@contextmanager
def chain_gate(rpc: str) -> Iterator[ChainGate]:
    """Serves a gate while the block runs."""
    with ChainGate(rpc) as gate:
        threading.Thread(target=gate.serve_forever, daemon=True).start()
        try:
            yield gate
        finally:
            gate.shutdown()
