"""Implements `veil node`, which runs a node and manages its membership: registering, approving, staking and leaving."""

import asyncio
import logging
import os
import signal
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.accounts import ACCOUNT
from veil.cli.founding.backup import backup
from veil.cli.founding.reset import reset
from veil.cli.founding.restore import restore
from veil.cli.missing_parts import require_node_parts
from veil.cli.nodes.cordon import cordon, drain, uncordon
from veil.cli.nodes.evict import evict
from veil.cli.nodes.exposure import exposure
from veil.cli.nodes.init import init
from veil.cli.nodes.mark_down import mark_down
from veil.cli.nodes.node_accounts import reassign, set_operator, set_payee
from veil.cli.registry.administration import (
    allow_unused_option,
    check_used,
    directory_option,
    keystore_option,
    output_option,
    registry,
    registry_read,
)
from veil.cli.registry.key import node_key
from veil.cli.registry.registration import own_peer, registered, show
from veil.cli.registry.values import CONTENT, ETHER, PEER, ether
from veil.client.command_line.connection import parse_duration
from veil.client.command_line.groups import CommandGroup

if TYPE_CHECKING:
    from veil.base.types import Address, PeerId
    from veil.cluster.chain.client import RegistryChain
    from veil.model.store.rows import NodeRow


log = logging.getLogger(__name__)

force_option = click.option("--force", is_flag=True, help="go on even if the node is a member of the key committee")


@click.group(cls=CommandGroup)
def node() -> None:
    """Set up, run, register and retire a node.

    A new node needs `init`, `register`, an administrator's `approve`, and `run`.
    """


for command in (init, cordon, uncordon, drain, evict, exposure, mark_down, node_key, reassign, set_operator, set_payee):
    node.add_command(command)
node.add_command(backup)
node.add_command(restore)
node.add_command(reset)
node.add_old_name("operator", set_operator)
node.add_old_name("payee", set_payee)


@node.command(short_help="run the node")
@directory_option
@click.option(
    "--log-level",
    default="INFO",
    show_default=True,
    type=click.Choice(["DEBUG", "INFO", "WARNING", "ERROR"]),
    help="the least severe messages to log",
)
def run(directory: Path, log_level: str) -> None:
    """Run the node in --dir until SIGTERM or SIGINT. Its containers keep running when it stops."""
    from veil.base.processes import memory
    from veil.base.settings.loading import ENV_FILE, env_lines, load_settings, unknown_variables
    from veil.base.types import SystemClock
    from veil.node import log_lines
    from veil.node.lock import only_node

    require_node_parts()
    memory.keep_little()
    memory.collect_rarely()
    settings = load_settings(directory)
    log_lines.begin(log_level, settings.log_format)
    file = env_lines(settings.directory / ENV_FILE)
    for sentence in (*file.ignored, *unknown_variables()):
        log.warning("%s", sentence)
    variables = file.values | os.environ
    if variables.get("VEIL_DOCKER_SOCKET") and not variables.get("VEIL_RUNTIME") and settings.runtime != "docker":
        log.warning("VEIL_DOCKER_SOCKET is not used: this node's containers are in containerd, until VEIL_RUNTIME=docker is set")
    from veil.node.rollback.reset import reset_if_requested  # it needs the parts of a node

    with only_node(settings.directory):
        reset_if_requested(settings.directory, SystemClock())
        starts_again = asyncio.run(_run(settings))
    if starts_again:  # a new process has no pad and no key share in its memory
        os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])  # noqa: S606 - this command


async def _run(settings: object) -> bool:
    from veil.base.processes.memory import collect_rarely
    from veil.base.settings.node import NodeSettings
    from veil.cli.nodes.features import features_for
    from veil.cli.ui import words
    from veil.node.node import run_node

    collect_rarely()
    assert isinstance(settings, NodeSettings)
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    for stop_signal in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(stop_signal, stop.set)
    return await run_node(settings, features_for(settings), stop, words)


@node.command("stop-containers", short_help="stop the containers of a stopped node")
@directory_option
@click.option("--grace-max", default="5m", show_default=True, help="the longest grace period that a Pod gets")
def stop_containers(directory: Path, grace_max: str) -> None:
    """Stop the containers of the node in --dir, with their preStop hooks and grace periods. Stop the node first.

    The unit veil-containers runs this when the machine shuts down.

    After the boot the node starts the interrupted containers again, which counts neither as a restart nor as a Job's failure. A
    pod with restartPolicy: Never and no retry left has failed. Replicas without data have moved if the node was silent for 30
    seconds.
    """
    from veil.base.settings.loading import load_settings
    from veil.node import log_lines
    from veil.node.instances import shutdown
    from veil.node.lock import only_node

    settings = load_settings(directory)
    grace_max_s = parse_duration(grace_max)
    log_lines.begin("INFO", settings.log_format)
    with only_node(settings.directory):
        log.info("stopped %d containers", asyncio.run(shutdown.stop_containers(settings, grace_max_s=grace_max_s)))


@node.command(short_help="ask to join the cluster")
@output_option
@keystore_option
@directory_option
def register(output: str, keystore: Path | str | None, directory: Path) -> None:
    """Register the node in --dir, with a proof that its key and its operator's account belong together.

    The node becomes a member once an administrator approves it. If an administrator registered it for this account, the command
    confirms that and adds the proof.
    """
    show(asyncio.run(_register(keystore, directory)), output, "an administrator approves it: `veil node approve PEER --dir …`")


async def _register(keystore: Path | str | None, directory: Path) -> dict[str, Any]:
    from veil.base.identity import peer_id_in, peer_id_text
    from veil.base.settings.loading import load_settings
    from veil.client.command_line.output import print_warning
    from veil.errors import Conflict
    from veil.model.wire.nodes import prove_possession_of

    peer = peer_id_in(directory / "peer.key")
    async with registry_read(directory, keystore) as (chain, projection):
        row = projection.node(peer)
        proof = prove_possession_of(directory / "peer.key", chain.cluster, chain.operator)
        if row is None or row.status == "Gone":
            await chain.register_node_with_proof(peer, chain.operator, proof)
        elif row.operator != chain.operator:
            reassign_command = f"veil node reassign {peer_id_text(peer)} {chain.operator}"
            raise Conflict(
                f"the node is registered with the operator {row.operator}, this account is {chain.operator}",
                hint=f"sign with that account. If it is a squatter's, an administrator runs `{reassign_command}`",
            )
        elif not row.proven or await chain.awaits_operator(peer):
            await chain.prove_node(peer, proof)
        name = load_settings(directory).name
        if (row is None or row.name != name) and any(other.name == name for other in projection.nodes()):
            print_warning(f"another node is called {name}, so this one gets a suffix: set another VEIL_NODE_NAME in its node.env")
        return await registered(chain, peer)


@node.command(short_help="admit a registered node, as administrator")
@click.argument("peer", type=PEER)
@output_option
@keystore_option
@directory_option
def approve(peer: PeerId, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Make the node PEER a member. Only an administrator may do this. The command verifies the node's proof first.

    A founded cluster admits a machine with `veil invite` and `veil approve`.
    """
    show(asyncio.run(_approve(peer, keystore, directory)), output, "it is a member")


async def _approve(peer: PeerId, keystore: Path | str | None, directory: Path) -> dict[str, Any]:
    from veil.errors import NotFound, SignatureInvalid

    async with registry_read(directory, keystore) as (chain, projection):
        row = projection.node(peer)
        if row is None or row.status == "Gone":
            raise NotFound("no such node is registered", hint="its operator runs `veil node register`")
        if not row.proven:
            raise SignatureInvalid(
                "the node has no valid proof that its key and its operator's account belong together",
                hint="its operator runs `veil node register`; against a squatter, run `veil node reassign PEER ACCOUNT`",
            )
        await chain.approve_node_of(peer, row.operator)
        return await registered(chain, peer)


@node.command(short_help="remove a node, by a vote or as administrator")
@click.argument("peer", type=PEER)
@force_option
@output_option
@keystore_option
@directory_option
def remove(peer: PeerId, force: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Remove the node PEER from the registry, for example a squatter or a node whose operator is gone. An administrator does
    this. In a founded cluster it is a vote, unless the key of the node's own organisation signs.

    Its replicas start elsewhere. A member with a stake or an open dispute becomes Leaving. The stake still belongs to its
    operator, and can be slashed during the unbonding period. For a member of the key committee, rotate the keys first.
    """
    from veil.cli.nodes.key_holders import refuse_holder
    from veil.cluster.chain.governance.unsigned import sender_of

    async def act() -> dict[str, Any]:
        async with registry_read(directory, keystore) as (chain, projection):
            refuse_holder(directory, projection, peer, force=force)
            row = projection.members().get(peer)
            own_organisations = [
                organisation.id for organisation in projection.organisations() if organisation.key == sender_of(chain)
            ]
            if projection.council() is not None and row is not None and row.organisation in own_organisations:
                await chain.remove_own_node(row.organisation, peer)
            else:
                await chain.remove_node(peer)
            return await registered(chain, peer)

    show(asyncio.run(act()), output, "")


@node.command(short_help="add ether to a node's stake")
@click.argument("amount", type=ETHER)
@click.option("--peer", type=PEER, help="the node's peer ID (default: the node in --dir)")
@output_option
@keystore_option
@directory_option
def stake(amount: int, peer: PeerId | None, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Add AMOUNT ether to the node's stake. It can be slashed while the node is a member, and during the unbonding period."""

    async def act() -> dict[str, Any]:
        async with registry(directory, keystore) as chain:
            node_peer = peer or own_peer(directory)
            await chain.stake(node_peer, amount)
            return await registered(chain, node_peer)

    show(asyncio.run(act()), output, "")


@node.command(short_help="leave the cluster and get the stake back")
@click.option("--timeout", default="10m", show_default=True, help="how long its replicas may take to move, e.g. 90s, 1h")
@click.option("--now", is_flag=True, help="stop the replicas at once instead of moving them; other nodes start them again")
@force_option
@output_option
@keystore_option
@directory_option
def leave(timeout: str, now: bool, force: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Take the node in --dir out of the cluster. A member runs the command twice.

    The first run drains the node and makes it Leaving. After the unbonding period, the second run makes it Gone and pays the
    stake to the operator. A payee collects it with `veil node withdraw`. A Pending node is Gone at once. A member of the key
    committee has the keys rotated first.
    """
    limit_s = None if now else parse_duration(timeout)
    fields = asyncio.run(_leave(keystore, directory, limit_s, force=force))
    payee_hint = "its payee collects the stake: `veil node withdraw`, signed by that account"
    show(fields, output, payee_hint if fields["status"] == "Gone" and "payee" in fields else "")


async def _leave(keystore: Path | str | None, directory: Path, limit_s: float | None, *, force: bool) -> dict[str, Any]:
    """Takes the next step of leaving. With ``limit_s`` None it does not wait for the node's replicas to move."""
    from veil.cli.nodes.key_holders import refuse_holder
    from veil.cluster.chain.ports import NodeStatus
    from veil.errors import Conflict, NotFound

    peer = own_peer(directory)
    async with registry_read(directory, keystore) as (chain, projection):
        row = projection.node(peer)
        if row is None or row.status == "Gone":
            raise NotFound("the node is not registered", hint="there is nothing to leave")
        refuse_holder(directory, projection, peer, force=force)
        if limit_s is not None:
            await _empty(chain, row, directory, limit_s)
        if row.status in ("Active", "Cordoned"):
            await chain.set_node_status(peer, NodeStatus.LEAVING)
            return await registered(chain, peer)
        bond = await chain.stake_of(peer)
        if row.status == "Leaving" and bond.disputes:
            raise Conflict(f"{bond.disputes} disputes against the node are open", hint="wait until they are decided or lapse")
        payee = await chain.payee_of(peer)  # the registry forgets the payee once the node is Gone
        await chain.set_node_status(peer, NodeStatus.GONE)
        credit_wei = await chain.credit_of(chain.operator)
        if credit_wei:
            await chain.withdraw(chain.operator)
        payee_field = {"payee": payee} if payee not in (None, chain.operator) and bond.amount_wei else {}
        return await registered(chain, peer) | {"paidOutEther": ether(credit_wei)} | payee_field


async def _empty(chain: RegistryChain, row: NodeRow, directory: Path, limit_s: float) -> None:
    """Drains the node, and returns once nothing runs on it. Raises Conflict, DeadlineExceeded."""
    from veil.cli.nodes import before_leave
    from veil.cluster.chain.governance.unsigned import sender_of
    from veil.cluster.chain.ports import NodeStatus
    from veil.errors import Conflict

    if not await asyncio.to_thread(before_leave.is_running, directory):
        before_leave.refuse_with_remains(directory)
        return
    if row.status == "Active":
        sender = sender_of(chain) or row.operator
        if await chain.read("paused") or (sender != row.operator and not await chain.has_role("NODE_ADMIN", sender)):
            raise Conflict(
                "only the operator, a vote or an administrator can drain the node, and not during a pause",
                hint="add --now to leave undrained",
            )
        await chain.set_node_status(row.peer, NodeStatus.CORDONED)
    if row.status != "Pending":
        await asyncio.to_thread(before_leave.wait_until_empty, directory, row.name, limit_s)


@node.command(short_help="confirm a node's labels")
@click.argument("peer", type=PEER)
@click.option("--no-more", is_flag=True, help="stop vouching for the labels")
@output_option
@keystore_option
@directory_option
def vouch(peer: PeerId, no_more: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Vouch for the labels that the node PEER has now. That takes a vote, or an administrator.

    From then on the node's labels count only while they are exactly these. The host name is exempt.
    """
    show(asyncio.run(_vouch(peer, no_more, keystore, directory)), output, "")


async def _vouch(peer: PeerId, no_more: bool, keystore: Path | str | None, directory: Path) -> dict[str, Any]:
    from veil.base.types import Digest
    from veil.cluster.chain.organisations.council import council_of
    from veil.cluster.chain.organisations.voting import by_vote
    from veil.errors import NotFound
    from veil.model.wire.nodes import labels_digest
    from veil.model.wire.offers import HOSTNAME_LABEL

    async with registry_read(directory, keystore) as (chain, projection):
        row = projection.node(peer)
        if row is None or row.info is None or row.status == "Gone":
            raise NotFound("the node has not published its labels yet", hint="start it, once it is approved")
        labels = {name: value for name, value in row.info.all_labels.items() if name != HOSTNAME_LABEL}
        digest = Digest(bytes(32)) if no_more else labels_digest(labels)
        if (council := await council_of(chain)) is not None and await council.voter_of(chain.operator):
            await by_vote(council, council.registry_call("setNodeLabels", peer, digest))  # else its operator would vouch alone
        else:
            await chain.set_node_labels(peer, digest)
        label_texts = [f"{name}={value}" for name, value in sorted(labels.items())]
        return await registered(chain, peer) | {"labels": label_texts, "vouched": not no_more}


@node.command(short_help="take from a node's stake, as arbiter")
@click.argument("peer", type=PEER)
@click.argument("amount", type=ETHER)
@click.option("--reason", type=CONTENT, required=True, help="a file with the reason")
@output_option
@keystore_option
@directory_option
def slash(peer: PeerId, amount: int, reason: bytes, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Move up to AMOUNT ether from the stake of PEER to the pool. Only an arbiter may do this.

    The registry stores the digest of the reason. The node in --dir keeps the file for other members.
    """

    async def act() -> dict[str, Any]:
        from veil.cluster.mesh.blobs import BlobStore

        digest = BlobStore(directory / "blobs").put(reason)
        async with registry(directory, keystore) as chain:
            await chain.slash(peer, amount, digest)
            return await registered(chain, peer) | {"reason": digest.hex(), "poolEther": ether(await chain.slashed_pool())}

    show(asyncio.run(act()), output, "")


@node.command(short_help="collect what the registry owes you")
@click.option("--to", type=ACCOUNT, help="the account to pay (default: the signing one)")
@allow_unused_option
@output_option
@keystore_option
@directory_option
def withdraw(to: Address | None, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Collect everything that the registry owes the signing account, such as released stakes and returned bonds."""

    async def act() -> dict[str, Any]:
        async with registry(directory, keystore) as chain:
            if to is not None:
                await check_used(chain.endpoints, to)
            owed = await chain.credit_of(chain.operator)
            await chain.withdraw(to or chain.operator)
            return {"account": chain.operator, "to": to or chain.operator, "paidOutEther": ether(owed)}

    show(asyncio.run(act()), output, "")
