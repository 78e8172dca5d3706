"""Runs histories until a node that was broken on purpose is found out, and alters nodes for them."""

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, renamed
from tests.unit.secrecy.placement.simulator.nodes import Broken
from tests.unit.secrecy.placement.simulator.world import World
from veil.model.wire.codec import Message, encode
from veil.model.wire.placement.marks import MarkBoxes, MarkCountersign, MarkKeyRequest
from veil.model.wire.placement.rounds import Countersign, KeyRequest
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.coordinator.steps import opening
from veil.secrecy.placement.effects import ROUND, Send
from veil.secrecy.placement.messages import open_any

TWIN_HISTORIES = 40
"""Within how many histories a broken twin must be found out."""


def caught(make_world, match, first=0, **run):
    """Whether one of some histories breaks the invariant, tried from ``first`` on: the one that did when this was written."""
    for seed in range(first, first + TWIN_HISTORIES):
        world = make_world(seed)
        try:
            world.run(**run)
        except Broken as broken:
            world.broken = str(broken)
        if world.broken:
            assert match in world.broken, world.broken
            return seed
    return None


def cheat(monkeypatch, change):
    """The openings of the world's evil node are changed before it signs them."""

    def make(local, parts, opened, **rest):
        evil = local.peer == World.evil_peer
        return Round(local, parts, renamed(change(local, opened), local.peer) if evil else opened, **rest)

    monkeypatch.setattr(opening, "Round", make)


def all_ranks_act(node):
    """Three coordinators at once, each sure that it is the only one: not broken, only the worst case."""
    node.core.coordinator.shards._should_act = lambda above, now: True


def announces_nothing(node):
    """Keeps from the committee what it holds, as nodes before 0.8.0 do: then the coordinators alone keep two holders apart."""
    node.core.holdings._is_kept = lambda binding: False


QUICK = (0.01, 0.05)
"""Evaluations: so that rounds of several coordinators for one replica end at the same moment."""


SEALED_STEPS = {KeyRequest: False, Countersign: False, MarkBoxes: True, MarkKeyRequest: True, MarkCountersign: True}
"""For the messages that only one kind of epoch has, whether that kind seals its marks."""


def asks_for(step):
    """The first time that a coordinator asks for it."""

    def falls(node, effect):
        if isinstance(step, type) and issubclass(step, Message):
            signed = effect.message if isinstance(effect, Send) and effect.protocol == ROUND else None
            return signed is not None and isinstance(open_any(signed.signer, encode(signed), CLUSTER)[0], step)
        return isinstance(effect, step)

    return falls
