"""Makes, asks for and checks pads beside the event loop, one batch at a time.

A batch takes a core for a second to make, and for a quarter of one to check.

How a batch reaches the committee:

- A node makes a batch when it learns of an epoch, and another when half is used. Each committee member fetches, checks and stores
  the batch (``pads/1``). The node uses it once t + 1 members hold it, or t members after ten seconds. Until then the node is not
  ready (``KeysReady``), unless fewer than t members run: then the committee can choose no node at all.
- A member fetches a batch from its maker, with time for 64 KiB a second, or from the other members if the maker is gone. It works
  on four batches at a time, in the order in which their makers asked. A fetch that takes over ten seconds goes on beside these,
  and so does one that a round needs.
- A member keeps two batches of each node (15 MB each), and checks at most 60 of one node in an hour. A coordinator that opens
  useless rounds can exhaust that. A member downloads up to 512 MiB before it finds that a content is no batch.
"""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import replace

from veil.base.processes.memory import give_back
from veil.base.types import Digest, Epoch
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import FheUnavailable, VeilError
from veil.model.wire.codec import Message, decode, encode
from veil.model.wire.placement.pads import PadsAnswer, PadsQuestion, PadsVouched
from veil.model.wire.signed import Signed
from veil.secrecy.objects.padded import ProvenPad
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.effects import PADS, AskPads, CheckPads, DropContent, Effects, MakePads
from veil.secrecy.placement.winner.pads import maker

log = logging.getLogger(__name__)

ASK_S = 5.0
"""How long to wait for a member's answer. It has a few bytes, but the member may be checking the batches of many nodes."""

TAKE_S = 5.0
POLL_S = 0.1
"""A node that writes a workload polls for a pad each POLL_S, for at most TAKE_S. Without one, it writes the demand later."""


class PadWork:
    """Carries out the effects that concern pads. ``perform`` starts the effects that follow from their results."""

    def __init__(self, mesh: Mesh, core: Core, perform: Callable[[Effects], None]) -> None:
        self._mesh = mesh
        self._core = core
        self._local = core.local
        self._perform = perform
        self._cpu_lock = asyncio.Lock()
        self.serve = CheckedHandler(any_member, self._answer)

    async def do(self, effect: MakePads | AskPads | CheckPads | DropContent) -> None:
        match effect:
            case MakePads():
                await self._make(effect)
            case AskPads():
                await self._ask(effect)
            case CheckPads():
                await self._check(effect)
            case DropContent():
                await self._drop(effect.digest)

    async def take(self, epoch: Epoch) -> ProvenPad:
        """Returns a pad for a demand. It may wait some seconds for one: after the node's start, or if many are used at once."""
        until_s = self._local.now() + TAKE_S
        while True:
            if (pad := self._core.own_pads.take_proven(epoch)) is not None:
                return pad
            if self._local.now() > until_s:
                problem = self._core.own_pads.problem or "its next pads are being made"
                raise FheUnavailable(f"the workload's resources cannot be encrypted yet: {problem}", hint="try again shortly")
            await asyncio.sleep(POLL_S)

    def sign(self, message: Message) -> Signed:
        return self._local.sign(message)

    async def _answer(self, request: AdmittedRequest[bytes]) -> bytes:
        """Tells another node whether its batch is held here."""
        answer, effects = self._core.held_pads.on_question(request.sender, decode(request.body, PadsQuestion))
        self._perform(effects)
        return encode(answer)

    async def _make(self, effect: MakePads) -> None:
        """Makes a batch of pads. Its content goes to the mesh's store, where members fetch it, and does not stay in memory."""
        digest = Digest(bytes(32))
        batch = None
        if (parts := self._local.parts_including_next(effect.epoch)) is not None:
            parts.pads.set_source(self)
            try:
                async with self._cpu_lock:
                    batch = await asyncio.to_thread(parts.encryptor.make_pads, maker(self._local.cluster, self._local.peer))
                digest = await self._mesh.put(batch.content)
                batch = replace(batch, content=b"")
                self._perform(self._core.held_pads.keep(effect.epoch, digest, batch.pads))
                log.info("made %d pads for epoch %d", len(batch.pads), effect.epoch)
            except (VeilError, OSError) as error:
                log.warning("no pads for epoch %d: %s", effect.epoch, error)
                batch = None
        give_back()
        self._perform(self._core.on_pads_made(effect.epoch, digest, batch))

    async def _ask(self, effect: AskPads) -> None:
        """Asks a member whether it holds a batch. A node asks itself without the mesh."""
        payload = encode(effect.question)
        if any(member.peer == effect.peer and member.state is PeerState.ALIVE for member in self._mesh.members()):
            self._core.own_pads.on_seen(effect.peer)
        try:
            if effect.peer == self._local.peer:
                answer = await self.serve(effect.peer, payload)
            else:
                answer = await self._mesh.request(effect.peer, PADS, payload, deadline_s=ASK_S)
            parts = self._local.parts_including_next(effect.question.epoch)
            vouches = parts is not None and parts.encryptor.pads_demands
            vouched = decode(answer, PadsVouched) if vouches else PadsVouched(held=decode(answer, PadsAnswer).held)
        except VeilError as error:
            log.debug("%s does not report whether it holds pads: %s", effect.peer.hex()[:16], error.message)
            return
        self._core.own_pads.on_seen(effect.peer)
        if vouched.held:
            self._perform(self._core.on_pads_held(effect.peer, Digest(effect.question.batch), vouched.voucher))

    async def _check(self, effect: CheckPads) -> None:
        pads = None
        if (parts := self._local.parts_including_next(effect.epoch)) is not None:
            try:
                async with self._cpu_lock:
                    maker_id = maker(self._local.cluster, effect.maker)
                    pads = await asyncio.to_thread(parts.encryptor.check_pads, maker_id, effect.content)
            except VeilError as error:
                log.info("pads of %s: %s", effect.maker.hex()[:16], error.message)
        give_back()
        self._perform(self._core.on_pads_checked(effect.maker, effect.batch, pads))

    async def _drop(self, digest: Digest) -> None:
        try:
            await self._mesh.drop(digest)
        except (VeilError, OSError) as error:
            log.info("content %s stays: %s", digest.hex()[:16], error)
