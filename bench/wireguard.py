"""A tunnel of WireGuard between two wires, by wireguard-go: the same job beside which Veil's own is measured.

It needs no module of the kernel. Each interface is told its settings at a socket of its own.
"""

import os
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil
from nacl.public import PrivateKey

from bench.mesh.wires import Wire
from veil.errors import ConfigInvalid

PROGRAM = "wireguard-go"
SOCKETS = Path("/var/run/wireguard")
PORT = 51820
MTU = 1420
ADDRESSES = ("10.79.0.1", "10.79.0.2")
START_S = 10.0


@contextmanager
def tunnel(*ends: Wire) -> Iterator[tuple[list[Wire], list[psutil.Process]]]:
    """The two ends with their addresses inside, and the processes that carry. Raises ConfigInvalid without the program."""
    program = shutil.which(PROGRAM)
    if program is None:
        raise ConfigInvalid(f"there is no {PROGRAM}", hint=f"`make bench-services` fetches it; or apt-get install {PROGRAM}")
    keys = [PrivateKey.generate() for _ in ends]
    names = [f"wg{os.getpid()}n{number}" for number, _ in enumerate(ends)]
    started = []
    try:
        for name, end in zip(names, ends, strict=True):
            with end.inside():
                command = [program, "--foreground", name]
                started.append(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        for number, (name, end) in enumerate(zip(names, ends, strict=True)):
            other = 1 - number
            _ask(name, private_key=bytes(keys[number]).hex(), listen_port=PORT)
            _ask(
                name,
                public_key=bytes(keys[other].public_key).hex(),
                endpoint=f"{ends[other].address}:{PORT}",
                allowed_ip=f"{ADDRESSES[other]}/32",
            )
            run("ip", "-n", end.namespace, "address", "add", f"{ADDRESSES[number]}/24", "dev", name)
            run("ip", "-n", end.namespace, "link", "set", name, "mtu", str(MTU), "up")
        inside = [Wire(end.namespace, address) for end, address in zip(ends, ADDRESSES, strict=True)]
        yield inside, [psutil.Process(one.pid) for one in started]
    finally:
        for one in started:
            one.kill()
            one.wait()
        for name in names:
            (SOCKETS / f"{name}.sock").unlink(missing_ok=True)


def run(*command: str) -> None:
    subprocess.run(command, check=True, capture_output=True)


def _ask(name: str, **settings: object) -> None:
    """Raises OSError when it is not there within START_S, or refuses."""
    until_s = time.monotonic() + START_S
    while True:
        try:
            with socket.socket(socket.AF_UNIX) as connection:
                connection.connect(str(SOCKETS / f"{name}.sock"))
                connection.sendall(b"set=1\n" + b"".join(f"{key}={value}\n".encode() for key, value in settings.items()) + b"\n")
                said = connection.recv(99)
        except FileNotFoundError, ConnectionRefusedError:
            if time.monotonic() > until_s:
                raise
            time.sleep(0.05)
            continue
        if said != b"errno=0\n\n":
            raise OSError(f"{PROGRAM}: {said!r}")
        return
