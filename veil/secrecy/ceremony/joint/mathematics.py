"""Says what the protocol needs of a run's mathematics, and does it with :mod:`veil.secrecy.fhe.joint`.

The protocol knows a run only as a function of the dealers' seeds. Long computations go to threads.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from veil.secrecy.fhe.circuits import keyset
from veil.secrecy.fhe.encoding import Encoding
from veil.secrecy.fhe.joint import epoch
from veil.secrecy.fhe.joint.layout import KeyLayout
from veil.secrecy.fhe.joint.parts import add_up
from veil.secrecy.fhe.joint.run import DealerRun, RunTerms, check_message
from veil.secrecy.fhe.keys.ceremony_plan import CeremonyPlan
from veil.secrecy.fhe.keys.known_answer import known_answer
from veil.secrecy.fhe.material import EpochMaterial


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class KeysOnTrial:
    """Holds the keys of a run, and the known question's result as this machine evaluates it with them."""

    material: EpochMaterial
    boxes: Sequence[Sequence[bytes]]
    result: bytes


class RunPlayer(Protocol):
    """Plays one dealer in one run: for each turn :meth:`send` and :meth:`receive`, and then the rest."""

    def send(self, turn: int) -> Mapping[int, bytes]:
        """Returns the messages by receiver."""
        ...

    async def receive(self, turn: int, messages: Mapping[int, bytes]) -> None:
        """Takes the messages by sender. Raises MessageInvalid."""
        ...

    async def part(self) -> bytes: ...

    async def partial(self, keys: KeysOnTrial) -> bytes:
        """Returns this dealer's partial decryption of the result: always the same."""
        ...


class RunMathematics(Protocol):
    """Makes keys from seeds. ``context`` names the run."""

    @property
    def turns(self) -> int: ...

    @property
    def part_bytes(self) -> int: ...

    def message_bytes(self, turn: int, sender: int, receiver: int) -> int:
        """Returns the exact size of a message, or 0 where there is none."""
        ...

    def check_message(self, turn: int, sender: int, receiver: int, message: bytes) -> None:
        """Raises MessageInvalid exactly if the receiver would, whatever its seed."""
        ...

    async def player(self, context: bytes, dealer: int, seed: bytes) -> RunPlayer: ...

    async def keys(self, context: bytes, parts: list[bytes]) -> KeysOnTrial:
        """Adds up all dealers' parts, which may be any bytes of the right size. Empties the list, to free their memory."""
        ...

    def is_right(self, keys: KeysOnTrial, partials: Sequence[bytes]) -> bool:
        """True if the partials, which may be any bytes, open the result to the known answer."""
        ...


@dataclass(frozen=True, kw_only=True)
class JointMathematics:
    """Implements :class:`RunMathematics` for a plan."""

    plan: CeremonyPlan
    encoding: Encoding
    terms: RunTerms
    """Every run has these terms, with its own context."""

    @classmethod
    def of(cls, plan: CeremonyPlan, encoding: Encoding, keys: tuple[bytes, ...], dealers: int) -> JointMathematics:
        """``keys`` are the members' sealing keys."""
        layout = KeyLayout.of(keyset.specification(plan.parameters, keyset.security_of(plan.circuits)))
        terms = RunTerms(
            layout=layout, epoch=plan.epoch, dealers=dealers, sealing_keys=keys, threshold=plan.threshold, context=b""
        )
        return cls(plan=plan, encoding=encoding, terms=terms)

    @property
    def turns(self) -> int:
        return self.terms.steps

    @property
    def part_bytes(self) -> int:
        return self.terms.part_bytes

    def message_bytes(self, turn: int, sender: int, receiver: int) -> int:
        return self.terms.message_bytes(turn, sender, receiver)

    def check_message(self, turn: int, sender: int, receiver: int, message: bytes) -> None:
        check_message(self.terms, turn, sender, receiver, message)

    async def player(self, context: bytes, dealer: int, seed: bytes) -> RunPlayer:
        return _ThreadedPlayer(await asyncio.to_thread(DealerRun, replace(self.terms, context=context), dealer, seed))

    async def keys(self, context: bytes, parts: list[bytes]) -> KeysOnTrial:
        def add_parts() -> tuple[EpochMaterial, Sequence[Sequence[bytes]]]:
            keys = add_up(replace(self.terms, context=context), (parts.pop(0) for _ in range(len(parts))))
            return epoch.material_of_keys(self.plan, self.encoding, keys, self.terms.dealers), keys.boxes

        material, boxes = await asyncio.to_thread(add_parts)
        known, result = await known_answer(material)
        return KeysOnTrial(material=replace(material, classes=(known,)), boxes=boxes, result=result)

    def is_right(self, keys: KeysOnTrial, partials: Sequence[bytes]) -> bool:
        return epoch.is_right(keys.material, keys.result, partials)


@dataclass(frozen=True, slots=True, repr=False)
class _ThreadedPlayer:
    run: DealerRun

    def send(self, turn: int) -> Mapping[int, bytes]:
        return self.run.send(turn)

    async def receive(self, turn: int, messages: Mapping[int, bytes]) -> None:
        await asyncio.to_thread(self.run.receive, turn, messages)

    async def part(self) -> bytes:
        return await asyncio.to_thread(self.run.part)

    async def partial(self, keys: KeysOnTrial) -> bytes:
        share = self.run.share(keys.material.public_key)
        return await asyncio.to_thread(epoch.known_partial, share, keys.result, self.run.terms.dealers)
