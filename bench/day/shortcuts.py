"""Makes the simulation fast enough without changing a result: what many nodes compute from the same input is computed once."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import lru_cache
from types import SimpleNamespace

import pytest

from tests.unit.secrecy.placement.simulator import doubles
from veil.base import identity
from veil.base.types import PeerId
from veil.model.wire import signed
from veil.model.wire.codec import decode
from veil.secrecy.placement import messages
from veil.secrecy.placement.rules.draws import CandidateDraws

MESSAGES_REMEMBERED = 4096
BOX_BYTES = 48
"""How much longer a sealed box is than its content."""


@contextmanager
def shortcuts() -> Iterator[None]:
    """Signs by a hash, seals nothing, reads each message once, and cuts each order of nodes into slices once."""
    cut, cuts = CandidateDraws.slices, dict[bytes, tuple[object, list[tuple[PeerId, ...]]]]()

    def slices(draws: CandidateDraws) -> list[tuple[PeerId, ...]]:
        """No replica has data, and no node changes its organisation."""
        of, given = draws.workload.object_id, (draws.term, draws.places, draws.able)
        if of not in cuts or cuts[of][0] != given:
            cuts[of] = given, cut(draws)
        return cuts[of][1]

    with pytest.MonkeyPatch.context() as patch:
        doubles.use_cheap_signatures(patch)
        patch.setattr(identity, "_box_of", lambda peer: SimpleNamespace(encrypt=lambda plain: bytes(BOX_BYTES) + plain))
        patch.setattr(identity.Identity, "open", lambda self, sealed: sealed[BOX_BYTES:])
        patch.setattr(CandidateDraws, "slices", slices)
        for module in (messages, signed):
            patch.setattr(module, "decode", lru_cache(MESSAGES_REMEMBERED)(decode))
        for name in ("read_signed", "open_signed"):
            patch.setattr(messages, name, lru_cache(MESSAGES_REMEMBERED)(getattr(messages, name)))
        yield
