"""`veil key ceremony --dealer` refuses what it can before the work begins, and hands the rest to the protocol."""

import asyncio
import json
import shutil
import tempfile
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from tests.doubles.mesh.network import FakeNetwork
from tests.integration.cli.registry_place import Place
from veil.base.identity import Identity, parse_peer_id, peer_id_text
from veil.base.processes import child
from veil.base.types import SystemClock
from veil.cli.registry import dealers, joint_ceremony, sealed_marks
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.store.projection import Projection
from veil.model.wire.nodes import prove_possession
from veil.model.wire.policy import ClusterPolicy, write_policy
from veil.node.peers.posts import MeshPosts
from veil.secrecy.ceremony.joint import holding
from veil.secrecy.ceremony.joint.failures import DealerCheated

pytestmark = pytest.mark.chain


@pytest.fixture
async def other(place: Place) -> AsyncIterator[str]:
    """The peer ID of another organisation's member. The place's own node is a member too, in a directory with a short path."""
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    operator, node = LocalSigner.generate(), Identity.generate()
    await place.chain.fund(operator.address)
    async with place.chain_of_operator() as known:
        chain = RegistryChain(place.chain.rpc_url, known.registry, operator)
    await chain.start()
    await chain.register_node_with_proof(node.peer_id, operator.address, prove_possession(node, chain.cluster, operator.address))
    await chain.close()
    await place.as_admin("node", "approve", peer_id_text(node.peer_id))
    with tempfile.TemporaryDirectory(prefix="veil-") as short:
        place.home = Path(await asyncio.to_thread(shutil.move, place.home, short))
        yield peer_id_text(node.peer_id)


@pytest.fixture(autouse=True)
def harden(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """The commands run in the process of the tests, which is to stay as it is."""
    monkeypatch.setattr(child, "harden", mock := Mock())
    return mock


async def test_the_work_begins_only_when_nothing_is_left_to_refuse(
    place: Place, other: str, harden: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    statuses = [{"peerID": place.peer, "version": "0.7.0"}, {"peerID": other, "version": "0.6.0"}]
    work = AsyncMock(side_effect=DealerCheated("bert cheated", [], hint=""))
    monkeypatch.setattr(joint_ceremony, "hold_jointly", work)
    start = ("key", "ceremony", "--config", "small", "--committee", "none.yaml", "--dealer", other)
    command = (*start, "--dealer", place.peer, "--runs", "4", "--timeout", "2m")

    await place.refused(1, "has no Active or Cordoned node", *start, "--dealer", "nobody")
    await place.refused(2, "versions are unknown", *command)
    monkeypatch.setattr(sealed_marks, "nodes_known_to", lambda *_, **__: [{"status": status} for status in statuses])
    await place.refused(1, "(0.6.0)", *command)
    statuses[1]["version"] = "0.7.0"
    await place.refused(1, "none.yaml cannot be read", *command)
    monkeypatch.setattr(joint_ceremony, "read_committee", Mock(return_value=Mock(peers=(parse_peer_id(other),))))
    await place.refused(1, "(0.7.0)", *command)
    statuses[1]["version"] = "0.8.0"
    await place.refused(2, "carries the ceremony's messages", *command)
    assert (work.called, harden.called) == (False, True)

    node = MeshPosts(FakeNetwork().mesh(parse_peer_id(place.peer)), place.home, SystemClock())
    await node.listen()
    try:
        code, out, err = await place.veil(*command, "-o", "json", "--dir", str(place.home))
        assert (code, out) == (3, ""), err
        assert (other in err, "probability of 75.0%" in err) == (True, True), err
        request, site = work.call_args.args
        assert (request.epoch, request.runs, site.patience_s) == (1, 4, 120)
        assert set(request.dealers) == {parse_peer_id(place.peer), parse_peer_id(other)}

        monkeypatch.setattr(holding, "allows_twins", lambda *_: True)
        monkeypatch.setattr(dealers, "nodes_known_to", sealed_marks.nodes_known_to)
        cases = (("0.7.0", 7, "cannot be twins", 16), ("0.7.0", 8, "are twins", 1), ("0.8.0", 7, "are twins", 1))
        for version, least, said, runs in cases:
            monkeypatch.setattr(Projection, "policy", Mock(return_value=write_policy(ClusterPolicy(least_version=(0, least, 0)))))
            statuses[0]["version"] = version
            _, _, err = await place.veil(*start, "--dealer", place.peer, "--dir", str(place.home))
            assert (said in err, holding.runs_of(work.call_args.args[0], site.directory)) == (True, runs), err

        statuses[1]["version"] = ""  # it is away
        monkeypatch.setattr(joint_ceremony, "unfinished_epoch", lambda _: 7)
        await place.refused(3, "cheated", *command)
        assert work.call_args.args[0].epoch == 7
    finally:
        await node.close()


async def test_a_block_is_confirmed_as_the_policy_or_the_node_says(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    made = Mock()
    monkeypatch.setattr(joint_ceremony, "LaterBlocks", made)
    monkeypatch.setenv("VEIL_FINALITY", "safe")

    async def with_an_empty_transaction(_: object) -> None:
        await made.call_args.kwargs["send_empty"]()

    monkeypatch.setattr(joint_ceremony, "give_up", with_an_empty_transaction)
    await place.node("key", "ceremony", "--give-up")
    async with place.chain_of_operator() as chain:
        assert await chain.endpoints.current().call(str, "eth_getTransactionCount", chain.operator, "latest") == "0x1"
    monkeypatch.setattr(Projection, "policy", lambda _: write_policy(ClusterPolicy(finality="latest")))
    await place.node("key", "ceremony", "--give-up")
    assert [call.args[1] for call in made.call_args_list] == ["safe", "latest"]


async def test_giving_up_nothing_says_so(place: Place) -> None:
    code, out, _ = await place.veil("key", "ceremony", "--give-up", "--dir", str(place.home))
    assert (code, out) == (0, "this node has no unfinished ceremony\n")
    assert json.dumps(await place.node("key", "ceremony", "--give-up")) == '{"givenUp": null}'
