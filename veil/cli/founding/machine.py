"""Takes a machine through the steps that `veil found` and `veil join` share. Each step does only what is still missing."""

import asyncio
import os
import shutil
import socket
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

import psutil
from msgspec import structs

from veil.base import presence
from veil.base.concurrency.retries import retrying
from veil.base.durable import replace_file
from veil.base.identity import Identity
from veil.base.settings.loading import ENV_FILE, load_settings, read_env_file
from veil.base.settings.node import NodeSettings, settings_by_variable
from veil.base.types import Address
from veil.cli.dev_cluster.steps import Steps
from veil.cli.diagnosis.local_checks import runtime_findings
from veil.cli.founding.questions import is_attended
from veil.cli.founding.report import own_node, unmet
from veil.cli.founding.trust import ask_trusted, print_trusted
from veil.cli.node_backup.restoring import is_half_restored
from veil.cli.nodes import init
from veil.cli.nodes.evaluator import install_evaluator
from veil.cli.nodes.first_share import store_terms
from veil.cli.registry import administration
from veil.cli.registry.values import ether
from veil.client import kubeconfig
from veil.client.blocking import BlockingClient, unix_config
from veil.client.command_line.check_results import Level
from veil.client.command_line.output import print_warning
from veil.client.kinds import CORE_NAMESPACES, NODES
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.governance.deploy import NOWHERE
from veil.cluster.chain.organisations.records import read_organisations
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.chain.records import organisation_role
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.dialling.tunnel import MemberService
from veil.cluster.members_chain import files
from veil.cluster.members_chain.checkpoint import has_reached
from veil.cluster.members_chain.programs.install import FOLDERS, GO_HINT, install_programs, missing_programs
from veil.cluster.members_chain.status import chain_status
from veil.cluster.mesh.interfaces import machine_addresses
from veil.cluster.mesh.loopback import is_dev_machine, listen_host
from veil.errors import ConfigInvalid, Conflict, DeadlineExceeded, InvalidInput, NodeUnavailable, Unavailable
from veil.host.lending.stored import FILE as TERMS_FILE
from veil.host.lending.terms import Terms
from veil.host.runtime.machine.programs import search_path
from veil.host.services.certificate_files import read_pem
from veil.model.manifest.values.organisations import FIELD as ORGANISATIONS
from veil.model.wire.objects import namespace_id
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.founding import reception, stored_proxy
from veil.node.founding.answers import FILE, OperatorAnswers, key_file, write_answers
from veil.node.founding.invitation import CheckpointLine, InvitationLine
from veil.node.founding.services import DetachedServices, Services, SystemdServices
from veil.node.founding.units import has_systemd
from veil.node.founding.ways import WayTrial, describe, try_ways, usual_ports
from veil.secrecy.fhe.evaluation import installed
from veil.secrecy.homes.automatic import AUTOMATIC, LABEL

POLL_S = 1.0
POLL_FIRST_S = 0.1
POLL_SHARE = 0.05
"""A step that waits for no person asks again after this share of its time so far, from POLL_FIRST_S up to POLL_S."""

NOTE_S = 10.0
"""The shortest time between two notes on what a step waits for. A note is printed only if that has changed."""

PATIENCE_S = 1800.0
"""How long a step may wait for the same thing before it fails."""

INVITER_OPENS_S = 4.0
"""An inviter's node opens its port for joiners this soon after `veil invite`."""

DISK_MIN_GIB = 5
MEMORY_MIN_GIB = 3
NODE_GAS = 5_000_000
"""On an outside chain, a node starts once it has ether for this much gas: a few votes and placements."""

_ALLOWED_PREFIXES = (".", "lost+found", "claims", "containerd", TERMS_FILE)
"""A new node's directory may already have entries whose names begin like these.

It may be a disk of its own, and hold a disk for claims, a containerd, and the terms of an interrupted run.
"""

_NOT_FROM_ENVIRONMENT = {"VEIL_DIR", "VEIL_CHAIN_RPC", "VEIL_CONTRACT_ADDRESS", "VEIL_CONTRACT_BLOCK"}


class NewMachine:
    """Sets up a machine from its operator's ``answers``. Only a new node gets ``terms``. Methods raise VeilError and OSError."""

    def __init__(self, directory: Path, answers: OperatorAnswers, *, no_systemd: bool, terms: Terms | None = None) -> None:
        self._terms = terms
        self.directory = directory
        self.answers = answers
        self.steps = Steps()
        self.asks = True
        """False if the operator wants no question."""
        self.kind = answers.line.kind if answers.line else JoinKind.ORGANISATION
        self._services: Services = SystemdServices(directory) if has_systemd() and not no_systemd else DetachedServices(directory)

    @property
    def identity(self) -> Identity:
        return Identity.load(key_file(self.directory, "peer.key"))

    @property
    def account(self) -> LocalSigner:
        return LocalSigner.load(key_file(self.directory, "operator.key"))

    async def prepare(self, saved_proxy: Mapping[str, str] | None = None) -> None:
        """Checks the machine, installs what it lacks, and only then stores the answers.

        ``saved_proxy`` is a backup's. It counts if neither the shell nor the machine has a proxy.
        """
        if is_half_restored(self.directory):
            raise Conflict(f"a restore into {self.directory} was interrupted", hint="run `veil node restore FILE` again")
        self._recall_environment()
        whose_proxy = "this shell's"
        if saved_proxy and not stored_proxy.has_proxy():
            stored_proxy.use_proxy(saved_proxy)
            whose_proxy = "the backup's"
        self._require("this machine has what a member needs", self._lacks())
        if not self.answers.organisation and self.answers.line is not None:
            await self._try_ways(self.answers.line)
        if isinstance(self._services, SystemdServices):
            self._keep_proxy(whose_proxy)
        if not self.answers.organisation and _is_elsewhere(address := self.answers.machine.host):
            print_warning(
                f"--address: no interface of this machine has {address}. That is right only if a router forwards it here"
            )
        if self.kind is JoinKind.ORGANISATION and installed.missing():
            install_evaluator()
        if self.answers.runs_chain and missing_programs():
            with self.steps.step("geth and CometBFT are installed"):
                install_programs(self.steps.note)
        if self._terms is not None:  # first: a run that finds answers asks nothing
            store_terms(self.directory, self._terms)
        write_answers(self.directory, self.answers)
        self.directory.chmod(0o700)

    async def _try_ways(self, line: InvitationLine) -> None:
        """Raises NodeUnavailable unless the machine can join. The inviter may have other ports for its mesh and workloads."""

        async def attempt() -> list[WayTrial]:
            trials = await try_ways(line.address, usual_ports(line.services))
            closed = [trial for trial in trials if not trial.is_open]
            if any(trial.service in (MemberService.JOINING, MemberService.CHAIN) for trial in closed):
                hint = "mend that on the side that is named (docs/how-to/join-from-behind-a-proxy.md), and run the command again"
                raise NodeUnavailable("\n".join(describe(closed)), hint=hint)
            return trials

        with self.steps.step(f"this machine reaches {line.address.host}"):
            retry = retrying(NodeUnavailable, within_s=INVITER_OPENS_S, first_s=POLL_S, most_s=POLL_S)
            trials: list[WayTrial] = await retry(attempt)
        for sentence in describe(trial for trial in trials if trial.is_open):
            self.steps.note(f"  {sentence}")
        for sentence in describe(trial for trial in trials if not trial.is_open):
            print_warning(f"{sentence}. This machine needs that way, unless the inviter uses another port or can dial it")

    def _keep_proxy(self, whose: str) -> None:
        if stored_proxy.store_proxy():
            self._note_proxy(f"the services get {whose} proxy from {stored_proxy.FILE}")

    def forget_proxy(self) -> None:
        """Takes the proxy for HTTPS from systemd's services. Raises Conflict if they belong to another node."""
        if isinstance(self._services, SystemdServices):
            self._services.check(with_chain=self.answers.runs_chain)
            if stored_proxy.forget_proxy():
                self._note_proxy(f"HTTPS_PROXY is empty, so it was removed from {stored_proxy.FILE} too")

    def _note_proxy(self, change: str) -> None:
        self.steps.note(change + f"; `systemctl restart {self._units()}` applies it" * bool(self.answers.organisation))

    def _units(self) -> str:
        return " ".join(["veil-chain"] * self.answers.runs_chain + ["veil-node"] * (self.kind is not JoinKind.WITNESS))

    def check_restore(self, values: dict[str, str]) -> None:
        """Checks the machine for a backup with these settings. A witness has none."""
        values = self._settings("http://127.0.0.1", NOWHERE, 0) if self.kind is JoinKind.WITNESS else values
        problems = [*self._taken_ports(), *self._lacks_for(load_settings(self.directory, values))]
        self._require("this machine can take the backup", problems)

    def _require(self, step_text: str, problems: Iterable[str]) -> None:
        with self.steps.step(step_text):
            self._services.check(with_chain=self.answers.runs_chain)
            if text := "\n".join(problems):
                raise ConfigInvalid(text, hint="mend that, and run the command again")

    def _recall_environment(self) -> None:
        """Gives this run the settings of the earlier ones, until `node.env` has them."""
        names = {FOLDERS, *(() if presence.exists(self.directory / ENV_FILE) else settings_by_variable())}
        variables = {name: value for name, value in (dict(self.answers.variables) | os.environ).items() if name in names}
        os.environ.update(variables)
        if isinstance(self._services, SystemdServices) and not stored_proxy.has_proxy():
            stored_proxy.use_stored_proxy()
        self.answers = structs.replace(self.answers, variables=tuple(sorted(variables.items())))

    def _lacks(self) -> Iterator[str]:
        if not presence.exists(self.directory / FILE):
            if any(not path.name.startswith(_ALLOWED_PREFIXES) for path in presence.glob(self.directory, "*")):
                yield f"{self.directory} is not empty: name a new --dir"
            yield from self._taken_ports()
        if not os.access(nearest := self._nearest_folder(), os.W_OK):
            yield f"you may not write in {nearest}: run this as root"
        yield from self._ignored_settings()
        if self.answers.organisation:
            return
        settings = load_settings(self.directory, self._settings(self.answers.rpc or "http://127.0.0.1", NOWHERE, 0))
        if settings.operator_keystore:
            yield "VEIL_OPERATOR_KEYSTORE is set, and this command makes an account of its own: unset it"
        if self.answers.share_percent not in (100, round(100 * settings.capacity_share)):
            yield "--share differs from VEIL_CAPACITY_SHARE: give only one"
        yield from self._lacks_for(settings)

    def _nearest_folder(self) -> Path:
        return next(path for path in (self.directory, *self.directory.parents) if presence.exists(path))

    def _taken_ports(self) -> list[str]:
        host = listen_host(self.answers.machine.host)
        return [f"another program listens on port {port}" for port in self._ports() if _is_taken(host, port)]

    def _lacks_for(self, settings: NodeSettings) -> Iterator[str]:
        if shutil.disk_usage(nearest := self._nearest_folder()).free < DISK_MIN_GIB << 30:
            yield f"{nearest} has less than {DISK_MIN_GIB} GiB free"
        yield from _address_faults(self.answers.machine.host)
        yield from self._tunnel_faults(settings)
        if self.answers.runs_chain and missing_programs() and not shutil.which("go"):
            yield f"Go is missing, and it builds the chain's programs: {GO_HINT}"
        if settings.runtime == "kubernetes":
            yield "a Kubernetes cluster joins by its chart (docs/how-to/join-with-a-kubernetes-cluster.md)"
        elif self.kind is not JoinKind.WITNESS:
            yield from (f"{result.message}: {result.todo}" for result in runtime_findings(settings) if result.level is Level.FAIL)
        if self.kind is JoinKind.ORGANISATION:
            installed.check_processor()
            if psutil.virtual_memory().total < MEMORY_MIN_GIB << 30:
                yield f"this machine has less than {MEMORY_MIN_GIB} GiB of memory, which making the keys needs"

    def _tunnel_faults(self, settings: NodeSettings) -> Iterator[str]:
        if not self.answers.machine.tunnel_port:
            return
        if self.kind is JoinKind.WITNESS or settings.runtime != "containerd":
            yield "--address: only a node with containerd can serve a tunnel. Give the host without a port"
        elif not shutil.which("haproxy", path=search_path()):
            yield "the tunnel at the port in --address needs haproxy: install that package"
        try:
            if settings.site_certificate:
                read_pem(settings.site_certificate)
        except InvalidInput as error:
            yield f"VEIL_SITE_CERTIFICATE: {error.message}"

    def _ignored_settings(self) -> Iterator[str]:
        """Names the settings in the environment that the node would not get: `node.env` is written once."""
        if presence.exists(path := self.directory / ENV_FILE):
            stored = read_env_file(path)
            for name in sorted(settings_by_variable().keys() & os.environ.keys() - _NOT_FROM_ENVIRONMENT):
                if os.environ[name] != stored.get(name, ""):
                    yield f"{name} differs from {path}, which this command leaves as it is: set it there, or unset it"

    def _ports(self) -> Iterator[int]:
        if tunnel_port := self.answers.machine.tunnel_port:
            yield tunnel_port
        if self.kind is not JoinKind.WITNESS:
            yield from (init.PORT, init.SERVICES_PORT, reception.PORT)
        if not self.answers.rpc:
            yield from (files.PORT, files.RPC_PORT) if self.answers.runs_chain else (files.RPC_PORT,)

    def _settings(self, rpc: str, registry: Address, block: int) -> dict[str, str]:
        """Returns the settings for `node.env`. They include those in the environment, which a service would not see."""
        return {
            **init.first_settings(self.answers.address),
            **({"VEIL_PRESET": "wan"} if self.answers.is_small else {}),
            "VEIL_NODE_NAME": self.answers.name,
            "VEIL_CAPACITY_SHARE": str(self.answers.share_percent / 100),
            **{name: os.environ[name] for name in settings_by_variable().keys() & os.environ.keys()},
            "VEIL_CHAIN_RPC": rpc,
            "VEIL_CONTRACT_ADDRESS": registry,
            "VEIL_CONTRACT_BLOCK": str(block),
        }

    def become_member(self, organisation: str, rpc: str, registry: Address, block: int) -> None:
        """Writes the node's settings and its consent to keys. The answers come last: they say that the rest is there."""
        if self.kind is not JoinKind.WITNESS:
            ConsentFiles(self.directory).follow_members(self.answers.charter.plan, self.answers.charter.founders)
            if not presence.exists(path := self.directory / ENV_FILE):  # in a pod, this file starts the node
                replace_file(path, init.settings_text(self._settings(rpc, registry, block)).encode())
        self.answers = structs.replace(self.answers, organisation=organisation)
        write_answers(self.directory, self.answers)

    async def start_chain(self) -> None:
        async def what_is_missing() -> str:
            status = await chain_status(self.directory)
            is_restored = presence.exists(files.ChainFiles(self.directory).restored)
            advice = f". {self._advice_on_proxy()}" if is_restored and not status.peers else ""
            if not await self._has_invited_block() or status.catching_up or status.is_stopped:
                connected = f"connected to {status.peers} members"
                return f"at block {status.height}, {connected}; `veil doctor` tries the ways to them{advice}"
            if is_restored:
                return f"at block {status.height}, until the other validators have said what this one has signed{advice}"
            await ask_chain(files.ChainFiles(self.directory).read_address().rpc_url, "eth_chainId")
            return ""

        await self._services.start("chain")
        if presence.exists(self.directory / "kubeconfig"):  # its containers must not wait for other members' validators
            await self._services.start("node")
        await self.until("the members' chain runs here", what_is_missing, self._services.log_hint("chain"))

    def _advice_on_proxy(self) -> str:
        """Returns the next step for a restored machine that reaches no member. A service reads its proxy only at its start."""
        is_systemd = isinstance(self._services, SystemdServices)
        stop = "run `systemctl stop veil-chain veil-node`" if is_systemd else "end the processes of the chain and the node"
        if stored_proxy.has_proxy():
            return f"If this site has another proxy, {stop}, export HTTPS_PROXY (empty for none), and run this command again"
        return f"This restore has no proxy. If this site needs one, {stop}, export HTTPS_PROXY, and run this command again"

    async def _has_invited_block(self) -> bool:
        """True if the chain here is the one that the six words stand for. A later recovery names a block of its own."""
        line = self.answers.line
        genesis = files.ChainFiles(self.directory).read_genesis()
        if isinstance(line, CheckpointLine) and line.genesis == genesis.digest:
            return await has_reached(self.directory, line.checkpoint)
        return True

    async def await_ether(self, account: Address, gas: int) -> None:
        """Waits until an account on an outside chain can pay for ``gas``, or has sent something."""
        rpc = self.answers.rpc
        needed_wei = 2 * gas * await ask_chain(rpc, "eth_gasPrice")

        async def what_is_missing() -> str:
            has_begun = await ask_chain(rpc, "eth_getTransactionCount", account, "latest")
            is_paid = has_begun or await ask_chain(rpc, "eth_getBalance", account, "latest") >= needed_wei
            return "" if is_paid else f"send {ether(needed_wei)} ether or more to {account}"

        await self.until(f"{account} has ether", what_is_missing, "send it", at_once=True)

    async def start_node(self) -> None:
        """Starts the node, and gives its organisation a namespace and a kubeconfig."""
        if self.answers.rpc:
            await self.await_ether(self.account.address, NODE_GAS)
        await self._services.start("node")
        await self.await_conditions("the node runs", "ChainSynced", "Registered", "Funded", "RuntimeReady")
        if not presence.exists(self.directory / "kubeconfig"):
            await self.make_kubeconfig()

    async def make_kubeconfig(self) -> None:
        """Makes the organisation's namespace if that is missing, and a kubeconfig for it."""
        name = self.answers.organisation
        cluster = self.answers.charter.cluster
        trusted = await self._ask_trusted()

        async def attempt() -> str:
            is_own = await self._complete_namespace(trusted)
            config = kubeconfig.load(self.directory / "api" / "kubeconfig")
            config = replace(config, namespace=name) if is_own else config
            replace_file(self.directory / "kubeconfig", kubeconfig.dump({cluster: config}, cluster).encode())
            if is_own is None:
                self.steps.note(f"there is no namespace {name}, so name yours with -n: `default` may belong to another member")
            elif not is_own:
                hint = "make one with another name. Run the command again to go on without it"
                raise Conflict(f"the namespace {name} does not belong to your organisation", hint=hint)
            return ""

        # Another member has to take a copy of the namespace, and a node that has just started may not have met one.
        await self.until(f"namespace {name}, and a kubeconfig for it", attempt, self._services.log_hint("node"))

    async def _ask_trusted(self) -> list[str]:
        """Returns the organisations that a new namespace is to list; none for all, or if there is nothing to ask.

        Only the Namespace keeps the answer, so a run that ends before that exists asks again.
        """
        name = self.answers.organisation
        if self.kind is JoinKind.NODE:
            return []
        async with administration.registry(self.directory, None) as chain:
            owner, _ = await chain.read("ownerOf", namespace_id(name))
            if owner != NOWHERE:
                return []
            if not self.asks or not is_attended():
                print_trusted(name, [])
                return []
            members = [row.name for row in await read_organisations(chain) if row.name and not row.witness]
        return ask_trusted(name, members)

    async def _complete_namespace(self, trusted: Sequence[str] = ()) -> bool | None:
        """Makes the namespace or its list of home nodes, if missing. Returns True if the namespace is the organisation's.

        A further machine makes neither, and gets None for a missing namespace: any member could take that name.
        It asks the registry, because a restored node shows the namespace only later.
        """
        name = self.answers.organisation
        peer = self.identity.peer_id
        async with administration.registry(self.directory, None) as chain:
            owner, role = await chain.read("ownerOf", namespace_id(name))
            is_further = self.kind is JoinKind.NODE
            if owner == NOWHERE and is_further:
                return None
            if owner == NOWHERE:
                namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {LABEL: AUTOMATIC}}}
                spec = {ORGANISATIONS: list(trusted)} if trusted else {}
                with self._client() as client:  # an apply would own the list, and conflict with the organisation's manifests
                    client.create(CORE_NAMESPACES, {**namespace, "spec": spec})
                return True
            organisation = await chain.organisation_of(chain.operator)
            if role != organisation_role(organisation):
                return await chain.organisation_of(owner) == organisation
            # The first machine may have been stopped between its two transactions.
            if not is_further and not any(await chain.home_peers_digest(namespace_id(name))):
                await chain.set_home_peers(namespace_id(name), [peer])
            return True

    async def await_conditions(self, what: str, *kinds: str) -> None:
        async def what_is_missing() -> str:
            with self._client() as client:
                node = own_node(client.list(NODES)["items"])
            return "; ".join(unmet(node, kinds)) if node else "it starts"

        await self.until(what, what_is_missing, self._services.log_hint("node"))

    def _client(self) -> BlockingClient:
        return BlockingClient(unix_config(self.directory / "api.sock"))

    async def until(self, what: str, lack: Callable[[], Awaitable[str]], hint: str, *, at_once: bool = False) -> None:
        """Waits until ``lack`` returns an empty text.

        With ``at_once`` each change is printed without delay, because a person has to act.
        """
        last_note = ""
        began_s = time.monotonic()
        last_note_s = began_s
        with self.steps.step(what):
            while True:
                try:
                    if not (missing := await lack()):
                        return
                except Unavailable as error:
                    missing = f"{error.message} ({hint})"
                waited_s = time.monotonic() - last_note_s
                if missing != last_note and (at_once or waited_s > NOTE_S):
                    self.steps.note(f"  waiting: {missing}")
                    last_note = missing
                    last_note_s = time.monotonic()
                elif waited_s > PATIENCE_S:
                    raise DeadlineExceeded(f"still waiting: {missing}", hint=f"{hint}, and run the same command again")
                pause_s = min(max(POLL_FIRST_S, POLL_SHARE * (time.monotonic() - began_s)), POLL_S)
                await asyncio.sleep(POLL_S if at_once else pause_s)

    def make_kubeconfig_default(self) -> None:
        """Makes the node's kubeconfig the user's default, if there is none."""
        default = kubeconfig.DEFAULT_PATH.expanduser()
        with suppress(OSError):
            default.parent.mkdir(exist_ok=True, mode=0o700)
            default.symlink_to(self.directory / "kubeconfig")

    def say_how_to_go_on(self) -> None:
        """Gives the user a default kubeconfig, and says what is left to the operator."""
        if isinstance(self._services, DetachedServices):
            self.steps.note("systemd does not run these processes: run this command again after a crash or a reboot")
        if self.kind is JoinKind.WITNESS:
            return
        own = self.directory / "kubeconfig"
        self.make_kubeconfig_default()
        if kubeconfig.config_path().resolve() != own:
            self.steps.note(f"`veil` asks another cluster by default. For this one: export VEIL_KUBECONFIG={own}")
        self.steps.note(f"for `veil node`, `veil organisation` and the like: export VEIL_DIR={self.directory}")
        self.steps.note(f"for kubectl and Helm: export KUBECONFIG={own}")
        self.steps.note("for a laptop or a colleague: `veil token create NAME --role edit -o kubeconfig`")
        for sentence in init.advice_on_guests(self.directory):
            self.steps.note(sentence)


async def ask_chain(rpc: str, method: str, *arguments: str) -> int:
    """Returns a number from the endpoints in ``rpc``. Raises ChainUnavailable."""
    endpoints = Endpoints([url.strip() for url in rpc.split(",")], registry=NOWHERE)
    try:
        return int(await reach(endpoints, lambda endpoint: endpoint.call(str, method, *arguments)), 16)
    finally:
        await endpoints.close()


def _address_faults(address: str) -> Iterator[str]:
    """Yields what is wrong with --address. A name may resolve to the loopback, as a Debian machine's own name does."""
    if not address:
        return
    if address in ("localhost", "::1") or (address.startswith("127.") and not is_dev_machine(address)):
        yield f"--address: no other machine reaches {address}. For a cluster on one machine, run `veil dev up --founded`"
    try:
        socket.getaddrinfo(address, None)  # noqa: TID251 - the operator names the own machine
    except OSError, UnicodeError:
        yield f"--address: {address} does not resolve. If only the others can resolve it, add it to /etc/hosts"


def _is_elsewhere(address: str) -> bool:
    """True for an IP address that this machine does not have: a router's, or a mistyped one."""
    try:
        return ip_address(address) not in machine_addresses() and not is_dev_machine(address)
    except ValueError:  # a name, which may resolve differently for the others
        return False


def _is_taken(host: str, port: int) -> bool:
    try:
        socket.create_server((host, port)).close()
    except OSError:
        return True
    return False
