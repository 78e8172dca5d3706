"""A node's dealer as a real process: what it makes, what it asks of its node, and how it ends."""

import asyncio
import os
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.node.renewal.cluster import IDENTITIES, facts_of
from tests.unit.secrecy.ceremony.joint.world import CLUSTER, ToyChain
from veil.base.types import Digest, Epoch
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import ChainUnavailable
from veil.model.wire.codec import sha256
from veil.model.wire.dealers import decode_epoch
from veil.node.renewal.plan import next_plan
from veil.secrecy.ceremony.committee import sign_report
from veil.secrecy.ceremony.sealing_keys import SealingKeys
from veil.secrecy.ceremony.unattended import process
from veil.secrecy.ceremony.unattended.lines import DealerOrder, DealerOutcome

pytestmark = pytest.mark.fhe

ASKING = """
import asyncio, sys
from veil.secrecy.ceremony.unattended.dealer_child import NodePipes, ChainUnavailable, child
incoming, outgoing = child.take_pipes()
incoming.readline()
node = NodePipes(incoming, outgoing)
for ask in (node.head(), node.confirmed_hash(7), node.confirmed_hash(999), node.confirmed_hash(0)):
    try:
        node.note(repr(asyncio.run(ask)))
    except ChainUnavailable as error:
        node.note(error.message)
outgoing.write(b'{"type": "DealerOutc')
sys.exit(7)
"""

WAITING = """import os, signal; print('{"type": "DealerProgress", "text": "%d"}' % os.getpid(), flush=True); signal.pause()"""


class FailingChain(ToyChain):
    async def confirmed_hash(self, number: int) -> bytes | None:
        if not number:
            raise ChainUnavailable("no endpoint answers")
        return await super().confirmed_hash(number)


@pytest.fixture
def order(tmp_path: Path) -> DealerOrder:
    plan, out = next_plan(facts_of("A", 1, 1)), str(tmp_path / "out")
    return DealerOrder(directory=str(tmp_path), out=out, cluster=CLUSTER, plan=plan, reports=("no report",), names=("a",))


async def test_one_organisation_deals_alone_over_what_a_killed_dealer_left(order: DealerOrder, tmp_path: Path) -> None:
    (tmp_path / "out" / "blobs").mkdir(parents=True)
    keys, blobs = SealingKeys(tmp_path), BlobStore(tmp_path / "blobs")
    report = sign_report(IDENTITIES["a"], CLUSTER, "plain", (Epoch(2), keys.make(Epoch(2))))
    outcome = await process.deal_in_child(replace(order, reports=(report,)), ToyChain(), print)
    assert outcome.kind == "made", outcome
    epoch = decode_epoch(blobs.read(Digest(outcome.digest)))
    assert (epoch.epoch, epoch.mode, epoch.committee) == (2, "designated", order.plan.committee)
    assert keys.open(Epoch(2), blobs.read(Digest(epoch.shares[0]))) is not None


async def test_a_refusal_is_final(order: DealerOrder) -> None:
    assert await process.deal_in_child(order, ToyChain(), print) == DealerOutcome("failed", "is not base64")


async def test_the_node_reads_the_chain_for_its_dealer_until_it_dies(order: DealerOrder, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(process, "COMMAND", (sys.executable, "-c", ASKING))
    said: list[str] = []
    outcome = await process.deal_in_child(order, FailingChain(), said.append)
    assert said == ["100", repr(sha256(b"7")), "None", "no endpoint answers"]
    assert outcome == DealerOutcome("interrupted", "the dealer's process ended with code 7")


async def test_a_cancelled_call_leaves_no_process(order: DealerOrder, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(process, "COMMAND", (sys.executable, "-c", WAITING))
    said = asyncio.Queue[str]()
    task = asyncio.create_task(process.deal_in_child(order, ToyChain(), said.put_nowait))
    pid = int(await said.get())
    task.cancel()
    await asyncio.wait([task])
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)
