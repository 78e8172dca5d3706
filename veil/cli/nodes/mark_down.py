"""Implements `veil node mark-down`, with which operators declare together, by hand, that a node is dead.

Nodes also do that by themselves when they see another node die.
"""

import asyncio
import json
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.accounts import SIGNATURE
from veil.cli.registry.administration import (
    directory_option,
    keystore_option,
    output_option,
    print_fields,
    prints_call,
    registry_read,
)
from veil.cli.registry.values import PEER

if TYPE_CHECKING:
    from veil.base.types import Address, PeerId
    from veil.cluster.chain.client import RegistryChain
    from veil.model.store.projection import Projection


@click.command("mark-down", short_help="sign that a node is dead")
@click.argument("peer", type=PEER)
@click.option(
    "--signature",
    "signatures",
    type=SIGNATURE,
    multiple=True,
    help="another operator's signature, or 0xACCOUNT:0x… for a multisig; repeatable",
)
@click.option("--typed-data", is_flag=True, help="print the EIP-712 message for a multisig's owners instead of signing")
@output_option
@keystore_option
@directory_option
def mark_down(
    peer: PeerId, signatures: tuple[bytes, ...], typed_data: bool, output: str, keystore: Path | str | None, directory: Path
) -> None:
    """Sign that the node PEER is dead. Once enough operators have signed, it is marked down and rounds leave it out.

    Until then the command prints what the next operator should run. A marked node that is alive comes back by itself.

    A node signs by itself when it has seen the other dead for a lease, and sees more than half of the unmarked members. The
    marked node removes the mark once it sees more than half of the members again. Both cost gas, so an operator marks one node
    twice in a row and then once an hour, and sends at most 10 marks an hour. A node returns 3 times in a row, and then 6 times
    an hour.
    """

    async def act() -> dict[str, Any]:
        async with registry_read(directory, keystore) as (chain, projection):
            operators = _operators(projection, peer)
            incarnation = await chain.down_floor(peer) + 1
            if typed_data:
                return await _message(chain, peer, incarnation)
            return await _mark(chain, peer, incarnation, signatures, operators)

    fields = asyncio.run(act())
    if output == "json" or typed_data:
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields({name: value for name, value in fields.items() if name != "signatures"})
    if not fields["marked"]:
        signature_options = " ".join(f"--signature {signature}" for signature in fields["signatures"])
        missing_count = fields["needed"] - len(fields["operators"])
        click.echo(
            f"{missing_count} more must sign. The next one: veil node mark-down {fields['peer']} {signature_options}", err=True
        )


def _operators(projection: Projection, peer: PeerId) -> dict[Address, Address]:
    """Returns the operators that may sign that ``peer`` is dead, each with its organisation. Raises NotFound, Conflict."""
    from veil.errors import Conflict, NotFound
    from veil.model.store.rows import MEMBER_STATUSES

    members = {row.peer: row for row in projection.nodes() if row.status in MEMBER_STATUSES}
    if peer not in members:
        raise NotFound("no such node is a member", hint="`veil get nodes -o json` has the peer IDs")
    if members[peer].down_incarnation is not None:
        raise Conflict("the node is marked down already", hint="it comes back by itself once it sees most members")
    return {row.operator: row.organisation for row in members.values()}


async def _message(chain: RegistryChain, peer: PeerId, incarnation: int) -> dict[str, Any]:
    from veil.cluster.chain.signed_messages import mark_down_message

    chain_id = int(await chain.endpoints.current().call(str, "eth_chainId"), 16)
    message = mark_down_message(chain_id, chain.registry, peer, incarnation)
    return message | {"message": {"peerID": "0x" + peer.hex(), "incarnation": incarnation}}


async def _mark(
    chain: RegistryChain, peer: PeerId, incarnation: int, signatures: Sequence[bytes], operators: dict[Address, Address]
) -> dict[str, Any]:
    """Collects the signatures, and marks the node down if they are enough.

    The command's own account signs too, unless the command only prints a call.
    """
    from veil.base.identity import peer_id_text
    from veil.cluster.chain.signed_messages import contract_of
    from veil.errors import Forbidden

    by_signer: dict[Address, bytes] = {}
    for signature in signatures:
        signer = chain.mark_down_signer(peer, incarnation, signature) or contract_of(signature)
        if signer not in operators:
            raise Forbidden(
                f"0x{signature.hex()} is no signature of a member's operator for this",
                hint="signatures expire when the node is marked or comes back: run this without --signature first",
            )
        by_signer[signer] = signature
    if not prints_call() and chain.operator in operators:
        by_signer[chain.operator] = await chain.sign_mark_down(peer, incarnation)
    if not by_signer:
        raise Forbidden("no operator of a member signs", hint="name an operator's key with --keystore, or add --signature")
    by_organisation = {operators[signer]: signer for signer in by_signer}  # the registry accepts one signer of each organisation
    by_signer = {signer: by_signer[signer] for signer in by_organisation.values()}
    needed = await chain.down_signers()
    if marked := len(by_signer) >= needed:
        await chain.mark_down(peer, incarnation, list(by_signer.values()))
    elif prints_call():
        raise Forbidden(f"{len(by_signer)} operators sign, {needed} must", hint="collect more signatures, without --print-call")
    return {
        "peer": peer_id_text(peer),
        "marked": marked,
        "needed": needed,
        "operators": sorted(by_signer),
        "signatures": ["0x" + signature.hex() for signature in by_signer.values()],
    }
