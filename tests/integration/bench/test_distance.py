"""A relay of bench.scale adds its round trip, and passes bytes and ends on."""

import socket
import time
from pathlib import Path

from bench.scale.distance import relays
from veil.cluster.mesh.addresses import parse_place

ROUND_TRIP_S = 0.05


def test_an_answer_takes_the_round_trip(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as node, relays(ROUND_TRIP_S) as made:
        (tmp_path / "ports").write_text(f"/ip4/127.0.0.1/tcp/{node.getsockname()[1]}\n")
        relay = parse_place(made.add(tmp_path / "ports"))
        with socket.create_connection((relay.host, relay.port)) as near:
            with node.accept()[0] as far:
                began_s = time.monotonic()
                near.sendall(b"?")
                far.sendall(far.recv(1) + b"!")
            assert near.recv(2) == b"?!"
            assert time.monotonic() - began_s >= ROUND_TRIP_S
            assert near.recv(1) == b""
