"""`veil key` gives members one-time keys, and lets a joint epoch in only with its dealers' signatures and new enough nodes."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.integration.cli.one_dealer import dealt
from tests.integration.cli.registry_place import Place
from tests.unit.node.epochs.published import others
from tests.unit.secrecy.ceremony.joint_epochs import drafted, in_order, signed
from veil.base.identity import Identity, parse_peer_id, peer_id_text
from veil.base.types import Epoch, Obj
from veil.cli.registry import sealed_marks
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.wire.codec import digest, encode
from veil.model.wire.nodes import ClassReport, prove_possession
from veil.secrecy.ceremony.committee import Committee, read_committee
from veil.secrecy.ceremony.epoch_files import save_epoch
from veil.secrecy.ceremony.sealing_keys import SealingKeys

pytestmark = pytest.mark.chain

HEAD = "apiVersion: veil.dev/v1alpha1\nkind: Committee\nmetadata: {name: test}\nspec:\n  members:\n"


async def test_an_entry_has_a_key_for_the_next_epoch(place: Place) -> None:
    async with place.chain_of_operator() as chain:
        cluster = chain.cluster

    async def entry(*options: str) -> Committee:
        code, out, err = await place.veil("key", "classes", *options, "--dir", str(place.home))
        assert code == 0, err
        (place.root / "committee.yaml").write_text(HEAD + out)
        return read_committee(place.root / "committee.yaml", cluster, {parse_peer_id(place.peer)})

    keys = SealingKeys(place.home)
    assert (type((await entry("--no-one-time-key")).reports[0]), keys.epochs()) == (ClassReport, [])
    first = await entry()
    assert (await entry(), keys.epochs()) == (first, [1])
    assert first.sealing_keys(Epoch(1)) == (keys.make(Epoch(1)),)
    admin = ("--keystore", str(place.admin), "--dir", str(place.home))
    assert (await place.veil("key", "publish", dealt(place, 1, sealed=False), *admin)).code == 0
    assert (await entry()).sealing_keys(Epoch(2)) != (await entry("--epoch", "5")).sealing_keys(Epoch(5))
    await place.refused(1, "not higher than the registry's last", "key", "classes", "--epoch", "1")
    assert keys.epochs() == [1, 2, 5]
    assert "one machine had the whole secret key" in (await place.node("key", "show", "1"))["trust"]


async def members_of_one_operator(place: Place, count: int) -> list[Identity]:
    operator, nodes = LocalSigner.generate(), [Identity.generate() for _ in range(count)]
    await place.chain.fund(operator.address)
    async with place.chain_of_operator() as known:
        chain = RegistryChain(place.chain.rpc_url, known.registry, operator)
    await chain.start()
    for node in nodes:
        await chain.register_node_with_proof(
            node.peer_id, operator.address, prove_possession(node, chain.cluster, operator.address)
        )
        await place.as_admin("node", "approve", peer_id_text(node.peer_id))
    await chain.close()
    return nodes


async def test_a_joint_epoch_needs_its_dealers_and_new_nodes(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    (ours, twin), (theirs,) = await members_of_one_operator(place, 2), await members_of_one_operator(place, 1)
    statuses = [{"peerID": peer_id_text(one.peer_id), "version": "0.7.0"} for one in (ours, twin, theirs)]
    admin, directories = ("--keystore", str(place.admin)), (place.root / f"out-{number}" for number in range(9))
    async with place.chain_of_operator() as chain:
        cluster = chain.cluster

    def nodes_known_to(directory: Path) -> list[Obj]:
        return [{"status": status} for status in statuses]

    def made_by(*dealers: Identity, signatures: int = 2) -> str:
        epoch, blobs = signed(drafted(others(), in_order(*dealers), number=2), in_order(*dealers), cluster)
        epoch = replace(epoch, signatures=epoch.signatures[:signatures])
        save_epoch(directory := next(directories), epoch, {**blobs, digest(epoch): encode(epoch)})
        return str(directory)

    async def done(*arguments: str) -> None:
        code, _, err = await place.veil("key", *arguments, *admin, "--dir", str(place.home))
        assert code == 0, err

    monkeypatch.setattr(sealed_marks, "nodes_known_to", nodes_known_to)
    await done("publish", dealt(place, 1, sealed=True))
    await place.refused(3, "1 of its 2 dealers", "key", "publish", made_by(ours, theirs, signatures=1), *admin)
    await place.refused(3, "not Active or Cordoned", "key", "publish", made_by(ours, Identity.generate()), *admin)
    await place.refused(3, "share an organisation", "key", "publish", made_by(ours, twin), *admin)
    joint, too_old = made_by(ours, theirs), f"node-{twin.peer_id.hex()[:12]} (0.6.0)"
    statuses[1]["version"] = "0.6.0"
    await place.refused(1, too_old, "key", "publish", joint, *admin)
    statuses[1]["version"] = "0.7.0"
    await done("publish", joint)
    shown = await place.node("key", "show", "2")
    assert (shown["madeBy"], set(shown["dealers"])) == ("SeveralDealers", {statuses[0]["peerID"], statuses[2]["peerID"]})

    statuses[1]["version"] = "0.6.0"
    await place.refused(1, too_old, "key", "activate", "2", *admin)
    await place.refused(1, too_old, "key", "retire", "1", *admin)
    await done("activate", "2", "--force")
