"""Implements `veil node set-operator`, `reassign` and `set-payee`: which account speaks for a node, and which one is paid."""

import asyncio
import shlex
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.registry.administration import (
    allow_unused_option,
    check_used,
    directory_option,
    keystore_option,
    output_option,
    registry,
    registry_read,
)
from veil.cli.registry.offers import accept_option, announce, check_accept_with
from veil.cli.registry.registration import own_peer, registered, show
from veil.cli.registry.values import ADDRESS, PEER

if TYPE_CHECKING:
    from veil.chain.client import RegistryChain
    from veil.store.projection import Projection
    from veil.types import Address, PeerId


@click.command(short_help="choose the account that gets the stake back")
@click.argument("account", type=ADDRESS, required=False)
@click.option("--peer", type=PEER, help="the node's peer ID (default: the node in --dir)")
@allow_unused_option
@output_option
@keystore_option
@directory_option
def set_payee(
    account: "Address | None", peer: "PeerId | None", output: str, keystore: "Path | str | None", directory: Path
) -> None:
    """Have the node's stake paid to ACCOUNT instead of the operator, whose key is on the node. Without ACCOUNT, show the payee.

    The operator names the first payee, ideally before staking. From then on only the payee can change the payee or the operator.
    Check the address: if its key is lost, so is the stake.
    """

    async def act() -> dict[str, Any]:
        async with registry(directory, keystore) as chain:
            whom = peer or own_peer(directory)
            found = await _decided(chain, whom, to_change=account is not None)
            if account is None or account == found["payee"] != found["operator"]:
                return found
            await check_used(chain.endpoints, account)
            await chain.set_payee(whom, account)
            return await registered(chain, whom)

    show(asyncio.run(act()), output, "", with_stake=True)


@click.command(short_help="hand a node to another account")
@click.argument("account", type=ADDRESS)
@accept_option
@allow_unused_option
@output_option
@keystore_option
@directory_option
def set_operator(
    account: "Address", accept_with: "Path | str | None", output: str, keystore: "Path | str | None", directory: Path
) -> None:
    """Make ACCOUNT the operator of the node in --dir, to change a key or to hand the node over. Its workloads keep running.

    The node's payee offers the node, or the operator if there is no payee. ACCOUNT accepts with the same command, signed with its
    own key. Then restart the node with that key. Naming the present operator withdraws an offer.

    A multisig has no key and cannot be the operator: make it the payee.

    The former account keeps its ether, its roles, its rights and its namespaces. An administrator has to vouch for the node's
    labels again. Both accounts count as one organisation.
    """
    check_accept_with(accept_with)
    fields = asyncio.run(_hand_over(account, keystore, directory))
    if accept_with is not None and "offeredTo" in fields:
        fields = asyncio.run(_hand_over(account, accept_with, directory))
    restart = f"start the node again with the key of {account}: in {directory}/operator.key, or named by VEIL_OPERATOR_KEYSTORE"
    offered = f"this is only an offer. {account} accepts it with its key: `{_accepting(account, directory)}`"
    show(fields, output, {"Offered": offered, "Withdrawn": ""}.get(fields.get("state", ""), restart))


def _accepting(account: "Address", directory: Path) -> str:
    return f"veil node set-operator {account} --dir {shlex.quote(str(directory))} --keystore KEY"


async def _hand_over(account: "Address", keystore: "Path | str | None", directory: Path) -> dict[str, Any]:
    """Offers the node, accepts it or withdraws an offer, which all are one call. Returns the node as it is afterwards."""
    from veil.chain.governance.unsigned import sender_of
    from veil.errors import Conflict
    from veil.identity import Identity
    from veil.wire.nodes import prove_possession

    identity = Identity.load(directory / "peer.key")
    peer = identity.peer_id
    async with registry_read(directory, keystore) as (chain, projection):
        offered = await chain.offered_operator(peer)
        accepts = offered == account == sender_of(chain)
        found = await _decided(chain, peer, to_change=not accepts)
        if account == found["operator"] and offered is None:
            return found
        if found["status"] == "Pending":
            raise Conflict(
                "the node is Pending: nobody has approved it yet",
                hint="take it out with `veil node leave`, and register it with the other account",
            )
        if account != found["operator"]:
            _keep_the_share(projection, peer, directory)
            await announce(chain, account, _accepting(account, directory))
        if not await chain.asks_consent():
            await check_used(chain.endpoints, account)
        await chain.set_operator(peer, account, prove_possession(identity, chain.cluster, account))
        if await chain.offered_operator(peer) == account:
            return found | {"state": "Offered", "offeredTo": account}
        return await registered(chain, peer) | ({"state": "Withdrawn"} if account == found["operator"] else {})


@click.command(short_help="replace a squatter, as administrator")
@click.argument("peer", type=PEER)
@click.argument("account", type=ADDRESS)
@allow_unused_option
@output_option
@keystore_option
@directory_option
def reassign(peer: "PeerId", account: "Address", output: str, keystore: "Path | str | None", directory: Path) -> None:
    """Register the node PEER for ACCOUNT, in place of a Pending registration by another account. Only an administrator may.

    Both happen in one transaction, so a squatter cannot register the node again in between.
    """

    async def act() -> dict[str, Any]:
        async with registry(directory, keystore) as chain:
            await check_used(chain.endpoints, account)
            await chain.reassign_node(peer, account)
            return await registered(chain, peer)

    show(asyncio.run(act()), output, f"{account} confirms it with `veil node register`; then run `veil node approve PEER`")


async def _decided(chain: "RegistryChain", peer: "PeerId", *, to_change: bool) -> dict[str, Any]:
    """Returns what the registry has of the node. Raises NotFound, and Forbidden if the account that signs is not to change it."""
    from veil.chain.governance.unsigned import sender_of
    from veil.errors import Forbidden, NotFound

    found = await registered(chain, peer)
    if found["status"] == "Gone":
        raise NotFound("the node is not registered", hint="`veil node register` does it")
    decides, signs = found["payee"], sender_of(chain)
    if to_change and signs not in (None, decides):
        role = "operator" if decides == found["operator"] else "payee"
        raise Forbidden(f"{signs} does not decide that: the node's {role} {decides} does", hint="sign with that account")
    return found


def _keep_the_share(projection: "Projection", peer: "PeerId", directory: Path) -> None:
    """What the registry has of a node's journals ends with its operator, and the next journal that asks gets the key share.

    Raises Conflict unless that can only be the one that has it: another would decrypt rounds a second time.
    """
    from veil.errors import Conflict
    from veil.store.journal import id_of

    row, active = projection.node(peer), {epoch.epoch for epoch in projection.epochs() if epoch.active}
    named = {journal for epoch, journal in row.info.journals if epoch in active} if row and row.info else set()
    if named - {id_of(directory / "journal.db")}:
        raise Conflict(
            f"the node's share of the cluster's key belongs to another journal than {directory / 'journal.db'}",
            hint="run this in the node's own directory; if its journal is lost, rotate the keys first",
        )
