"""Keeps the demands that rounds are about, as contents: what committee members evaluate, and what winners check."""

from collections import OrderedDict

from veil.placement.settings import ROUNDS_HELD_MAX
from veil.types import Digest


class AskedDemands:
    """Keeps the demands that were needed last."""

    def __init__(self) -> None:
        self._contents: OrderedDict[Digest, bytes] = OrderedDict()

    def get(self, demand: Digest) -> bytes | None:
        return self._contents.get(demand)

    def keep(self, demand: Digest, content: bytes) -> None:
        self._contents[demand] = content
        while len(self._contents) > ROUNDS_HELD_MAX:
            self._contents.popitem(last=False)
