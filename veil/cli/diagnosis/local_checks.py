"""Checks a node for `veil doctor --dir`, also while it does not run: settings, keys, journal, chain, clock, runtime.

The chain is asked directly, not through the node, so that a node that cannot read it and a chain that is down look different.
Nothing is written.
"""

import asyncio
import os
import shutil
import socket
import sqlite3
import stat
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.base.identity import peer_id_in, peer_id_text
from veil.base.settings.loading import ENV_FILE, env_lines, load_settings
from veil.base.settings.node import NodeSettings
from veil.base.types import Address
from veil.cli.diagnosis import disk_checks, quota_checks, route_checks, view_checks
from veil.client.command_line.check_results import CheckResult, Level
from veil.cluster.chain.endpoints import finality
from veil.cluster.chain.endpoints.rpc import Call, Header, Rpc, RpcAnswer
from veil.cluster.chain.events.first_block import check_first_block
from veil.cluster.light_client.sources import reads_through_seats
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.rules.blocks import AHEAD_MAX_S
from veil.cluster.members_chain.watch.verdict import CLOCK_HINT, read_verdict
from veil.cluster.mesh.addresses import check_peer_id, parse_announce, parse_bootstrap, parse_listen
from veil.errors import ChainUnavailable, ConfigInvalid, VeilError
from veil.features import modules_named
from veil.host.lending.stored import read_terms
from veil.host.runtime.sockets import unreachable_error
from veil.node.chain_follower import CLOCK_OFF_MAX_S, SILENCE_MAX_S
from veil.node.conditions.disk import FREE_MIN_BYTES
from veil.secrecy.fhe.evaluation import installed

CONNECT_TIMEOUT_S = 2.0

NETWORK_FILE_SYSTEMS = {"nfs", "nfs4", "cifs", "smb3", "smbfs", "ceph", "fuse.glusterfs", "fuse.sshfs"}
"""The journal is unsafe on these: SQLite's write-ahead log needs shared memory between its users, and reliable locks."""


def findings(directory: Path, now_s: float) -> Iterator[CheckResult]:
    """Yields the checks, and never raises a VeilError: what is wrong is a result.

    ``now_s`` is this machine's clock, in Unix seconds.
    """
    try:
        settings = load_settings(directory)
        read_terms(directory)
    except ConfigInvalid as error:
        yield CheckResult("settings", Level.FAIL, error.message.replace("\n", "; "), error.hint)
        return
    if ignored := env_lines(directory / ENV_FILE).ignored:
        yield CheckResult("settings", Level.WARN, "; ".join(ignored), f"correct {directory / ENV_FILE}")
    else:
        yield CheckResult("settings", Level.OK, f"{directory}: node {settings.name}")
    yield from _keys(settings)
    yield from _check_journal(settings)
    yield from disk_checks.findings(settings.directory)
    yield quota_checks.finding(settings, now_s)
    yield from asyncio.run(_chain(settings, now_s))
    yield from runtime_findings(settings)
    yield from view_checks.findings(settings)
    yield from route_checks.findings(settings)
    yield _evaluator()
    for feature in modules_named("checks"):
        yield from feature.findings(settings)


def _keys(settings: NodeSettings) -> Iterator[CheckResult]:
    for path in _secret_files(settings):
        if not presence.exists(path):
            yield CheckResult("keys", Level.FAIL, f"{path} is missing", "restore it: a node with another key is another node")
            return
        if (mode := stat.S_IMODE(path.stat().st_mode)) & 0o077:
            yield CheckResult("keys", Level.WARN, f"{path} can be read by others (mode {mode:o})", f"chmod 600 {path}")
            return
    try:
        peer_id = peer_id_in(settings.directory / "peer.key")
    except VeilError as error:
        yield CheckResult("keys", Level.FAIL, error.message, error.hint)
        return
    try:
        check_peer_id(settings.peer_id, peer_id)
    except ConfigInvalid as error:
        yield CheckResult("keys", Level.FAIL, error.message, error.hint, untrusted=True)
        return
    yield CheckResult("keys", Level.OK, f"peer {peer_id_text(peer_id)}")
    try:
        parse_listen(settings.listen)
        parse_announce(settings.announce, peer_id)
        parse_bootstrap(settings.bootstrap)
    except ConfigInvalid as error:
        yield CheckResult("addresses", Level.FAIL, error.message, error.hint)


def _secret_files(settings: NodeSettings) -> Iterator[Path]:
    """Yields the node's key files. The operator's key is not among them if a signing server keeps it."""
    yield settings.directory / "peer.key"
    if not settings.operator_keystore.startswith(("http://", "https://")):
        yield Path(settings.operator_keystore or settings.directory / "operator.key")


def _check_journal(settings: NodeSettings) -> Iterator[CheckResult]:
    path = settings.directory / "journal.db"
    if not presence.exists(path):
        yield CheckResult("journal", Level.WARN, f"{path} is not there yet", "it is made when the node first starts")
        return
    if not os.access(path, os.W_OK) or not os.access(settings.directory, os.W_OK):
        yield CheckResult("journal", Level.FAIL, f"{path} cannot be written", "check owner and mount of the node's directory")
        return
    if shutil.disk_usage(settings.directory).free < FREE_MIN_BYTES:
        yield CheckResult(
            "journal", Level.FAIL, f"less than FREE_MIN_BYTES={FREE_MIN_BYTES} are left on its disk", "free the disk"
        )
        return
    try:
        database = sqlite3.connect(f"{path.absolute().as_uri()}?mode=ro", uri=True, timeout=CONNECT_TIMEOUT_S)
        try:
            verdict = database.execute("PRAGMA quick_check(1)").fetchone()[0]
        finally:
            database.close()
    except sqlite3.Error as error:
        verdict = str(error)
    _, system = disk_checks.mount_of(path)
    if verdict == "ok" and system in NETWORK_FILE_SYSTEMS:
        text = f"{path} is on a network file system ({system}), where a crash can damage it"
        yield CheckResult("journal", Level.WARN, text, "put the node's directory (VEIL_DIR) on a disk of this machine")
    elif verdict == "ok":
        yield CheckResult("journal", Level.OK, "writable, and in order")
    else:
        hint = "move it away, and start the node: never restore an older one (docs/how-to/look-after-a-node.md)"
        yield CheckResult("journal", Level.FAIL, f"{path}: {verdict}", hint, untrusted=True)


async def _chain(
    settings: NodeSettings, now_s: float, connect: Callable[[str], Rpc] = lambda url: Rpc(url, deadline_s=CONNECT_TIMEOUT_S)
) -> list[CheckResult]:
    """Checks that each endpoint answers, the contract exists, blocks become final, and this machine's clock agrees."""
    per_endpoint = await asyncio.gather(*(_endpoint(connect(url), settings, now_s) for url in settings.rpc_urls))
    results = [finding for findings in per_endpoint for finding in findings]
    if not any(result.check == "contract" and result.level is Level.OK for result in results):
        return results
    try:
        await check_first_block(settings.rpc_urls, Address(settings.contract), settings.contract_block)
    except ConfigInvalid as error:
        failure = CheckResult("contract", Level.FAIL, error.message, error.hint)
        return [*(result for result in results if result.check != "contract" or result.level is Level.FAIL), failure]
    return results


async def _endpoint(rpc: Rpc, settings: NodeSettings, now_s: float) -> list[CheckResult]:
    calls: list[Call] = [
        ("eth_chainId", []),
        ("eth_getCode", [settings.contract, "latest"]),
        finality.ask("latest"),
        finality.ask(settings.finality),
    ]
    try:
        chain_id, code, newest, final = await rpc.batch(calls)
        chain_number = int(chain_id.value(str), 16)
        is_deployed = code.value(str) != "0x"
        block = newest.value(Header)
    except ChainUnavailable as error:
        return [CheckResult("chain", Level.FAIL, error.message, error.hint)]
    finally:
        await rpc.close()
    results = [CheckResult("chain", Level.OK, f"{rpc.name} answers, chain {chain_number}, block {int(block.number, 16)}")]
    if is_deployed:
        results.append(CheckResult("contract", Level.OK, settings.contract))
    else:
        text = f"there is no contract at {settings.contract} on chain {chain_number}"
        results.append(
            CheckResult("contract", Level.FAIL, text, "check VEIL_CONTRACT_ADDRESS and VEIL_CHAIN_RPC", untrusted=True)
        )
    return [
        *results,
        _check_finality(settings.finality, final, int(block.number, 16)),
        _check_clock(now_s - int(block.timestamp, 16), settings),
    ]


def _check_finality(level: str, answer: RpcAnswer, newest: int) -> CheckResult:
    if (number := finality.block_of(answer, newest)) is None:
        text = f"the chain has no {level} block, and placements wait for one before they start"
        return CheckResult("finality", Level.FAIL, text, finality.HINT)
    return CheckResult("finality", Level.OK, f"placements start once their block is {level}: now {number}")


def _check_clock(age_s: float, settings: NodeSettings) -> CheckResult:
    if age_s < -CLOCK_OFF_MAX_S:
        text = f"the newest block is over {CLOCK_OFF_MAX_S} s in this machine's future: its clock is behind"
        return CheckResult("clock", Level.FAIL, text, "set the machine's clock (NTP)")
    if presence.exists(ChainFiles(settings.directory).genesis) or reads_through_seats(settings.directory):  # few blocks when idle
        return _check_members_clock(age_s, ChainFiles(settings.directory))
    if age_s > SILENCE_MAX_S:
        text = f"the newest block is {age_s:.0f} s old: the chain is quiet or stands, the endpoint lags, or this clock is ahead"
        return CheckResult("clock", Level.WARN, text, "see BlocksCome and ClockRight, or compare another RPC endpoint")
    return CheckResult("clock", Level.OK, "the newest block is fresh by this machine's clock")


def _check_members_clock(age_s: float, files: ChainFiles) -> CheckResult:
    """Checks the clock at the tolerance of the members' chain. It only warns, because the other clock may be the wrong one."""
    with suppress(VeilError, OSError):  # a small member has no validator
        if (verdict := read_verdict(files.verdict(files.read_genesis()))) and verdict.clock_problem:
            return CheckResult("clock", Level.WARN, verdict.clock_problem, CLOCK_HINT)
    if age_s < -AHEAD_MAX_S:
        text = f"the newest block is {-age_s:.0f} s ahead of this machine's clock, and the chain allows {AHEAD_MAX_S} s"
        return CheckResult("clock", Level.WARN, text, "set the machine's clock (NTP)")
    return CheckResult("clock", Level.OK, f"the others' last block was at most {AHEAD_MAX_S} s ahead of this machine's clock")


def runtime_findings(settings: NodeSettings) -> Iterator[CheckResult]:
    """Yields whether the container runtime can be reached."""
    if settings.runtime == "process":
        yield CheckResult("runtime", Level.WARN, "the driver process isolates nothing", "use containerd in production")
        return
    for feature in modules_named("runtime_checks"):
        if settings.runtime == feature.RUNTIME:
            yield from feature.findings(settings)
            return
    path, service, setting = {
        "containerd": (settings.containerd_socket, "containerd", "VEIL_CONTAINERD_SOCKET"),
        "docker": (settings.docker_socket, "the Docker API", "VEIL_DOCKER_SOCKET"),
    }[settings.runtime]
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.settimeout(CONNECT_TIMEOUT_S)
        try:
            probe.connect(str(path))
        except OSError as error:
            problem = unreachable_error(path, service, setting, error.strerror or str(error))
            yield CheckResult("runtime", Level.FAIL, problem.message, problem.hint)
            return
    yield CheckResult("runtime", Level.OK, f"{path} accepts connections")


def _evaluator() -> CheckResult:
    """Checks for the evaluator. Only members of a key committee need it, and their condition FheReady says if it is missing."""
    try:
        installed.check()
    except installed.EvaluatorMissing as error:
        return CheckResult("evaluator", Level.OK, f"{error.message}. Only members of a key committee need it: {error.hint}")
    if installed.lacks_kernel():
        return CheckResult(
            "evaluator", Level.WARN, "the kernel is not compiled, so this node evaluates slowly", f"run `{installed.INSTALL}`"
        )
    return CheckResult("evaluator", Level.OK, "installed")
