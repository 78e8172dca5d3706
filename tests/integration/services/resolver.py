"""A company's own resolver, which knows a few names."""

import socket
import threading
from contextlib import suppress

import dns.message
import dns.rcode
import dns.rrset

from bench.mesh.wires import Wire

WIKI, SITE = "wiki.corp.example.", "www.example."


class Resolver:
    """At port 53 of all addresses of ``at``; ``asked`` has every question."""

    def __init__(self, at: Wire) -> None:
        self.asked: list[str] = []
        with at.inside():
            self._socket = socket.socket(type=socket.SOCK_DGRAM)
            self._socket.bind(("0.0.0.0", 53))
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        with suppress(OSError):
            while True:
                data, client = self._socket.recvfrom(4096)
                question = dns.message.from_wire(data)
                name = question.question[0].name.to_text()
                self.asked.append(name)
                answer = dns.message.make_response(question)
                found = {WIKI: ["10.55.0.50"], SITE: [f"8.8.8.{number}" for number in range(200)]}.get(name)
                if found:
                    answer.answer.append(dns.rrset.from_text(name, 60, "IN", "A", *found[: 200 if question.payload else 1]))
                else:
                    answer.set_rcode(dns.rcode.NXDOMAIN)
                self._socket.sendto(answer.to_wire(), client)

    def close(self) -> None:
        self._socket.close()
