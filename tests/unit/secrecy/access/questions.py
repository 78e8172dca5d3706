"""What a node can ask another one: the questions of each request, by its name."""

import secrets
from functools import cache
from itertools import count

from msgspec import inspect

from tests.unit.model.wire.examples import example
from tests.unit.node.world import HELLO
from tests.unit.secrecy.access.whole_node import SPACE, Peer, Whole, bound
from veil.cluster.light_client.calls import RpcCall, pack_calls
from veil.errors import VeilError
from veil.features.autoscaling.messages import AutoscalersQuestion
from veil.features.backups.messages import BackupOrder, BackupStop
from veil.features.gitops.messages import SourcesQuestion
from veil.features.guest_list.messages import GuestsQuestion
from veil.features.usage.messages import StatementQuestion, SumsQuestion
from veil.model.wire.channel import Attested, ForwardedChange, HeadsQuestion, LedgerQuestion, PositionQuestion
from veil.model.wire.claims import ClaimAddress
from veil.model.wire.codec import Message, encode
from veil.model.wire.images import ImagePieceQuestion
from veil.model.wire.merkle import leaf_hash
from veil.model.wire.peers.audits import AuditQuestion
from veil.model.wire.peers.bookmarks import Bookmark
from veil.model.wire.peers.consents import ConsentsQuestion
from veil.model.wire.peers.containers import ContainersQuestion
from veil.model.wire.peers.down_marks import MarkDownQuestion
from veil.model.wire.peers.execs import AttachOpen, EphemeralAdd, ExecInput, ExecNext, ExecOpen, PortOpen, RestartOne
from veil.model.wire.peers.kept import KeptContents
from veil.model.wire.peers.light_client import ChainTip
from veil.model.wire.peers.logs import LogNext, LogOpen
from veil.model.wire.peers.meetings import ServiceMeetingAsked, ServiceWanted
from veil.model.wire.peers.posts import PostQuestion
from veil.model.wire.peers.roles import RolesQuestion
from veil.model.wire.peers.services import NamesDeposit, ServicesQuestion, StandbyQuestion
from veil.model.wire.peers.status import StatusBatch, StatusRecord
from veil.model.wire.peers.tasks import TasksQuestion
from veil.model.wire.peers.updates import KeysDeposit, ObjectKeysQuestion
from veil.model.wire.peers.use import UseQuestion
from veil.model.wire.peers.views import NameKeyQuestion, ViewQuestion
from veil.model.wire.peers.words import WordsQuestion
from veil.model.wire.placement import rounds
from veil.model.wire.placement.holders import Holding
from veil.model.wire.placement.holdings import HoldingsQuestion, ShardEnd
from veil.model.wire.placement.moves import TurnsQuestion
from veil.model.wire.placement.pads import PadsQuestion
from veil.model.wire.placement.renewals import Renewals
from veil.model.wire.placement.round_notes import RoundsQuestion
from veil.model.wire.sealed import pad_to_class
from veil.model.wire.signed import Signed, sign
from veil.secrecy.access.table import REQUESTS
from veil.secrecy.placement.rules.ranking import shard_of

OF_THE_MESH = {request for request in REQUESTS if request.startswith("/veil/")}
"""Answered by its own process, which lets members alone in (tests/integration/mesh)."""

REPLICA = {"object_id": HELLO, "generation": 1, "replica": 2}
OPEN = b"o" * 16
"""The name of a log and of a command that a home node has open: others may have heard it."""

_FOLLOWED = {
    LogOpen: ("logs-next/1", lambda question: LogNext(reader=question.reader)),
    ExecOpen: ("exec-next/1", lambda question: ExecNext(session=question.session)),
    PortOpen: ("exec-next/1", lambda question: ExecNext(session=question.session)),
    RestartOne: ("exec-next/1", lambda question: ExecNext(session=question.session)),
}
"""What is asked after a question that opens something, to read what there is."""


def questions(whole: Whole, peer: Peer) -> dict[str, list[Message | bytes]]:
    """As ``peer`` would ask them. Each is about what there is."""
    own, winner, name = whole.node.local.identity.peer_id, whole.peers["winner"].peer, secrets.token_bytes(16)
    renew = example_with(rounds.Renew, bound=bound(peer.peer, 0))
    renewal = signed_by(whole, peer, renew)
    of = SourcesQuestion(namespace=SPACE)
    return {
        "audit/1": [AuditQuestion(leaf=leaf_hash(bound(own, 2).leaf))],
        "autoscalers/1": [AutoscalersQuestion(namespace=SPACE)],
        "backup/1": [example_with(BackupOrder, claim=example_with(ClaimAddress, namespace="default"), action="list")],
        "backup/2": [example_with(BackupStop, claim=example_with(ClaimAddress, namespace="default"))],
        "ceremony-post/1": [PostQuestion(name="hello", offset=0, size_bytes=1024)],
        "chain-calls/1": [pack_calls([RpcCall("eth_getLogs", [{}])])],
        "chain-tip/1": [ChainTip(block=0)],
        "channel-certified/1": [example_with(Attested)],
        "channel-forward/1": [ForwardedChange(kind=2, object_id=SPACE + bytes(16), expected=0, envelope=b"", finalizers=0)],
        "channel-heads/1": [HeadsQuestion()],
        "channel-ledger/1": [LedgerQuestion(namespace=SPACE)],
        "channel-position/1": [PositionQuestion(namespace=SPACE, events=0)],
        "channel-receipt/1": [example_with(Attested)],
        "bookmark/1": [signed_by(whole, peer, Bookmark(keeper=bytes(32), reset_s=0, number=1))],
        "exec-input/1": [ExecInput(session=OPEN, data=b"okapi-commands")],
        "exec-next/1": [ExecNext(session=OPEN)],
        "exec-open/1": [ExecOpen(session=name, command=("sh",), **REPLICA)],
        "guests/1": [GuestsQuestion()],
        "holders/1": [Holding(whole=True, added=(), dropped=(), digest=bytes(32))],
        "holdings/1": [HoldingsQuestion(shards=(ShardEnd(shard=shard_of(HELLO), sequence=0),))],
        "kept/1": [KeptContents(digests=tuple(whole.world.mesh.blobs))],
        "key-renewal/1": [b""],
        "logs-next/1": [LogNext(reader=OPEN)],
        "logs-open/1": [LogOpen(reader=name, follow=True, **REPLICA)],
        "epoch-consents/1": [ConsentsQuestion(digest=bytes(32))],
        "mark-down/1": [MarkDownQuestion(peer=winner, incarnation=1)],
        "name-key/1": [example_with(NameKeyQuestion, namespace=SPACE)],
        "names-deposit/1": [example_with(NamesDeposit, namespace=SPACE)],
        "pads/1": [example_with(PadsQuestion, epoch=1)],
        "pending/1": [signed_by(whole, peer, example_with(rounds.PendingReason, object_id=HELLO))],
        "pending/2": [
            rounds.MessageBundle(messages=(signed_by(whole, peer, example_with(rounds.PendingReason, object_id=HELLO)),))
        ],
        "attach-open/1": [AttachOpen(session=name, container="debug", **REPLICA)],
        "ephemeral-add/1": [EphemeralAdd(container=b'{"name": "debug", "image": "app:1"}', **REPLICA)],
        "port-open/1": [PortOpen(session=name, port=80, **REPLICA)],
        "move-turns/1": [TurnsQuestion(SPACE, ((HELLO, 1, 0),))],
        "keys-deposit/1": [KeysDeposit(HELLO, 1, b"", 1, b"")],
        "image-piece/1": [ImagePieceQuestion("default", bytes(32), 0, 1)],
        "object-keys/1": [ObjectKeysQuestion(StatusRecord(number=1, report=renew))],
        "standby-keys/1": [ObjectKeysQuestion(StatusRecord(number=1, report=renew))],
        "probe/1": [b""],
        "renew/1": [renewal],
        "renewals/1": [Renewals(renewals=(renewal,))],
        "renewals/2": [pad_to_class(encode(Renewals(renewals=(renewal,))))],
        "restart-one/1": [RestartOne(session=name, **REPLICA)],
        "roles/1": [RolesQuestion(known=(), has_news=True)],
        "round/1": [signed_by(whole, peer, message) for message in _of_a_round(peer)],
        "round/2": [rounds.MessageBundle(messages=(signed_by(whole, peer, message),)) for message in _of_a_round(peer)],
        "rounds/1": [RoundsQuestion(object_id=HELLO)],
        "service-door/1": [b""],
        "service-meeting/1": [ServiceMeetingAsked(waiter=winner)],
        "service-wanted/1": [ServiceWanted(places=())],
        "services/3": [ServicesQuestion(namespace=SPACE)],
        "site-logs/1": [LogOpen(reader=name, follow=True, **REPLICA)],
        "soon/1": [b""],
        "source-events/1": [of],
        "sources/1": [of],
        "standby-names/1": [StandbyQuestion(SPACE, (StatusRecord(number=1, report=renew),))],
        "status/1": [pad_to_class(encode(StatusBatch(entries=(StatusRecord(number=1, report=renew), 1))))],
        "usage-statement/1": [StatementQuestion(0, 9000)],
        "usage-sums/1": [SumsQuestion((0, 9000))],
        "use/2": [UseQuestion(objects=(HELLO,))],
        "containers/1": [ContainersQuestion(replicas=((HELLO, 1, 0),))],
        "task-news/1": [TasksQuestion()],
        "tasks/1": [TasksQuestion()],
        "words/1": [WordsQuestion(objects=(HELLO,))],
        "view/1": [ViewQuestion(namespace=SPACE)],
    }


def _of_a_round(peer: Peer) -> list[Message]:
    """Every message that there is, about the round that placed the workload."""
    known = {"object_id": HELLO, "generation": 1, "round": b"r" * 16, "bound": bound(peer.peer, 0), "epoch": 1}
    kinds = [kind for kind in vars(rounds).values() if isinstance(kind, type) and issubclass(kind, Message)]
    return [example_with(kind, **known) for kind in kinds if kind is not Message]


@cache
def _example_of(kind: type[Message]) -> Message:
    return example(inspect.type_info(kind), count(1))


def example_with(kind: type[Message], **known: object) -> Message:
    value = _example_of(kind)
    return kind(**{name: known.get(name, getattr(value, name)) for name in value.__struct_fields__})


def signed_by(whole: Whole, peer: Peer, message: Message) -> Signed:
    return sign(peer.identity, whole.world.chain.cluster, message)


async def open_some(whole: Whole, peer: Peer) -> None:
    """``peer`` has a log and a command open."""
    here = whole.node.local.identity.peer_id
    await peer.mesh.request(here, "logs-open/1", encode(LogOpen(reader=OPEN, follow=True, **REPLICA)))
    await peer.mesh.request(here, "exec-open/1", encode(ExecOpen(session=OPEN, command=("sh",), **REPLICA)))


async def ask(whole: Whole, peer: Peer, request: str, *, past_the_gate: bool = False) -> list[bytes]:
    """All that ``peer`` is given for it. ``past_the_gate``: as if the mesh had not noticed yet that it is no member."""
    network, answers = whole.world.network, list[bytes]()
    before = len(network.passed)

    async def send(name: str, question: Message | bytes) -> None:
        payload = question if isinstance(question, bytes) else encode(question)
        try:
            if past_the_gate:
                answers.append(await whole.world.mesh.handle(peer.peer, name, payload))
            else:
                answers.append(await peer.mesh.request(whole.node.local.identity.peer_id, name, payload, deadline_s=60))
        except VeilError:
            return

    for question in questions(whole, peer)[request]:
        await send(request, question)
        if type(question) in _FOLLOWED:
            following, next_of = _FOLLOWED[type(question)]
            await send(following, next_of(question))
    return answers + [one.payload for one in network.passed[before:] if one.receiver == peer.peer]
