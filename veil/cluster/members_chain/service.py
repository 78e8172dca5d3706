"""Runs `veil chain run`: starts geth and CometBFT, answers as their application, and restarts all when one fails."""

import asyncio
import fcntl
import logging
import shutil
from collections.abc import AsyncIterator, Coroutine
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import msgspec

from veil.base import presence
from veil.base.concurrency.loops import RETRY_MAX_S, Backoff
from veil.base.durable import replace_file
from veil.base.identity import Identity
from veil.base.types import Clock, SystemClock
from veil.cluster.chain.transactions.signer import Signer
from veil.cluster.members_chain import port
from veil.cluster.members_chain.application import ChainApplication
from veil.cluster.members_chain.drain import WITHDRAWING, answer_drain
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.last_signed import NOTHING, ListeningPeriod, move_up, without_impostors
from veil.cluster.members_chain.mempool import TransactionCarrier
from veil.cluster.members_chain.peers import ChainPeers
from veil.cluster.members_chain.programs import abci, comet_log, comet_setup, geth_setup
from veil.cluster.members_chain.programs.children import running, until_it_answers
from veil.cluster.members_chain.programs.comet import CometClient, VotingStep
from veil.cluster.members_chain.programs.comet_setup import BlockPace
from veil.cluster.members_chain.programs.geth import GethClient, from_hex
from veil.cluster.members_chain.programs.install import PINNED, program
from veil.cluster.members_chain.programs.user import ROOT_WARNING, lay_out, programs_user
from veil.cluster.members_chain.registry import RegistryReader
from veil.cluster.members_chain.relay import ChainRelay
from veil.cluster.members_chain.rules.blocks import FRESH_S
from veil.cluster.members_chain.rules.key_choice import KeyChoice, first_choice, next_choice
from veil.cluster.members_chain.validator import OwnValidator
from veil.cluster.members_chain.watch.blocks import BlockWatch
from veil.cluster.members_chain.watch.disk import FREE_MIN_BYTES, RETURN_BYTES, WITHDRAW_BYTES, note_free_space
from veil.cluster.members_chain.watch.empty_blocks import EmptyBlocks
from veil.cluster.members_chain.watch.verdict import ChainVerdict, service_release
from veil.errors import ChainUnavailable, Conflict, StorageUnavailable, VeilError
from veil.model.wire.compatibility import OWN_CHAIN_KEYS

log = logging.getLogger(__name__)

LOOK_S = 3.0
LISTEN_S = 0.3

VALIDATOR_S = 0.5

WITHDRAW_DEADLINE_S = 20.0
"""This, plus the time that both programs get to stop, has to fit into the systemd unit's TimeoutStopSec."""


class _Restart(Exception):
    """CometBFT has to start again, for the reason in the message."""


class ChainService:
    """Runs the chain in ``directory``. ``signer`` has the account that announces the validator. Raises ConfigInvalid."""

    def __init__(self, directory: Path, signer: Signer, *, pace: BlockPace | None = None, clock: Clock | None = None) -> None:
        self._files = ChainFiles(directory)
        self._genesis = self._files.read_genesis()
        self._address = self._files.read_address()
        self._machine = self._address.machine
        node = Identity.load(directory / "peer.key")
        self._peer = node.peer_id
        self._signer = signer
        self._pace = pace or BlockPace()
        self._clock = clock or SystemClock()
        self._geth = GethClient(self._files.geth_socket)
        self._registry = RegistryReader(self._geth, self._genesis.registry)
        self._comet = CometClient(self._files.comet_socket)
        self._peers = ChainPeers(self._files, self._comet, node, self._genesis.chain_id)
        self._is_serving = False
        self._may_sign = False
        self._is_stopping = False
        self._lacks_room = False
        self._may_stop = asyncio.Event()
        """This event is clear while the machine signs, until its withdrawal has ended."""
        self._may_stop.set()
        for name in PINNED:
            program(name)
        self._user = programs_user()

    async def run(self) -> None:
        """Runs until it is cancelled. Raises Conflict if the directory has a service already."""
        with (self._files.root / "lock").open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError as error:
                raise Conflict(f"the chain of {self._files.directory} runs already", hint="see `veil chain status`") from error
            if self._user.uid == 0:
                log.warning(ROOT_WARNING)
            self._files.drain.unlink(missing_ok=True)
            backoff = Backoff()
            while True:
                began_s = self._clock.monotonic_s()
                log.error("restarting the chain's programs: %s", await _ended_by(self._run_geth(), VeilError, OSError))
                if self._clock.monotonic_s() - began_s > RETRY_MAX_S:
                    backoff.reset()
                await asyncio.sleep(backoff.failed())

    async def withdraw(self) -> None:
        """Prepares a stop while :meth:`run` goes on. Returns once the others continue without this validator, or cannot."""
        self._is_stopping = True
        try:
            await asyncio.wait_for(self._may_stop.wait(), WITHDRAW_DEADLINE_S)
        except TimeoutError:
            log.warning("the validator was not withdrawn in %.0f s, so the chain may wait for this machine", WITHDRAW_DEADLINE_S)

    async def _run_geth(self) -> None:
        self._check_room()
        await geth_setup.initialise(self._files, self._genesis)
        lay_out(self._files, self._user)
        self._user.give_folder(self._files.geth)
        async with running("geth", geth_setup.arguments(self._files, self._genesis), self._files.root, self._user):
            await until_it_answers(self._geth.block)
            await self._choose_key()
            self._is_serving = False
            self._may_sign = False
            while True:
                log.info("restarting CometBFT: %s", await _ended_by(self._run_comet(), _Restart))

    async def _run_comet(self) -> None:
        if (genesis := self._files.read_genesis()) != self._genesis:
            self._genesis = genesis
            self._may_sign = False
        if presence.exists(self._files.validator_key) and not self._may_sign:  # a new key has signed nothing
            await self._listen()
        self._may_sign = True
        self._files.restored.unlink(missing_ok=True)
        async with self._consensus(signs=True) as application:
            self._may_stop.clear()
            try:
                await self._keep_validator(application)
            finally:
                self._may_stop.set()

    @asynccontextmanager
    async def _consensus(self, *, signs: bool) -> AsyncIterator[ChainApplication]:
        carrier = TransactionCarrier(self._geth, self._comet)
        application = ChainApplication(
            self._files, self._genesis, self._geth, carrier, self._clock, self._pace, self._peers.machine_of
        )
        if not self._peers.choice.is_own:
            log.warning("CometBFT holds this node's key until `veil policy set --least-version %s`", OWN_CHAIN_KEYS.version)
        answer = partial(self._peers.answer, admits=application.admits_machine)
        relay = ChainRelay(comet_setup.comet_id(self._peer), self._genesis.chain_id, application.admits_machine)
        async with (
            abci.serving(self._files.abci_socket, application),
            port.listening(self._files.read_address(), answer, relay) as own_port,
            self._peers.detours(own_port),
            self._comet_running(own_port.comet[1], signs=signs) as tasks,
        ):
            await until_it_answers(self._comet.is_catching_up)
            # geth has regained all blocks from before a crash only at this point.
            if not self._is_serving and not presence.exists(self._files.restored):
                self._doubt_old_block(application)
                await self._geth.serve(self._address.rpc_host, self._address.rpc_port)
                self._is_serving = True
            log.info("at block %d, %s", application.head.number, "ready to sign" if signs else "listening before it signs")
            empty = EmptyBlocks(self._geth, self._registry, from_hex(self._signer.address))
            verdict = self._files.verdict(self._genesis)
            key = self._files.validator().peer_id
            blocks = BlockWatch(verdict, key, application, self._comet, empty, self._clock)
            loops = (self._watch(application), blocks.run(), _reconnect(blocks), carrier.spread_new(), carrier.spread_waiting())
            work = list(map(tasks.create_task, loops))
            yield application
            for task in work:
                task.cancel()

    async def _choose_key(self) -> None:
        if not self._genesis.has_own_keys:
            needs_blocks = (await self._geth.block()).number == 0 and bool(self._files.read_peers())
            self._peers.choice = first_choice(self._files.read_key_choice(), needs_blocks=needs_blocks)
            await self._review_key(is_current=False)

    async def _review_key(self, *, is_current: bool) -> bool:
        """Stores the next choice of CometBFT's key, and returns True if that is another key."""
        before = self._peers.choice
        if before is KeyChoice.OWN_KEY:
            return False
        others = await self._peers.others_choices() if before is KeyChoice.UNDECIDED else []
        has_vote = OWN_CHAIN_KEYS.is_in(await self._registry.least_version())
        choice = next_choice(before, others, has_vote=has_vote, is_current=is_current)
        if choice is not self._files.read_key_choice():
            self._files.write_key_choice(choice)
        self._peers.choice = choice
        return choice.is_own != before.is_own

    def _doubt_old_block(self, application: ChainApplication) -> None:
        """A machine that starts with an old block counts the chain as stopped until it gets a new one."""
        is_old = self._clock.now_s() - application.head.time_s >= FRESH_S
        verdict = ChainVerdict(service_release(), application.head.number if is_old else None)
        replace_file(self._files.verdict(self._genesis), msgspec.json.encode(verdict))

    def _comet_running(self, comet_port: int, *, signs: bool) -> AbstractAsyncContextManager[asyncio.TaskGroup]:
        arguments = comet_setup.configure(self._files, self._genesis, self._pace, self._user, port=comet_port, signs=signs)
        self._user.give(self._files.abci_socket)
        self._move_up()
        with self._user.acting_on(self._files.consensus(self._genesis)) as home:
            comet_log.drop_torn_record(home)
        key = comet_setup.node_key(self._files, is_own=self._peers.choice.is_own)
        return running("cometbft", arguments, self._files.root, self._user, given=key)

    def _move_up(self, step: VotingStep = NOTHING) -> VotingStep:
        with self._user.acting_on(self._files.last_signed(self._genesis)) as path:
            return move_up(path, step)

    async def _listen(self) -> None:
        """Follows the chain without signing, until the last step that the key may have signed is known and stored."""
        step = None
        async with self._consensus(signs=False) as application:
            is_alone = not self._files.read_peers() and {*application.membership.peers} <= {self._peer}
            period = ListeningPeriod(
                self._files.validator().peer_id,
                self._move_up(),
                self._clock.monotonic_s(),
                is_alone=is_alone,
                is_restored=presence.exists(self._files.restored),
            )
            while step is None:
                await asyncio.sleep(LISTEN_S)
                with suppress(ChainUnavailable):  # CometBFT does not answer this while it applies a block
                    state = await self._comet.voting()
                    machines = application.membership.machines
                    connected = without_impostors(await self._comet.peers(), machines, self._peers.machine_of)
                    step = period.last_step(state, connected, application.head.number, self._clock.monotonic_s())
        self._move_up(step)

    async def _watch(self, application: ChainApplication) -> None:
        while True:
            self._check_room()
            note_free_space(self._files, self._clock.now_s())
            if (address := self._files.read_address()).machine != self._machine:
                self._machine = address.machine
                raise _Restart(f"this machine's address is now {address.machine}")
            with self._user.acting_on(self._files.consensus(self._genesis)) as home:
                comet_log.drop_old_files(home)
            if self._files.read_genesis() != self._genesis:
                raise _Restart("the organisations have recovered the chain")
            is_current = await self._is_current(application)
            if await self._review_key(is_current=is_current):
                raise _Restart("it gets another key")
            if await self._peers.connect(application.member_ids, is_current=is_current):
                raise _Restart("a connected machine has left the cluster")
            await asyncio.sleep(LOOK_S)

    async def _is_current(self, application: ChainApplication) -> bool:
        """True if this machine is a member, and has the newest blocks."""
        is_fresh = self._clock.now_s() - application.head.time_s < FRESH_S
        return is_fresh and self._peer in application.membership.peers and not await self._comet.is_catching_up()

    async def _keep_validator(self, application: ChainApplication) -> None:
        key = self._files.validator().peer_id
        logged = WITHDRAWING
        validator = OwnValidator(self._files, application, self._signer, self._address.rpc_url, self._clock)
        while not application.is_retired(key):
            with suppress(ChainUnavailable):  # CometBFT does not answer while it applies a block
                is_stopping = self._is_stopping
                if is_stopping or self._lacks_room or await self._is_drained():
                    withdrawal = await validator.withdraw(may_return=not is_stopping)
                    answer_drain(self._files, withdrawal)
                    if withdrawal not in (WITHDRAWING, logged):
                        logged = withdrawal
                        log.info("this machine %s", f"stays a validator: {logged.reason}" if logged.reason else "is no validator")
                    if is_stopping and withdrawal != WITHDRAWING:
                        self._may_stop.set()
                elif self._peer in application.membership.peers:
                    logged = WITHDRAWING
                    await validator.announce()
            await asyncio.sleep(VALIDATOR_S)
        self._files.validator_key.unlink()
        raise _Restart("the organisations have removed this validator, which takes a new key")

    async def _is_drained(self) -> bool:
        if presence.exists(self._files.drain) and not await self._registry.is_cordoned(self._peer):
            self._files.drain.unlink()
        return presence.exists(self._files.drain)

    def _check_room(self) -> None:
        free_bytes = shutil.disk_usage(self._files.root).free
        self._lacks_room = free_bytes < (RETURN_BYTES if self._lacks_room else WITHDRAW_BYTES)
        if free_bytes < FREE_MIN_BYTES:
            raise StorageUnavailable(f"the disk of {self._files.root} has less than {FREE_MIN_BYTES >> 20} MiB free")


async def _reconnect(blocks: BlockWatch) -> None:
    await blocks.until_a_connection_blocks()
    raise _Restart("a dead connection keeps a member out")


async def _ended_by(work: Coroutine[None, None, None], *expected: type[Exception]) -> BaseException:
    """Runs the endless ``work``, and returns its first error. Raises that error if it is not ``expected``.

    The work has a task of its own, because a task group that fails can swallow the cancellation of its task.
    """
    task = asyncio.create_task(work)
    try:
        await asyncio.wait([task])
    finally:
        task.cancel()
        (error,) = await asyncio.gather(task, return_exceptions=True)
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    assert error is not None
    if not isinstance(error, expected):
        raise error
    return error
