"""Runs the dealer's process, the only one with a ceremony's seeds. Its node carries its posts, and reads the chain for it."""

import asyncio
import os
import shutil
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

import msgspec

from veil.base.identity import Identity
from veil.base.processes import child
from veil.base.types import ClusterId, Epoch, PeerId
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import ChainUnavailable, VeilError
from veil.model.wire.dealers import TWIN_RUNS
from veil.secrecy.ceremony.committee import Committee, read_report
from veil.secrecy.ceremony.dealing import Dealt, hold
from veil.secrecy.ceremony.epoch_files import hand_over
from veil.secrecy.ceremony.joint.holding import JointRequest, hold_jointly
from veil.secrecy.ceremony.joint.ports import DealerSite
from veil.secrecy.ceremony.post.client import NodePost
from veil.secrecy.ceremony.post.leftovers import STATE
from veil.secrecy.ceremony.unattended.lines import (
    BlockAnswer,
    BlockQuestion,
    DealerOrder,
    DealerOutcome,
    DealerProgress,
    key_plan,
    line_of,
    outcome_of,
)
from veil.secrecy.fhe.evaluation import installed

NICENESS = 10
"""The dealer runs at a low priority, so that placement goes first."""


class NodePipes:
    """Implements the ceremony's ports for blocks and for progress."""

    def __init__(self, incoming: BinaryIO, outgoing: BinaryIO) -> None:
        self._incoming = incoming
        self._outgoing = outgoing
        self._asking = threading.Lock()
        """With this lock, a question whose task was cancelled still reads its own answer."""

    async def head(self) -> int:
        return (await asyncio.to_thread(self._ask, None)).head

    async def confirmed_hash(self, number: int) -> bytes | None:
        return (await asyncio.to_thread(self._ask, number)).hash

    @contextmanager
    def step(self, text: str) -> Iterator[None]:
        yield
        self.note(text)

    def note(self, text: str) -> None:
        self._outgoing.write(line_of(DealerProgress(text)))

    def _ask(self, number: int | None) -> BlockAnswer:
        with self._asking:
            self._outgoing.write(line_of(BlockQuestion(number)))
            answer = msgspec.json.decode(self._incoming.readline(), type=BlockAnswer)
        if answer.problem:
            raise ChainUnavailable(answer.problem)
        return answer


async def _deal(order: DealerOrder, node: NodePipes) -> Dealt:
    wanted = order.plan
    directory = Path(order.directory)
    out = Path(order.out)
    cluster = ClusterId(order.cluster)
    plan = key_plan(wanted)
    entries = zip(order.reports, wanted.committee, strict=True)
    committee = Committee(tuple(read_report(report, cluster, PeerId(peer)) for report, peer in entries))
    installed.check()
    if len(wanted.dealers) == 1:
        shutil.rmtree(out, ignore_errors=True)  # no node has heard of what a killed dealer left
        return await hold(plan, committee, Epoch(wanted.epoch), directory=out, progress=node)
    dealers = dict(zip(map(PeerId, wanted.dealers), order.names, strict=True))
    runs = None if wanted.runs == TWIN_RUNS else wanted.runs
    request = JointRequest(plan=plan, committee=committee, epoch=Epoch(wanted.epoch), dealers=dealers, runs=runs)
    with closing(NodePost(directory, node.note)) as post:
        identity = Identity.load(directory / "peer.key")
        site = DealerSite(identity=identity, cluster=cluster, directory=directory / STATE, post=post, blocks=node, progress=node)
        return await hold_jointly(request, site, out=out)


def main() -> None:
    """Follows one order, and leaves the epoch among the node's blobs."""
    with suppress(OSError):  # a machine that runs out of memory ends this process first
        Path("/proc/self/oom_score_adj").write_text("1000")
    os.nice(NICENESS)
    child.harden()
    incoming, outgoing = child.take_pipes()
    order = msgspec.json.decode(incoming.readline(), type=DealerOrder)
    try:
        dealt = asyncio.run(_deal(order, NodePipes(incoming, outgoing)))
        hand_over(Path(order.out), BlobStore(Path(order.directory) / "blobs"))
        outgoing.write(line_of(DealerOutcome("made", digest=dealt.digest)))
    except VeilError as error:
        outgoing.write(line_of(outcome_of(error)))


if __name__ == "__main__":
    main()
