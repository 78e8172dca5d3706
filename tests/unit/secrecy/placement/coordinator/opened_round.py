"""A coordinator runs one round with the members that answer it."""

import msgspec

from tests.unit.secrecy.placement.simulator.table import Asked, body_of
from veil.model.wire.placement.rounds import Accept, Offer
from veil.secrecy.placement.coordinator.offers import Handout
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.effects import Keep, Send
from veil.secrecy.placement.rules.policies import FILL


class Opened:
    """A round as its coordinator runs it, and the members that answer."""

    def __init__(self, table, members=(1, 2, 3), *, replicas=(0,), manner=FILL):
        self.table = table
        self.local = table.local(table.coordinator)
        self.opened = table.opened(replicas=replicas)
        self.round = Round(self.local, self.local.epoch, self.opened, base=0, members=members, handout=Handout(manner))
        self.sent = [body_of(effect) for effect in self.round.start()]
        self.kept = []

    def take(self, effects):
        self.kept += [effect.transcript for effect in effects if isinstance(effect, Keep)]
        self.sent = [(effect.peer, body_of(effect)) for effect in effects if isinstance(effect, Send)]
        return self.sent

    def answer(self, peer, message):
        """What ``peer`` says to an offer."""
        heard = self.round.on_accept if isinstance(message, Accept) else self.round.on_decline
        return heard(peer, message, self.table.signed(self.table.peers.index(peer), message))

    def commit_all(self):
        request = self.table.request(opened=self.opened)
        inputs = body_of(Send(b"", request.inputs))
        for signed in inputs.commits:
            self.take(self.round.on_commit(signed.signer, body_of(Send(b"", signed)), signed))
        return [(peer, body) for peer, body in self.sent if type(body).__name__ == "ReleaseRequest"]

    def release(self, requests, *, lie_of=(), spoil=(), other_class=()):
        """What honest members answer, and some that are not: by member, the place of a lie; those that send rubbish."""
        for peer, request in requests:
            number = self.table.peers.index(peer)
            asked = Asked(self.table, number)
            asked.local.epoch.decryptor.lie_at = dict(lie_of).get(number + 1)
            asked.local.epoch.evaluator.other_class = number + 1 in other_class
            asked.give_telemetry()
            release = asked.ask(request)
            partial = asked.partial(release)
            if number + 1 in spoil:
                partial = msgspec.structs.replace(partial, partial=b"rubbish")
            self.take(self.round.on_release(peer, release.partial, partial, release.result))
        return self.sent


def accept_of(table, *replicas, offered=None):
    return Accept(
        round=table.round, offered=offered or replicas, replicas=replicas, salts=(b"s" * 32,) * len(replicas), expires_s=1
    )


def offers(sent):
    return [(peer, body.replicas) for peer, body in sent if isinstance(body, Offer)]
