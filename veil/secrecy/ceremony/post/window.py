"""Limits how many pieces of another dealer's message are fetched at once, so that other traffic does not queue.

Gossip and rounds share the connection with the pieces, and wait behind those that are on their way. So the window grows while
pieces come as fast as the fastest did, and halves when they begin to queue: the idea of LEDBAT (RFC 6817).
"""

import math

PIECES_MAX = 4
"""A quarter of the streams that the mesh has for requests to one peer. It fills a line of 60 Mbit/s at 100 ms."""

QUEUED_MAX_S = 0.1
"""How much longer than the fastest piece another may take. A probe of the preset ``lan`` waits five times as long."""


class PieceWindow:
    """Holds how many pieces may be on their way: ``size``, from 1 to PIECES_MAX."""

    def __init__(self) -> None:
        self.size = 1
        self._fastest_s = math.inf

    def record_arrival(self, took_s: float) -> None:
        """Adjusts the size by ``took_s``, the time from a request to its piece."""
        self._fastest_s = min(self._fastest_s, took_s)
        queued = took_s - self._fastest_s > QUEUED_MAX_S
        self.size = max(1, self.size // 2) if queued else min(PIECES_MAX, self.size + 1)
