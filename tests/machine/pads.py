"""Lends an emulated guest the host's processor for one function, :func:`veil.secrecy.fhe.pads.batch.make`.

Emulated, it takes minutes, and a node calls it at each start. Function, key and proofs are the real ones, and the committee
checks the pads as it does any node's. In `make test-package` the same service makes its own.
"""

import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from multiprocessing.connection import Connection
from pathlib import Path

from tests.machine.disk import HOST
from tests.machine.guest import Guest
from veil.secrecy.fhe.pads import batch

PORT = 7000


class PadRequest(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        with Connection(self.request.dup().detach()) as connection, suppress(EOFError, ConnectionError):  # a node was killed
            connection.send(batch.make(*connection.recv()))


@contextmanager
def made_on_the_host(guest: Guest) -> Iterator[None]:
    guest.write("/opt/lent/sitecustomize.py", (Path(__file__).parent / "lent" / "sitecustomize.py").read_text())
    guest.write("/etc/default/veil-node", f"PYTHONPATH=/opt/lent\nPAD_MAKER={HOST}:{PORT}\n")
    with socketserver.TCPServer((HOST, PORT), PadRequest) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
