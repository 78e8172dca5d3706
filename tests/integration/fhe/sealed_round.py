"""Plays one round with sealed marks among four real Cores: real signatures, boxes, ciphertexts and shares of the key.

Nodes 0 to 2 are the committee. The round is played up to the winners' answers: no chain takes the append. Every message is
recorded, so that a test can ask which rows of the result a node could help to open, whatever message brought them.
"""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from msgspec import structs

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, MemoryJournal, MemoryPads, Reports, Workload, node_row
from tests.unit.secrecy.placement.simulator.table import SMALL, Table, body_of
from veil.errors import Untrusted
from veil.model.wire import compatibility
from veil.model.wire.codec import Message, decode, encode
from veil.model.wire.objects import Demand
from veil.model.wire.placement.marks import MarkBoxes, MarkPart, SealedRelease
from veil.model.wire.placement.rounds import ContentKeyShare, Open
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.fhe.decryption import partials, threshold
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.ports import Evaluator
from veil.secrecy.objects.sealing import demand_of
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.effects import AnnounceHolding, AskHoldings, Evaluate, FetchContent, Keep, ProbePeer, Send
from veil.secrecy.placement.ports import EpochParts, WantedReplica

NODES = range(4)
QUORUM, THRESHOLD = (1, 2, 3), 2
NONE_FITS, EMPTY_PLACE = "none fits", "an empty place"
TICK_S, PLAYED_S = 0.25, 8.0

Tamper = Callable[[int, int, Message], Message]
"""Returns what a sender says to a receiver in place of a message; the sender signs it."""


class FixedEncryptor(PublicKeyEncryptor):
    """Sends the telemetry that the test chose, whatever the node has free."""

    vector = b""

    def telemetry(self, free, score, *, optimistic=False) -> bytes:
        return self.vector


@dataclass(frozen=True)
class Delivery:
    sender: int
    receiver: int
    message: Message


class Question:
    """Holds a workload and each node's telemetry; None is a node that is no candidate. Plays of it share one evaluation."""

    def __init__(self, world, evaluator: Evaluator, telemetry: Sequence[bytes | None], replicas: int, demand: bytes = b""):
        self.world, self.telemetry = world, telemetry
        self.workload = one = Workload("web", replicas, SMALL, Table().peers[: len(QUORUM)], THRESHOLD, policy="Spread")
        asked = decode(demand_of(one.asked, one.id, world.encryptor, one.resources, one.key), Demand)
        one.ask(encode(structs.replace(asked, vector=demand or asked.vector)))
        self._evaluator = evaluator
        self._results: dict[tuple, bytes] = {}

    async def result(self, asked: Evaluate) -> bytes:
        inputs = (asked.circuit, asked.demand, tuple(asked.telemetry))
        if inputs not in self._results:
            self._results[inputs] = (await self._evaluator.evaluate(*inputs)).result
        return self._results[inputs]

    async def played(self, tamper: Tamper = lambda sender, receiver, message: message) -> SealedRound:
        round = SealedRound(self, tamper)
        await round.play()
        return round


class SealedRound:
    """Plays the first round about a question; the openings of further rounds are lost."""

    def __init__(self, question: Question, tamper: Tamper) -> None:
        self.question, self.world, self._tamper = question, question.world, tamper
        self.table = table = Table(sealed=True)
        dealt = {circuit.name for circuit in self.world.ceremony.material.circuits}
        circuits = tuple(circuit for circuit in table.key_epoch.circuits if circuit.name in dealt)
        table.view.epoch = table.key_epoch = structs.replace(table.key_epoch, circuits=circuits)
        table.view.least = compatibility.DRAWS.since
        table.view.add(*question.workload.rows())
        for number in (number for number in NODES if question.telemetry[number] is None):
            table.view.node_rows[number] = node_row(number, table.peers[number], status="Cordoned")
        self.coordinator = table.coordinator
        self.cores = [self._core(number) for number in NODES]
        self.delivered: list[Delivery] = []
        self.kept: list[tuple[int, Keep]] = []
        self.result = b""
        self.rows: list[int | str] = []
        """Whose each row of the result is."""
        self._round = b""

    def _core(self, number: int) -> Core:
        material = self.world.ceremony.material
        encryptor = FixedEncryptor(material.public_key, material.encoding)
        encryptor.vector = self.question.telemetry[number] or b""
        local = self.table.local(number)
        assert isinstance(local.epoch, EpochParts)
        real = {"encryptor": encryptor, "combiner": self.world.combiner, "decryptor": self.world.decryptors.get(number + 1)}
        local.epoch = replace(local.epoch, **real)
        return Core(local, MemoryJournal(), self.table.capacity(), Reports(), MemoryPads())

    # playing

    async def play(self) -> None:
        workload = self.question.workload
        for number, core in enumerate(self.cores):
            await self._perform(number, core.look_again(view_changed=True))
        wanted = [WantedReplica(workload.id, 1, replica, "team", workload.name) for replica in range(workload.replicas)]
        self.cores[self.coordinator].coordinator.set_wanted(wanted)
        for _ in range(int(PLAYED_S / TICK_S)):
            self.table.clock.time_s += TICK_S
            for number, core in enumerate(self.cores):
                await self._perform(number, core.look_again())

    async def send(self, sender: int, receiver: int, message: Message) -> list[Delivery]:
        """Delivers one more message, and returns all that was sent because of it."""
        before = len(self.delivered)
        await self._perform(sender, [self.cores[sender].local.send(self.table.peers[receiver], message)])
        return self.delivered[before + 1 :]

    async def _perform(self, number: int, effects) -> None:
        queue = deque((number, effect) for effect in effects)
        while queue:
            number, effect = queue.popleft()
            core, more = self.cores[number], []
            match effect:
                case Send(protocol="round/1"):
                    number, more = self._deliver(number, effect)
                case FetchContent():
                    more = core.on_content(effect.digest, self.question.workload.blobs.get(effect.digest))
                case AskHoldings():
                    asked = self.cores[self.table.peers.index(effect.peer)]
                    more = core.on_holdings(effect.peer, asked.holdings.answer_roll_call(core.local.peer, effect.question.shards))
                case ProbePeer():
                    self.cores[self.table.peers.index(effect.peer)].holdings.announcements.on_probe(core.local.peer)
                case AnnounceHolding():
                    self.cores[self.table.peers.index(effect.peer)].holders.on_holding(core.local.peer, effect.holding)
                case Evaluate():
                    more = core.on_evaluated(effect.round, await self._evaluate(effect))
                case Keep():
                    self.kept.append((number, effect))
            queue.extend((number, effect) for effect in more)

    def _deliver(self, sender: int, send: Send):
        receiver, message = self.table.peers.index(send.peer), body_of(send)
        if isinstance(message, Open):
            self._round = self._round or message.round
            if message.round != self._round:
                return receiver, []
        elif getattr(message, "round", self._round) != self._round:
            return receiver, []
        message = self._tamper(sender, receiver, message)
        self.delivered.append(Delivery(sender, receiver, message))
        return receiver, self.cores[receiver].receive(self.table.peers[sender], encode(self.table.signed(sender, message)))

    async def _evaluate(self, asked: Evaluate) -> bytes:
        self.result = await self.question.result(asked)
        owners = [EMPTY_PLACE if vector is None else self.question.telemetry.index(vector) for vector in asked.telemetry]
        self.rows = [*owners, *[EMPTY_PLACE] * (len(NODES) - len(owners)), NONE_FITS]
        return self.result

    # what happened

    def of_kind(self, kind: type) -> list[Delivery]:
        return [one for one in self.delivered if isinstance(one.message, kind)]

    def ones(self) -> set[int | str]:
        """Returns the rows that hold 1, as the whole committee together could find out."""
        return {row for row, bit in zip(self.rows, self.world.open(self.result), strict=True) if bit}

    def given_keys(self) -> set[int]:
        return {one.receiver for one in self.of_kind(ContentKeyShare)}

    def boxes_of(self, number: int) -> tuple[bytes, ...]:
        """Returns the boxes that members sealed to a node, whether or not the coordinator handed them on."""
        released = {one.sender: one.message for one in self.of_kind(SealedRelease)}
        return tuple(box for member in sorted(released) for box in released[member].boxes if self._unboxed(number, box))

    def parts_of(self, number: int) -> tuple[Signed, ...]:
        """Returns the parts of a node's own mark, member by member."""
        return tuple(decode(self._unboxed(number, box), Signed) for box in self.boxes_of(number))

    def part(self, signed: Signed) -> MarkPart:
        return open_signed(signed, CLUSTER, MarkPart)

    def rows_reaching(self, number: int) -> set[int | str]:
        """Returns the rows of which a node got another member's partial: in any message, or in any box that its key opens."""
        received = [one.message for one in self.delivered if one.receiver == number]
        boxes = (box for message in received if isinstance(message, SealedRelease | MarkBoxes) for box in message.boxes)
        readable = b"".join([*map(encode, received), *(self._unboxed(number, box) for box in boxes)])
        return self.rows_in(readable, [member for member in QUORUM if member != number + 1])

    def rows_in(self, data: bytes, members: Sequence[int] = QUORUM) -> set[int | str]:
        """Returns the rows of which ``data`` has a partial of one of ``members``; all of them if it has the result itself."""
        if self.result[:64] in data:
            return set(self.rows)
        return {row for member in members for row, value in self._values(member) if value in data}

    def _values(self, member: int) -> Iterator[tuple[int | str, bytes]]:
        made = self.world.decryptors[member].partials(self.result, QUORUM, [[row] for row in range(len(self.rows))])
        for row, partial in zip(self.rows, made, strict=True):
            for (value,) in partials.unpack_rows(partial, QUORUM, THRESHOLD, member, 1).parts.values():
                yield row, value.to_bytes(threshold.VALUE_BYTES, "big")

    def _unboxed(self, number: int, box: bytes) -> bytes:
        with suppress(Untrusted):
            return self.table.identities[number].open(box)
        return b""
