"""A stand-in for a run's mathematics, made of hashes: as deterministic as the real one, and a million times as fast."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from veil.base.types import Epoch
from veil.model.wire.codec import sha256
from veil.secrecy.ceremony.joint.mathematics import KeysOnTrial
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.joint.run import MessageInvalid
from veil.secrecy.fhe.material import EpochMaterial

INVALID = b"no point".ljust(32)
CIRCUIT = CircuitSpec("default", "top", 4, 2)

Twist = Callable[[int, int | str, bytes], bytes]
"""Given the run, the turn (or "part", "partial", "result") and the right bytes, returns what a dealer uses instead."""


@dataclass
class ToyMathematics:
    """In turn 0 all dealers write to each other, and in turn 1 to the last. A part is the digest of the dealer's partial."""

    me: int
    dealers: int
    twist: Twist = lambda run, what, right: right
    turn_s: float = 0.0
    """How long a player computes after each turn."""
    runs: list[bytes] = field(default_factory=list)
    turns = 2
    part_bytes = 32

    def message_bytes(self, turn: int, sender: int, receiver: int) -> int:
        return 32 if sender != receiver and (turn == 0 or receiver == self.dealers - 1) else 0

    def check_message(self, turn: int, sender: int, receiver: int, message: bytes) -> None:
        if message == INVALID or len(message) != self.message_bytes(turn, sender, receiver):
            raise MessageInvalid(sender, "an invalid point")

    async def player(self, context: bytes, dealer: int, seed: bytes) -> ToyPlayer:
        if context not in self.runs:
            self.runs.append(context)
        return ToyPlayer(self, self.runs.index(context), dealer, sha256(context + seed))

    async def keys(self, context: bytes, parts: list[bytes]) -> KeysOnTrial:
        whole = b"".join(parts)
        material = EpochMaterial(
            epoch=Epoch(1),
            parameters="plain",
            members=3,
            threshold=2,
            public_key=whole,
            evaluation_keys=whole[::-1],
            circuits=(CIRCUIT,),
            encoding=b"{}",
            known_input=b"question",
            classes=(sha256(whole),),
            flooding_bits=1,
            max_decryptions=1,
        )
        result = self.twist(self.runs.index(context), "result", whole)
        return KeysOnTrial(material=material, boxes=[[b"box"] * self.dealers] * 3, result=result)

    def is_right(self, keys: KeysOnTrial, partials: Sequence[bytes]) -> bool:
        return b"".join(map(sha256, partials)) == keys.result


@dataclass
class ToyPlayer:
    mathematics: ToyMathematics
    run: int
    dealer: int
    state: bytes

    def send(self, turn: int) -> Mapping[int, bytes]:
        receivers = (one for one in range(self.mathematics.dealers) if self.mathematics.message_bytes(turn, self.dealer, one))
        return {receiver: self._twisted(turn, sha256(self.state + bytes([receiver]))) for receiver in receivers}

    async def receive(self, turn: int, messages: Mapping[int, bytes]) -> None:
        for sender, message in messages.items():
            self.mathematics.check_message(turn, sender, self.dealer, message)
        self.state = sha256(self.state + b"".join(messages[sender] for sender in sorted(messages)))
        if self.mathematics.turn_s:
            await asyncio.sleep(self.mathematics.turn_s)

    async def part(self) -> bytes:
        return self._twisted("part", sha256(self.state))

    async def partial(self, keys: KeysOnTrial) -> bytes:
        return self._twisted("partial", self.state)

    def _twisted(self, what: int | str, right: bytes) -> bytes:
        """A cheat also cheats when it replays itself, so that it never gives itself away."""
        return self.mathematics.twist(self.run, what, right) if self.dealer == self.mathematics.me else right


def wrong_in(run: int | None, what: int | str, wrong: bytes = bytes(32)) -> Twist:
    """Returns the twist that sends ``wrong`` in one run, or in all."""
    return lambda this, that, right: wrong if that == what and run in (this, None) else right
