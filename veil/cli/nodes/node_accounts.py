"""Implements `veil node set-operator`, `reassign` and `set-payee`, which set a node's operator and the account that is paid."""

import asyncio
import shlex
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.accounts import ACCOUNT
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
from veil.cli.registry.values import PEER

if TYPE_CHECKING:
    from veil.base.types import Address, PeerId
    from veil.cluster.chain.client import RegistryChain
    from veil.model.store.projection import Projection


@click.command(short_help="choose the account that gets the stake back")
@click.argument("account", type=ACCOUNT, required=False)
@click.option("--peer", type=PEER, help="the node's peer ID (default: the node in --dir)")
@allow_unused_option
@output_option
@keystore_option
@directory_option
def set_payee(account: Address | None, peer: PeerId | None, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Have the node's stake paid to ACCOUNT instead of the operator, whose key is on the node. Without ACCOUNT, show the payee.

    The operator names the first payee, ideally before staking. From then on only the payee can change the payee or the operator.
    Check the address: if its key is lost, so is the stake.
    """

    async def act() -> dict[str, Any]:
        async with registry(directory, keystore) as chain:
            node_peer = peer or own_peer(directory)
            registration = await _checked_registration(chain, node_peer, to_change=account is not None)
            if account is None or account == registration["payee"] != registration["operator"]:
                return registration
            await check_used(chain.endpoints, account)
            await chain.set_payee(node_peer, account)
            return await registered(chain, node_peer)

    show(asyncio.run(act()), output, "", with_stake=True)


@click.command(short_help="hand a node to another account")
@click.argument("account", type=ACCOUNT)
@accept_option
@allow_unused_option
@output_option
@keystore_option
@directory_option
def set_operator(
    account: Address, accept_with: Path | str | None, output: str, keystore: Path | str | None, directory: Path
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
    restart_hint = (
        f"start the node again with the key of {account}: in {directory}/operator.key, or named by VEIL_OPERATOR_KEYSTORE"
    )
    offer_hint = f"this is only an offer. {account} accepts it with its key: `{_accepting(account, directory)}`"
    show(fields, output, {"Offered": offer_hint, "Withdrawn": ""}.get(fields.get("state", ""), restart_hint))


def _accepting(account: Address, directory: Path) -> str:
    return f"veil node set-operator {account} --dir {shlex.quote(str(directory))} --keystore KEY"


async def _hand_over(account: Address, keystore: Path | str | None, directory: Path) -> dict[str, Any]:
    """Offers the node, accepts it or withdraws an offer, all by the same call. Returns the node as it is afterwards."""
    from veil.base.identity import peer_id_in
    from veil.cluster.chain.governance.unsigned import sender_of
    from veil.errors import Conflict
    from veil.model.wire.nodes import prove_possession_of

    peer = peer_id_in(directory / "peer.key")
    async with registry_read(directory, keystore) as (chain, projection):
        offered_to = await chain.offered_operator(peer)
        accepts = offered_to == account == sender_of(chain)
        registration = await _checked_registration(chain, peer, to_change=not accepts)
        if account == registration["operator"] and offered_to is None:
            return registration
        if registration["status"] == "Pending":
            raise Conflict(
                "the node is Pending: nobody has approved it yet",
                hint="take it out with `veil node leave`, and register it with the other account",
            )
        if account != registration["operator"]:
            _check_share_journal(projection, peer, directory)
            await announce(chain, account, _accepting(account, directory))
        if not await chain.asks_consent():
            await check_used(chain.endpoints, account)
        await chain.set_operator(peer, account, prove_possession_of(directory / "peer.key", chain.cluster, account))
        if await chain.offered_operator(peer) == account:
            return registration | {"state": "Offered", "offeredTo": account}
        return await registered(chain, peer) | ({"state": "Withdrawn"} if account == registration["operator"] else {})


@click.command(short_help="replace a squatter, as administrator")
@click.argument("peer", type=PEER)
@click.argument("account", type=ACCOUNT)
@allow_unused_option
@output_option
@keystore_option
@directory_option
def reassign(peer: PeerId, account: Address, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Register the node PEER for ACCOUNT, in place of a Pending registration by another account. Only an administrator may.

    Both happen in one transaction, so a squatter cannot register the node again in between.
    """

    async def act() -> dict[str, Any]:
        async with registry(directory, keystore) as chain:
            await check_used(chain.endpoints, account)
            await chain.reassign_node(peer, account)
            return await registered(chain, peer)

    show(asyncio.run(act()), output, f"{account} confirms it with `veil node register`; then run `veil node approve PEER`")


async def _checked_registration(chain: RegistryChain, peer: PeerId, *, to_change: bool) -> dict[str, Any]:
    """Returns what the registry has of the node.

    Raises NotFound. With ``to_change`` it raises Forbidden if the signing account may not change the node.
    """
    from veil.cluster.chain.governance.unsigned import sender_of
    from veil.errors import Forbidden, NotFound

    registration = await registered(chain, peer)
    if registration["status"] == "Gone":
        raise NotFound("the node is not registered", hint="`veil node register` does it")
    decider = registration["payee"]
    sender = sender_of(chain)
    if to_change and sender not in (None, decider):
        role = "operator" if decider == registration["operator"] else "payee"
        raise Forbidden(f"{sender} does not decide that: the node's {role} {decider} does", hint="sign with that account")
    return registration


def _check_share_journal(projection: Projection, peer: PeerId, directory: Path) -> None:
    """Raises Conflict unless the node's key share belongs to the journal in ``directory``.

    When the operator changes, the registry forgets the node's journals, and the next journal that asks gets the key share. Any
    other journal would decrypt rounds a second time.
    """
    from veil.errors import Conflict
    from veil.model.store.journal import id_of

    row = projection.node(peer)
    active_epochs = {epoch.epoch for epoch in projection.epochs() if epoch.active}
    share_journals = {journal for epoch, journal in row.info.journals if epoch in active_epochs} if row and row.info else set()
    if share_journals - {id_of(directory / "journal.db")}:
        raise Conflict(
            f"the node's share of the cluster's key belongs to another journal than {directory / 'journal.db'}",
            hint="run this in the node's own directory; if its journal is lost, rotate the keys first",
        )
