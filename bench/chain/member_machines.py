"""Founds a members' chain whose machines each run `veil chain run`: on loopback, or each in a network namespace."""

import asyncio
import os
import socket
import subprocess
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, AsyncExitStack, asynccontextmanager, closing, nullcontext, suppress
from pathlib import Path

import psutil
from msgspec.structs import replace

from bench.mesh.wires import Wire
from tests.doubles.ports import free_port
from tests.pythons import python_of
from veil.base.identity import Identity
from veil.base.types import Generation
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.organisations.council import Council
from veil.cluster.chain.organisations.founding import FoundedRegistry, Founder, found_registry, registry_address
from veil.cluster.chain.organisations.requests import JoinKind, JoinTerms, sign_request
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.founding import make_genesis, prepare
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.programs.geth import GethClient
from veil.cluster.members_chain.programs.install import FOLDERS, PINNED
from veil.cluster.members_chain.rules.genesis import Genesis
from veil.cluster.members_chain.status import ChainStatus, chain_status
from veil.errors import ChainUnavailable
from veil.model.wire.compatibility import OWN_CHAIN_KEYS
from veil.model.wire.objects import KINDS, object_id
from veil.model.wire.policy import NEW_CLUSTER, ClusterPolicy

SETUP = Path(__file__).parents[2] / ".setup"
PROGRAMS = os.environ.get(FOLDERS) or os.pathsep.join(str(SETUP / name / "bin") for name in PINNED)
RELEASED_PROGRAMS = os.pathsep.join(str(SETUP / f"released-{name}" / "bin") for name in PINNED)
PATIENCE_S = 180.0
NAMESPACE, WORKLOAD = KINDS["Namespace"], KINDS["Workload"]


class MemberMachine:
    """Has a directory with keys. This process reaches its RPC endpoint at ``url``."""

    chain: RegistryChain
    council: Council
    source: Path | None = None
    """The tree of another release, whose code the machine runs, with the last release's geth and CometBFT."""
    only_dials_out = False
    process: subprocess.Popen[bytes] | None = None

    def __init__(self, directory: Path, wire: Wire | None) -> None:
        self.name, self.directory, self.wire = directory.name, directory, wire
        self.host, self.port, self.rpc_port = wire.address if wire else "127.0.0.1", free_port(), free_port()
        self.url = f"http://127.0.0.1:{self.rpc_port}"
        self.identity, self.signer = Identity.generate(), LocalSigner.generate()
        self.files, self.log = ChainFiles(directory), directory.with_suffix(".log")
        self.geth = GethClient(self.files.geth_socket)
        directory.mkdir(exist_ok=True)
        self.identity.save(directory / "peer.key")
        self.signer.save(directory / "operator.key")

    def begin(self, genesis: Genesis, *known: MemberMachine) -> None:
        peers = [(one.identity.peer_id, f"{one.host}:{one.port}") for one in known]
        prepare(self.directory, genesis, "" if self.only_dials_out else self.host, peers, port=self.port, rpc_port=self.rpc_port)
        self.start()

    def start(self, module: Sequence[str] = ("veil", "chain", "run")) -> None:
        command = [python_of(self.source), "-m", *module, "--dir", str(self.directory)]
        variables = os.environ | {FOLDERS: RELEASED_PROGRAMS if self.source else PROGRAMS}
        with self.log.open("ab") as log, self._inside():
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.source, env=variables)

    def processes(self) -> list[psutil.Process]:
        """Returns the service and its two programs."""
        if self.process is None or self.process.poll() is not None:
            return []
        service = psutil.Process(self.process.pid)
        return [service, *service.children()]

    def kill(self) -> None:
        """Kills the service, which its programs do not outlive."""
        if self.process:
            self.process.kill()
            self.process.wait()

    async def stop(self) -> None:
        assert self.process is not None
        self.process.terminate()
        assert await asyncio.to_thread(self.process.wait, PATIENCE_S) == 0, self.log.read_text()

    async def until(self, holds: Callable[[ChainStatus], object]) -> None:
        async def ask() -> object:
            return holds(await chain_status(self.directory))

        await self.eventually(ask)

    async def eventually(self, ask: Callable[[], Awaitable[object]]) -> None:
        until_s = time.monotonic() + PATIENCE_S
        seen: object = None
        while time.monotonic() < until_s and self.process and self.process.poll() is None:
            try:
                if seen := await ask():
                    return
            except ChainUnavailable as error:
                seen = error
            await asyncio.sleep(0.5)
        state = f"last answer {seen!r}, exit code {self.process and self.process.poll()}, peers {self.files.read_peers()}"
        raise AssertionError(f"{self.name} did not get there ({state}):\n{self.log.read_text()[-3000:]}")

    async def shares_its_key(self) -> bool:
        """True if the running CometBFT has the peer key."""
        status = await CometClient(self.files.comet_socket).call("status")
        return bool(status["node_info"]["id"] == comet_id(self.identity.peer_id))

    async def has_gas(self) -> bool:
        return (await self.geth.account(bytes.fromhex(self.signer.address[2:]))).gwei > 0

    async def sees_all_keys(self) -> bool:
        """True if the registry has each seat's key. Naming it is the last transaction of a new validator's service."""
        return all(organisation.validator for organisation in await self.council.organisations())

    async def make_namespace(self) -> None:
        await self.chain.apply_object(NAMESPACE, object_id(self.name, ""), Generation(0), b"space")

    async def write(self, name: str, envelope: bytes = b"object") -> None:
        await self.chain.apply_object(WORKLOAD, object_id(self.name, name), Generation(0), envelope)

    async def forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Joins a connection of this process to the endpoint in the machine's namespace."""
        with self._inside():
            inner = socket.socket()
        if inner.connect_ex(("127.0.0.1", self.rpc_port)):
            inner.close()
            writer.close()
            return
        answers, questions = await asyncio.open_connection(sock=inner)
        await asyncio.gather(_copy(reader, questions), _copy(answers, writer))

    def _inside(self) -> AbstractContextManager[None]:
        return self.wire.inside() if self.wire else nullcontext()


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer), suppress(OSError):
        while data := await reader.read(1 << 16):
            writer.write(data)


class MemberMachines:
    """Makes machines below ``folder``, and lets them found and join."""

    deployment: FoundedRegistry

    def __init__(self, folder: Path, stack: AsyncExitStack) -> None:
        self._folder = folder
        self._stack = stack

    async def add(self, name: str, wire: Wire | None = None) -> MemberMachine:
        machine = MemberMachine(self._folder / name, wire)
        self._stack.callback(machine.kill)
        if wire:
            self._stack.callback((await asyncio.start_server(machine.forward, "127.0.0.1", machine.rpc_port)).close)
        return machine

    async def found(self, first: MemberMachine, *waiting: MemberMachine, policy: ClusterPolicy = NEW_CLUSTER) -> None:
        """Starts all machines. Those that are ``waiting`` know only the first, and are no members yet."""
        deployer = LocalSigner.generate()
        genesis = make_genesis(first.directory, "test", registry_address(deployer.address), [deployer.address])
        if not OWN_CHAIN_KEYS.is_in(policy.least_version):  # as an earlier release founded it
            genesis = replace(genesis, has_own_keys=False)
            first.files.genesis.unlink()
        first.begin(genesis)
        await first.until(lambda status: status.height)
        for machine in waiting:
            machine.begin(genesis, first)
        founder = Founder(name=first.name, identity=first.identity, account=first.signer.address)
        self.deployment = await found_registry([first.url], deployer, founder, policy=policy)
        await self._connect(first)

    async def admit(self, machine: MemberMachine, *approvers: MemberMachine, kind: JoinKind = JoinKind.ORGANISATION) -> None:
        ticket, inviter = LocalSigner.generate(), approvers[0]
        terms = JoinTerms(chain_id=inviter.chain.chain_id, registry=self.deployment.registry, kind=kind, name=machine.name)
        request = await sign_request(terms, ticket=ticket, identity=machine.identity, account=machine.signer, host=machine.host)
        await inviter.council.invite(machine.name, kind, ticket.address, int(time.time()) + 3600)
        await inviter.council.relay(request)
        for approver in approvers:
            await level(inviter, approver)
            await approver.council.approve(ticket.address, request.digest(terms))
        await self._connect(machine)

    async def _connect(self, machine: MemberMachine) -> None:
        await machine.eventually(machine.has_gas)
        machine.chain = RegistryChain(machine.url, self.deployment.registry, machine.signer, deploy_block=self.deployment.block)
        self._stack.push_async_callback(machine.chain.close)
        await machine.chain.start()
        machine.council = Council(machine.chain, self.deployment.council)

    async def three(self, machines: list[MemberMachine], policy: ClusterPolicy = NEW_CLUSTER) -> None:
        """Makes validators of three organisations, which know each other. The first has a namespace."""
        first, second, third = machines
        await self.found(*machines, policy=policy)
        await asyncio.gather(first.make_namespace(), self.admit(second, first))
        await self.admit(third, first, second)
        for machine in machines:
            await machine.until(lambda status: len(status.validators) == 3 and status.peers == 2)
        for machine in machines:
            await machine.until(lambda _, files=machine.files: len(files.read_peers()) == 2)  # type: ignore[misc]
        await first.eventually(first.sees_all_keys)

    async def four(self, machines: list[MemberMachine]) -> None:
        """Makes validators of three organisations and, last in the list, a witness."""
        first, second, third, witness = machines
        await self.found(*machines)
        await asyncio.gather(first.make_namespace(), self.admit(witness, first, kind=JoinKind.WITNESS))
        await self.admit(second, first)
        await self.admit(third, first, second)
        await first.until(lambda status: len(status.validators) == 4)
        await first.eventually(first.sees_all_keys)


async def level(first: MemberMachine, *others: MemberMachine) -> None:
    """Waits until the others have the newest block of the first. Its hash covers all blocks before it."""
    head = await first.geth.block()
    for other in others:
        await other.until(lambda status: status.height >= head.number)
        assert await other.geth.block(head.number) == head, f"{other.name} has forked from {first.name}"


@asynccontextmanager
async def member_machines(folder: Path) -> AsyncIterator[MemberMachines]:
    async with AsyncExitStack() as stack:
        yield MemberMachines(folder, stack)
