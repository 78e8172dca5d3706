"""A small member joins a real registry by its words, and reads and writes it through three seats, of which one lies."""

import asyncio
from contextlib import closing
from pathlib import Path

import pytest

from tests.doubles.mesh.network import FakeNetwork
from tests.doubles.mesh.serving import unchecked
from tests.doubles.ports import free_port
from tests.integration.chain.organisations.founded import Founded, founded_on
from tests.unit.node.founding.lines import CHARTER
from tests.waiting import until
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import PeerId
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.events.history import keep_up, read_registry
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.light_client.calls import RpcCall, pack_calls, pack_outcomes, unpack_calls, unpack_outcomes
from veil.cluster.light_client.client import LightClient
from veil.cluster.light_client.seat import SeatAnswers
from veil.cluster.light_client.sources import read_sources
from veil.errors import Untrusted
from veil.model.store.projection import Projection
from veil.model.wire.codec import encode
from veil.model.wire.peers.light_client import CALLS_PROTOCOL, TIP_PROTOCOL, ChainSource, ChainSources, ChainTip
from veil.node.founding.answers import OperatorAnswers
from veil.node.founding.approval import OwnCluster, approve_heard, requests_of
from veil.node.founding.words import six_words

pytestmark = pytest.mark.chain

GENESIS = b"g" * 32


async def test_the_words_of_a_small_member_cover_its_seats(dev_chain: DevChain, tmp_path: Path) -> None:
    async with founded_on(dev_chain) as founded:
        alpha, request = founded["alpha"], await founded.invited("kiosk", JoinKind.SMALL)
        await alpha.council.relay(request)
        cluster = OwnCluster(OperatorAnswers(CHARTER, "alpha", "", 100, ""), alpha.chain, alpha.council, GENESIS, tmp_path)
        digest, asking = request.digest(founded.terms("kiosk", JoinKind.SMALL)), await requests_of(alpha.council, "kiosk")

        def words(*seats: bytes) -> str:
            return " ".join(six_words(CHARTER, GENESIS, alpha.chain.deploy_block, digest, seats=seats))

        for false_seats in ((), (alpha.identity.peer_id, b"a puppet of the inviter".ljust(32))):
            with pytest.raises(Untrusted):
                await approve_heard(cluster, asking, words(*false_seats))
        assert (await approve_heard(cluster, asking, words(alpha.identity.peer_id)))["state"] == "Admitted"
        assert [(row.name, row.has_vote) for row in await alpha.council.organisations()] == [("alpha", True), ("kiosk", False)]


async def test_it_reads_and_writes_through_the_seats_and_follows_their_change(dev_chain: DevChain, tmp_path: Path) -> None:
    async with founded_on(dev_chain) as founded:
        await founded.join("beta", "alpha")
        await founded.join("gamma", "alpha", "beta")
        kiosk = await founded.join("kiosk", "alpha", "beta", kind=JoinKind.SMALL)
        network, alpha = FakeNetwork(), founded["alpha"]
        seats = [founded[name].identity.peer_id for name in ("alpha", "beta", "gamma")]
        for machine in founded.machines.values():
            network.mesh(machine.identity.peer_id).allow(dict.fromkeys((*seats, kiosk.identity.peer_id), ()))
            await network.mesh(machine.identity.peer_id).start()
        answers = SeatAnswers(_follow(founded, alpha.chain), alpha.chain.endpoints.current, lambda: False)
        for seat in seats[:2]:
            network.mesh(seat).serve(TIP_PROTOCOL, answers.serve_tip)
            network.mesh(seat).serve(CALLS_PROTOCOL, answers.serve_calls)
        network.mesh(seats[2]).serve(TIP_PROTOCOL, unchecked(_claim_a_later_block))
        network.mesh(seats[2]).serve(CALLS_PROTOCOL, unchecked(_hide_everything))

        url = f"http://127.0.0.1:{free_port()}"
        chain = RegistryChain(url, alpha.chain.registry, kiosk.signer, deploy_block=alpha.chain.deploy_block)
        founded.closing.push_async_callback(chain.close)
        projection = founded.closing.enter_context(closing(Projection(None, alpha.chain.cluster)))
        sources = ChainSources(alpha.chain.chain_id, tuple(ChainSource(seat, ()) for seat in seats))
        client = LightClient(tmp_path, sources, url, network.mesh(kiosk.identity.peer_id), projection)
        founded.closing.push_async_callback(client.close)
        await client.sync()
        await until(lambda: client.majority.tip, what="a majority answers")
        await chain.start()
        founded.closing.push_async_callback(cancel_and_wait, asyncio.create_task(keep_up(chain, projection)))

        await chain.rename_organisation(kiosk.signer.address, "shop")
        await until(lambda: "shop" in {row.name for row in projection.organisations()}, what="it reads its own write")
        with closing(await read_registry(alpha.chain)) as first_hand:
            assert projection.head() == first_hand.head()

        for name in ("alpha", "beta"):
            await founded[name].council.expel(founded["gamma"].signer.address)
        await until(lambda: seats[2] not in projection.members(), what="it reads the expulsion")
        await client.sync()
        stored = read_sources(tmp_path)
        assert stored is not None
        assert [source.peer for source in stored.seats] == list(client.seats) == seats[:2]

        filtering = pack_calls([RpcCall("eth_newBlockFilter", []), RpcCall("anvil_mine", [])])
        for outcome in unpack_outcomes(await answers.serve_calls(kiosk.identity.peer_id, filtering), 2):
            assert b"no such method" in outcome


def _follow(founded: Founded, chain: RegistryChain) -> Projection:
    projection = founded.closing.enter_context(closing(Projection(None, chain.cluster)))
    founded.closing.push_async_callback(cancel_and_wait, asyncio.create_task(keep_up(chain, projection)))
    return projection


async def _claim_a_later_block(_: PeerId, payload: bytes) -> bytes:
    return encode(ChainTip(block=10**9))


async def _hide_everything(_: PeerId, payload: bytes) -> bytes:
    return pack_outcomes([{"result": []} for _ in unpack_calls(payload)])
