"""Waits on this machine's loopback for the browser that comes back from the provider.

Source: RFC 8252, section 7.3.
"""

import hmac
import queue
import threading
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from urllib.parse import parse_qsl

from veil.errors import ConfigInvalid, DeadlineExceeded, Forbidden

HOST = "127.0.0.1"
PATH = "/callback"
WAIT_S = 600.0


class BrowserCallback(ThreadingTCPServer):
    """Listens at ``port`` (0: a free one) within a ``with``. Browsers open spare connections, so each gets a thread."""

    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, port: int) -> None:
        try:
            super().__init__((HOST, port), _Page)
        except OSError as error:
            raise ConfigInvalid(f"cannot listen on {HOST}:{port}: {error.strerror}", hint="choose another --port") from error
        self.address = f"http://{HOST}:{self.server_address[1]}{PATH}"
        self.state = ""
        self.answers = queue.SimpleQueue[dict[str, str]]()

    def code(self, state: str) -> str:
        """Returns the code of the first visit that brings ``state``. Raises Forbidden, DeadlineExceeded."""
        self.state = state
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        try:
            answer = self.answers.get(timeout=WAIT_S)
        except queue.Empty:
            raise DeadlineExceeded(f"no browser came back in {WAIT_S:.0f} s", hint="try `veil login --device`") from None
        finally:
            self.shutdown()
        if "code" not in answer:
            why = answer.get("error_description") or answer.get("error", "")
            raise Forbidden(f"the provider refuses: {why!r}", hint="sign in again, or ask its administrator")
        return answer["code"]


class _Page(BaseHTTPRequestHandler):
    server: BrowserCallback

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        answer = dict(parse_qsl(query))
        if path != PATH or not hmac.compare_digest(answer.get("state", "").encode(), self.server.state.encode()):
            self.send_error(404, "veil login waits for another sign-in")
            return
        text = b"You can close this page, and go back to the terminal.\n"
        try:
            self.send_response(200)
            self.send_header("Content-Type", "text/plain")
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)
        finally:
            self.server.answers.put(answer)

    def log_message(self, format: str, *args: object) -> None:
        """Prints nothing: the address has the code."""
