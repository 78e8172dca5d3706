"""Makes candidates, committee members and coordinators lie about sealed marks. Each function alters the node that it is given."""

from contextlib import suppress

from msgspec.structs import replace

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER
from tests.unit.secrecy.placement.simulator.invariants import opened_of, request_of
from tests.unit.secrecy.placement.simulator.nodes import NODE
from veil.errors import Untrusted
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes, MarkKeyRequest, SealedRelease
from veil.model.wire.placement.rounds import Offer, Partial
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.placement.effects import ROUND, Send
from veil.secrecy.placement.messages import open_any
from veil.secrecy.placement.rules.draws import read_result
from veil.secrecy.placement.rules.policies import NEVER

VICTIM = 3
"""The candidate whose boxes a member spoils."""


def at(numbers, *alterations):
    """Returns what alters the nodes of these numbers, and no others."""

    def customise(node):
        for alter in alterations if node.number in numbers else ():
            alter(node)

    return customise


def together(*customisations):
    def customise(node):
        for one in customisations:
            one(node)

    return customise


def on_receipt(node, kind, hear):
    """Calls ``hear(sender, message)`` for each message of ``kind``. Effects that it returns replace the node's own answer."""
    receive, tag = node.core.receive, kind.__struct_config__.tag.encode()

    def received(sender, payload):
        message = read(sender, payload) if tag in payload else None
        effects = hear(sender, message) if isinstance(message, kind) else None
        return receive(sender, payload) if effects is None else effects

    node.core.receive = received


def on_sending(node, kind, instead):
    """Sends what ``instead(peer, message)`` returns, pairs of a peer and a message, in place of each message of ``kind``."""
    shown, local = node.core._report_locally, node.core.local

    def changed(effect):
        is_round = isinstance(effect, Send) and effect.protocol == ROUND
        message = read(node.peer, encode(effect.message)) if is_round else None
        return [local.send(*one) for one in instead(effect.peer, message)] if isinstance(message, kind) else [effect]

    node.core._report_locally = lambda effects: [one for effect in shown(effects) for one in changed(effect)]


def read(sender, payload):
    """The message, or None for what the network has forged."""
    with suppress(Untrusted):
        return open_any(sender, payload, CLUSTER)[0]
    return None


# candidates


def claims_the_best(node):
    """Says in every round that it is empty and at the best level."""
    encryptor = node.core.local.epoch.encryptor
    make = encryptor.telemetry
    encryptor.telemetry = lambda free, score, **how: make(NODE, 0.0, **how)


def claims_the_worst(node):
    """Says in every round that nothing fits, and would still show a mark."""
    encryptor = node.core.local.epoch.encryptor
    make = encryptor.telemetry
    encryptor.telemetry = lambda free, score, **how: make(free, NEVER, **how)


def hides_its_mark(node):
    on_sending(node, MarkAnswer, lambda peer, answer: [(peer, replace(answer, parts=()))])


def keeps_silent(node):
    on_sending(node, MarkAnswer, lambda peer, answer: [])


def claims_bad_parts(node):
    on_sending(node, MarkAnswer, lambda peer, answer: [(peer, replace(answer, parts=(), disputed=True))])


def always_refuses(node):
    node.capacity.reserve = lambda *_: False
    node.core.candidate._recent.refuses = lambda opened, free: False


def always_shows(node):
    """Shows its parts, whether they open to a mark or not."""

    def show(sender, boxes):
        parts = tuple(decode(node.identity.open(box), Signed) for box in boxes.boxes)
        return [node.core.local.send(sender, MarkAnswer(round=opened_of(boxes.open).round, members=boxes.members, parts=parts))]

    on_receipt(node, MarkBoxes, show)


def has_no_room(node):
    node.capacity.full = True


# committee members


def lies_to_one(node):
    """Flips the victim's mark, in a part that is signed and sealed like any other."""
    decryptor, victim = node.core.local.epoch.decryptor, node.world.peers[VICTIM]
    honest = decryptor.partials

    def partials(result, quorum, groups):
        entry = request_of(node, result)
        order = read_result(entry.open, entry.result)[0].order
        decryptor.lie_at = order.index(victim) if victim in order else None
        return honest(result, quorum, groups)

    decryptor.partials = partials


def sends_junk_to_one(node):
    def spoil(peer, release):
        entry = node.core.member._requests[open_signed(release.partial, CLUSTER, Partial).round]
        owners = zip(entry.commits, release.boxes, strict=True)
        boxes = tuple(bytes(len(box)) if owner == node.world.peers[VICTIM] else box for owner, box in owners)
        return [(peer, replace(release, boxes=boxes))]

    on_sending(node, SealedRelease, spoil)


# coordinators


def swaps_boxes(node):
    """Hands each candidate the boxes of the one before it, and the first one those of an earlier round."""
    handed = [(b"",)]

    def swap(peer, boxes):
        handed.append(boxes.boxes)
        return [(peer, replace(boxes, boxes=handed[-2]))]

    on_sending(node, MarkBoxes, swap)


def unmarked(node, signed_open):
    """The round's candidates without a mark: this coordinator knows all that the world knows."""
    opened = opened_of(signed_open)
    return [peer for peer in opened.candidates if peer not in node.world.watch.secrecy.decisions[opened.round].marked]


def offers_to_the_unmarked(node):
    on_sending(node, Offer, lambda peer, offer: [(one, offer) for one in (peer, *unmarked(node, offer.open))])


def shows_another_node_s_mark(node):
    def also(peer, request):
        return [(peer, replace(request, winner=one)) for one in (request.winner, *unmarked(node, request.open))]

    on_sending(node, MarkKeyRequest, also)


def shows_another_round_s_mark(node):
    shown = shown_to(node)

    def also(peer, request):
        earlier = {one: parts for marks in shown.values() for one, parts in marks.items()}
        forged = [replace(request, winner=one, parts=earlier[one]) for one in unmarked(node, request.open) if one in earlier]
        return [(peer, one) for one in (request, *forged)]

    on_sending(node, MarkKeyRequest, also)


def asks_keys_for_all(node):
    """Passes on the mark of every node that showed one."""
    shown = shown_to(node)

    def also(peer, request):
        marks = shown[opened_of(request.open).round]
        return [(peer, request), *((peer, replace(request, winner=one, parts=parts)) for one, parts in marks.items())]

    on_sending(node, MarkKeyRequest, also)


def shown_to(node):
    """By round and candidate, the parts that are shown to ``node`` from now on."""
    shown = {}

    def note(sender, answer):
        if answer.parts:
            shown.setdefault(answer.round, {})[sender] = answer.parts

    on_receipt(node, MarkAnswer, note)
    return shown
