"""Lends an emulated guest the host's processor for one function, :func:`veil.fhe.pads.batch.make`.

The guest makes its first pads itself. Emulated, that takes a minute and a half, and a node does it at each start. So later starts
get theirs here: function, key and proofs are the real ones, and the committee checks the pads as it does any node's.
"""

import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from multiprocessing.connection import Connection
from pathlib import Path

from tests.machine.disk import HOST
from tests.machine.guest import Guest
from veil.fhe.pads import batch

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
