"""Makes the line between a machine and its router slow, long and lossy. Needs root.

Many kernels have no netem, so a thread carries the frames between two tap devices. Unlike a relay for TCP, it delays and loses
handshakes and acknowledgements too.
"""

import fcntl
import os
import random
import select
import struct
import subprocess
import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from bench.mesh.wires import Wire

TUNSETIFF = 0x400454CA
TAP_WITHOUT_HEADER = 0x0002 | 0x1000

FRAME_MAX_BYTES = 1 << 16
QUEUE_S = 0.25
"""A frame that would wait longer for the line is lost, as in a modem's buffer."""

IDLE_S = 0.2


@dataclass(frozen=True, slots=True, kw_only=True)
class LineQuality:
    """The rate and the loss hold for each direction."""

    bits_per_s: float
    round_trip_s: float
    loss: float


@dataclass(slots=True)
class _Direction:
    source: int
    target: int
    free_s: float = 0.0
    """When the line has sent all that waits."""
    frames: deque[tuple[float, bytes]] = field(default_factory=deque)
    """The frames on their way, each with the time of its arrival."""


class SlowLine:
    """Carries frames between the tap devices ``near`` and ``far``. While it ``is_down``, it loses all."""

    def __init__(self, near: int, far: int, quality: LineQuality, rng: random.Random) -> None:
        self.is_down = False
        self._directions = (_Direction(near, far), _Direction(far, near))
        self._quality = quality
        self._rng = rng

    def run(self, stop: threading.Event) -> None:
        while not stop.is_set():
            arrivals_s = [direction.frames[0][0] for direction in self._directions if direction.frames]
            pause_s = max(0.0, min(arrivals_s) - time.monotonic()) if arrivals_s else IDLE_S
            readable, _, _ = select.select([direction.source for direction in self._directions], [], [], pause_s)
            for direction in self._directions:
                if direction.source in readable:
                    self._take(direction, os.read(direction.source, FRAME_MAX_BYTES))
                while direction.frames and direction.frames[0][0] <= time.monotonic():
                    with suppress(OSError):  # the device is not up yet
                        os.write(direction.target, direction.frames.popleft()[1])

    def _take(self, direction: _Direction, frame: bytes) -> None:
        now_s, quality = time.monotonic(), self._quality
        if self.is_down or direction.free_s > now_s + QUEUE_S or self._rng.random() < quality.loss:
            return
        direction.free_s = max(now_s, direction.free_s) + 8 * len(frame) / quality.bits_per_s
        direction.frames.append((direction.free_s + quality.round_trip_s / 2, frame))


@contextmanager
def slow_line(router: Wire, quality: LineQuality, seed: int) -> Iterator[SlowLine]:
    """Puts the line between the bridge of a router of :mod:`bench.mesh.nat_wires` and its machine."""
    script = """
        port=$(ip -oneline link show master hub | cut -d' ' -f2 | cut -d@ -f1)
        sysctl --ignore -qw net.bridge.bridge-nf-call-iptables=0  # or connections are tracked before they reach the NAT
        ip link add modem up type bridge
        ip link set $port master modem
        ip link set near master modem up
        ip link set far master hub up
    """
    with router.inside():
        near, far = _tap("near"), _tap("far")
        subprocess.run(["bash", "-ec", script], check=True)
    line, stop = SlowLine(near, far, quality, random.Random(seed)), threading.Event()
    thread = threading.Thread(target=line.run, args=(stop,), daemon=True)
    thread.start()
    try:
        yield line
    finally:
        stop.set()
        thread.join()
        os.close(near)
        os.close(far)


def _tap(name: str) -> int:
    descriptor = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", name.encode(), TAP_WITHOUT_HEADER))
    return descriptor
