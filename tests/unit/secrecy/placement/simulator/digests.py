"""Digests what happens in a test's histories, so that two commits can be compared (tests/README.md)."""

import hashlib
import os

from nacl import bindings

from tests.unit.secrecy.placement.simulator.world import World
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.effects import ReplicaGone, Show


def seal_by_seed(message, public_key):
    """Makes libsodium's sealed box, but draws its ephemeral key from ``os.urandom``, which unit tests seed."""
    own_public, own_secret = bindings.crypto_box_seed_keypair(os.urandom(32))
    nonce = hashlib.blake2b(own_public + public_key, digest_size=24).digest()
    return own_public + bindings.crypto_box(message, nonce, public_key, own_secret)


class HistoryDigest:
    """Covers each effect of each node with its virtual time, in their order, and each answer to a renewal."""

    def __init__(self, monkeypatch):
        self._hash = hashlib.sha256()
        self._histories = 0
        self._events = 0
        monkeypatch.setattr(bindings, "crypto_box_seal", seal_by_seed)
        self._watch(monkeypatch, World, "__init__", self._note_world)
        self._watch(monkeypatch, World, "perform", lambda world, node, effects: self._note(world.now, node.peer, effects))
        self._watch(
            monkeypatch, World, "answer", lambda world, node, life, effect, ack, sent: self._note(world.now, node.peer, [ack])
        )
        self._watch(monkeypatch, Core, "_report_locally", self._note_local)

    def __str__(self):
        return f"{self._hash.hexdigest()[:32]} {self._histories} histories {self._events} events"

    def _watch(self, monkeypatch, owner, name, note):
        method = getattr(owner, name)

        def watched(*arguments, **keywords):
            note(*arguments, **keywords)
            return method(*arguments, **keywords)

        monkeypatch.setattr(owner, name, watched)

    def _note_world(self, *arguments, **keywords):
        self._histories += 1

    def _note_local(self, core, effects):
        """Notes what the core keeps from the world: the conditions that it shows, and the replicas that are gone."""
        self._note(core.local.now(), core.local.peer, [effect for effect in effects if isinstance(effect, Show | ReplicaGone)])

    def _note(self, time_s, peer, events):
        for event in events:
            self._events += 1
            self._hash.update(repr((time_s, peer, event)).encode())
