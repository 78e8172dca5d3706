"""Operators mark a node down by hand, one of them a multisig, on a real anvil."""

import json

import pytest
from eth_account.messages import encode_typed_data

from tests.integration.cli.multisig import Multisig, compiled
from tests.integration.cli.registry_place import Place
from veil.base.identity import Identity, peer_id_text
from veil.base.settings.loading import read_env_file, write_settings
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.wire.nodes import prove_possession

pytestmark = pytest.mark.chain


async def join(place: Place, name: str) -> tuple[str, str]:
    """A member with an operator of its own: its peer ID, and its directory."""
    home, identity, operator = place.root / name, Identity.generate(), LocalSigner.generate()
    home.mkdir()
    identity.save(home / "peer.key")
    operator.save(home / "operator.key")
    write_settings(home, read_env_file(place.home / "node.env") | {"VEIL_NODE_NAME": name})
    await place.chain.fund(operator.address)
    await place.told("node", "register", "--dir", str(home))
    await place.as_admin("node", "approve", peer_id_text(identity.peer_id))
    return peer_id_text(identity.peer_id), str(home)


async def test_a_multisig_and_an_account_mark_a_node_down(place: Place) -> None:
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    dead, _ = await join(place, "dead")
    _, safe_s = await join(place, "safe")
    owners = [LocalSigner.generate() for _ in range(3)]
    payer = LocalSigner.load(place.home / "operator.key")
    safe = await Multisig.deploy(place.chain.rpc_url, compiled(place.root / "made"), owners, payer)
    await place.told("node", "operator", safe.address, "--dir", safe_s)
    accepts = await place.veil("node", "operator", safe.address, "--print-call", "--from", safe.address, "--dir", safe_s)
    (place.root / "accept.json").write_text(accepts.out)
    await safe.make(place.root / "accept.json", *owners[:2])

    mark = ("node", "mark-down", dead)
    await place.refused(1, "no operator of a member", *mark, "--keystore", str(place.admin))
    first = await place.node(*mark)
    assert (first["marked"], first["needed"], first["operators"]) == (False, 2, [payer.address])
    assert "1 more must sign" in (await place.veil(*mark, "--dir", str(place.home))).err
    await place.refused(1, "2 must", *mark, "--signature", *first["signatures"], "--print-call")

    code, out, _ = await place.veil(*mark, "--typed-data", "--print-call", "--dir", safe_s)
    message = encode_typed_data(full_message=json.loads(out))
    by_address = sorted(owners[:2], key=lambda owner: owner.address.lower())
    signed = [bytes(owner._account.sign_message(message).signature).hex() for owner in by_address]
    too_few = ("--signature", f"{safe.address}:0x{signed[0]}")
    await place.refused(1, "does not confirm the signature as its own", *mark, *too_few)
    enough = ("--signature", f"{safe.address}:0x{''.join(signed)}")
    code, out, err = await place.veil(*mark, *enough, "--signature", *first["signatures"], "--print-call", "--dir", safe_s)
    assert (code, "markDown(" in err) == (0, True), err

    marked = await place.node(*mark, *enough)
    assert (marked["marked"], set(marked["operators"])) == (True, {payer.address, safe.address})
    await place.refused(1, "marked down already", *mark)


async def test_two_accounts_of_one_organisation_count_once(place: Place) -> None:
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    dead, _ = await join(place, "dead")
    second, other = Identity.generate(), LocalSigner.generate()
    other.save(place.root / "other.key")
    await place.chain.fund(other.address)
    async with place.chain_of_operator() as own:
        await own.register_node_with_proof(second.peer_id, own.operator, prove_possession(second, own.cluster, own.operator))
        await place.as_admin("node", "approve", peer_id_text(second.peer_id))
        taker = RegistryChain(place.chain.rpc_url, own.registry, other)
        await taker.start()
        for caller in (own, taker):
            await caller.set_operator(second.peer_id, other.address, prove_possession(second, own.cluster, other.address))
        await taker.close()
    mark = ("node", "mark-down", dead)
    first = await place.node(*mark)
    both = await place.node(*mark, "--signature", *first["signatures"], "--keystore", str(place.root / "other.key"))
    assert (both["marked"], both["needed"], len(both["operators"])) == (False, 2, 1)
