"""Auditing over the fake mesh: what a node gathers, from whom, and what it tells whom."""

import base64
from pathlib import Path
from typing import Any

import msgspec
import pytest

from tests.unit.secrecy.placement.simulator.cluster import Cluster
from tests.unit.secrecy.placement.simulator.doubles import key_epoch_of
from veil.base.types import PeerId, RoundId
from veil.cluster.mesh.ports import PeerState
from veil.errors import ChainUnavailable, Forbidden, InvalidInput, MeshUnavailable, NotFound
from veil.model.wire.codec import decode, encode
from veil.model.wire.merkle import is_in, leaf_hash
from veil.model.wire.peers.audits import AuditAnswer, AuditQuestion, TakeoverAuditAnswer, read_answer
from veil.model.wire.placement.home import HomeOffer
from veil.model.wire.placement.rounds import Bound, Leaf, LeafBatch, Transcript, read_bound
from veil.node.peers.auditing import AUDIT, Auditing, parse_name
from veil.secrecy.access.access import Access
from veil.secrecy.placement.log.takeovers import transcript_of
from veil.secrecy.placement.rules.ranking import shard_of

pytestmark = pytest.mark.looptime


class Scene:
    """Four nodes, of which the first three decrypt, and one replica that is bound. Every node can audit."""

    def __init__(self, tmp_path: Path) -> None:
        self.cluster = Cluster(tmp_path, nodes=4)
        self.cluster.key_epoch = key_epoch_of(self.cluster.peers[:3], 2)

    async def place(self) -> Any:
        workload = await self.cluster.apply("web", 1)
        await self.cluster.all_bound(workload)
        return workload

    async def __aenter__(self) -> Scene:
        await self.cluster.__aenter__()
        workload = await self.place()
        for member in self.cluster.members:
            member.service.local.view.home_peers = (member.peer,)
        self.audits = [
            Auditing(
                local=m.service.local,
                access=Access(m.projection),
                mesh=m.mesh,
                transcripts=m.transcripts,
                bindings=m.service.bindings,
                verify=m.chain.verify_placement,
            )
            for m in self.cluster.members
        ]
        held = [(m, b) for m in self.cluster.members for b in m.service.bindings() if b.state == "bound"]
        (self.winner, self.binding) = held[0]
        self.bound = decode(self.binding.bound, Bound)
        self.round = RoundId(self.bound.leaf.round)
        self.leaf = leaf_hash(self.bound.leaf)
        self.coordinator = next(m for m in self.cluster.members if m.transcripts.find(self.round, "coordinator"))
        row = self.cluster.members[0].projection.log_at(shard_of(workload.id), self.bound.sequence)
        leaves = decode(await self.winner.mesh.get(row.data), LeafBatch).leaves
        self.name = f"{row.shard}-{row.sequence}-{leaves.index(self.leaf)}"
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.cluster.__aexit__(*error)

    async def audit(self, member: Any, **options: bool) -> dict[str, Any]:
        return await self.audits[member.number].audit(self.name, **options)

    async def ask(self, member: Any, to: Any) -> AuditAnswer:
        answer = await member.mesh.request(to.peer, AUDIT, encode(AuditQuestion(leaf=self.leaf)))
        return decode(answer, AuditAnswer)

    def others(self) -> list[Any]:
        """Committee members that evaluated and did not coordinate."""
        members = self.cluster.members[:3]
        return [m for m in members if m is not self.coordinator and m.transcripts.find(self.round, "member")]

    @property
    def outsider(self) -> Any:
        return self.cluster.members[3]


@pytest.fixture
def scene(tmp_path: Path) -> Scene:
    return Scene(tmp_path)


def check(report: dict[str, Any], name: str) -> dict[str, Any]:
    (found,) = [one for one in report["checks"] if one["check"] == name]
    return found


async def test_a_member_gathers_everything_and_evaluates_again(scene: Scene) -> None:
    async with scene:
        for member in scene.others():
            report = await scene.audit(member)
            assert (report["verdict"], report["reevaluated"], report["liars"]) == ("agreed", True, [])
            assert {one["state"] for one in report["checks"]} == {"ok"}
            assert len(report["checks"]) == 13
            assert (report["workload"], report["replica"], report["round"]) == ("team/web", 0, scene.round.hex())
            assert report["winner"]["node"] == scene.cluster.members[0].projection.node(scene.winner.peer).name


async def test_a_stranger_checks_a_placement_and_learns_of_the_replica_only_as_its_host(scene: Scene) -> None:
    async with scene:
        for member in scene.cluster.members[:3]:
            member.service.local.view.home_peers = ()
            member.transcripts.keep_leaf(scene.leaf, scene.bound)
            report = await scene.audit(member)
            assert check(report, "decision")["state"] == "ok"
            assert bool(report.keys() & {"workload", "replica", "winner"}) == (member is scene.winner)
            if member is not scene.winner:
                with pytest.raises(Forbidden, match="may not view"):
                    await scene.audits[member.number].transcript(scene.name)


class SignedScene(Scene):
    """The replica is bound by signatures, and appended later."""

    async def place(self) -> Any:
        for member in self.cluster.members:
            member.service.local.view.channel = True
        workload = await super().place()
        for member in self.cluster.members:
            member.service.local.view.channel = False
        (winner,) = (member for member in self.cluster.members if member.held())
        await self.cluster.until(lambda: isinstance(read_bound(winner.service.bindings()[0].bound), Bound))
        return workload


async def test_a_coordinator_shows_its_round_although_another_node_appended_the_leaf(tmp_path: Path) -> None:
    async with SignedScene(tmp_path) as scene:
        auditor = scene.others()[0]
        auditor.transcripts.keep_leaf(scene.leaf, scene.bound)
        scene.audits[scene.coordinator.number]._own_bound = lambda leaf: None
        assert (await scene.audit(auditor))["verdict"] == "agreed"


def keep_signed(scene: Scene, leaf: Leaf) -> bytes:
    """Gives the coordinator a leaf that two coordinators have signed, and returns the question about it."""
    transcripts = scene.coordinator.transcripts
    transcripts.keep_leaf(leaf_hash(leaf), msgspec.structs.replace(transcripts.find_signed(scene.leaf), leaf=leaf))
    return encode(AuditQuestion(leaf=leaf_hash(leaf)))


async def test_a_coordinator_shows_its_offer_for_the_offers_leaf_alone_whichever_node_appended_it(tmp_path: Path) -> None:
    async with SignedScene(tmp_path) as scene:
        leaf = scene.bound.leaf
        fields = {"object_id": leaf.object_id, "generation": leaf.generation, "epoch": leaf.epoch, "node": leaf.peer}
        offer = scene.coordinator.service.local.sign(
            HomeOffer(term=0, replicas=(0,), held=False, nonce=bytes(16), expires_s=1, **fields)
        )
        leaf = msgspec.structs.replace(leaf, round=transcript_of(offer)[:16], transcript=transcript_of(offer))
        scene.coordinator.transcripts.keep_takeover(RoundId(leaf.round), offer)
        serve = scene.coordinator.mesh._handlers[AUDIT]
        member = scene.others()[0].peer
        answer = read_answer(await serve(member, keep_signed(scene, leaf)))
        assert answer == TakeoverAuditAnswer(bound=None, transcript=None, takeover=offer)
        with pytest.raises(Forbidden):
            await serve(PeerId(bytes(32)), keep_signed(scene, leaf))
        for change in ({"object_id": bytes(32)}, {"transcript": bytes(32)}):
            question = keep_signed(scene, msgspec.structs.replace(leaf, **change))
            assert not isinstance(read_answer(await serve(member, question)), TakeoverAuditAnswer)


@pytest.mark.parametrize("change", [{"object_id": bytes(32)}, {"generation": 9}, {"transcript": bytes(32)}])
async def test_a_coordinator_shows_no_transcript_for_another_leaf_with_its_rounds_id(tmp_path: Path, change: Any) -> None:
    async with SignedScene(tmp_path) as scene:
        question = keep_signed(scene, msgspec.structs.replace(scene.bound.leaf, **change))
        assert read_answer(await scene.coordinator.mesh._handlers[AUDIT](scene.others()[0].peer, question)).transcript is None


async def test_a_user_gets_no_transcript_of_another_workload(scene: Scene) -> None:
    async with scene:
        auditing = scene.audits[scene.coordinator.number]
        leaf = msgspec.structs.replace(scene.bound.leaf, object_id=bytes(32), peer=scene.coordinator.peer)
        auditing._own_bound = lambda digest: msgspec.structs.replace(scene.bound, leaf=leaf)
        assert (await auditing.transcript(scene.name))["transcripts"] == []


async def test_records_that_are_not_the_leafs_hide_none_that_are(scene: Scene) -> None:
    async with scene:
        kept = scene.coordinator.transcripts.find(scene.round, "coordinator")
        member = scene.others()[0]
        other = AuditAnswer(
            bound=msgspec.structs.replace(scene.bound, sequence=99),
            transcript=msgspec.structs.replace(kept, evaluation=bytes(32)),
        )
        scene.audits[member.number]._own_records = lambda leaf, gaps: (scene.bound.leaf, other)
        assert (await scene.audit(member))["verdict"] == "agreed"


async def test_a_member_that_is_shown_a_forged_transcript_names_the_coordinator(scene: Scene) -> None:
    async with scene:
        kept = scene.coordinator.transcripts.find(scene.round, "coordinator")
        forged = msgspec.structs.replace(kept, evaluation=bytes(32))
        scene.audits[scene.coordinator.number]._own_transcript = lambda leaf, role: forged
        report = await scene.audit(scene.others()[0])
        assert report["verdict"] == "lie"
        node = scene.cluster.members[0].projection.node(scene.coordinator.peer)
        assert [liar["node"] for liar in report["liars"]] == [node.name]


async def test_telemetry_that_was_changed_on_disk_is_named_as_damaged(scene: Scene, tmp_path: Path) -> None:
    async with scene:
        member = scene.others()[0]
        (file,) = tmp_path.glob(f"journal-{member.number}.transcripts/{scene.round.hex()}.member")
        file.write_bytes(file.read_bytes()[:-1] + b"?")
        report = await scene.audit(member)
        assert report["verdict"] == "incomplete"
        assert f"{scene.round.hex()}.member is damaged" in check(report, "telemetry")["message"]


async def test_without_its_coordinator_a_round_is_audited_as_far_as_it_goes(scene: Scene) -> None:
    async with scene:
        member = next(m for m in scene.others())
        scene.cluster.network.set_state(scene.coordinator.peer, PeerState.DEAD)
        report = await scene.audit(member)
        assert report["verdict"] == "incomplete"
        if scene.winner is not scene.coordinator:
            assert check(report, "leaf")["state"] == "ok", "the winner knows its leaf"
            assert check(report, "partials")["state"] == "missing"
            assert check(report, "evaluation")["state"] == "ok"


async def test_an_evaluator_that_is_away_is_a_gap_with_its_reason(scene: Scene) -> None:
    async with scene:
        member = scene.others()[0]
        member.service.local.epoch.evaluator.started = False
        report = await scene.audit(member)
        assert report["verdict"] == "incomplete"
        assert "the evaluator is not started" in check(report, "evaluation")["message"]


async def test_the_contract_itself_is_asked_about_the_leaf(scene: Scene) -> None:
    """What the node has read of the log may be a lie of its endpoint."""
    async with scene:
        member = scene.others()[0]
        auditing = scene.audits[member.number]
        row = member.projection.log_at(*map(int, scene.name.split("-")[:2]))
        asked: list[Any] = []

        async def denied(*arguments: Any) -> bool:
            asked.append(arguments)
            return False

        auditing._verify = denied
        assert (await scene.audit(member))["verdict"] == "agreed"
        assert asked == [], "nobody asks an RPC endpoint about a placement unless told to"
        report = await scene.audit(member, ask_contract=True)
        assert (report["verdict"], check(report, "contract")["state"]) == ("lie", "lie")
        ((shard, sequence, leaf, proof),) = asked
        assert (shard, sequence, leaf) == (row.shard, row.sequence, scene.leaf)
        assert is_in(leaf, proof, row.root)

        async def away(*_arguments: Any) -> bool:
            raise ChainUnavailable("the endpoint is away")

        auditing._verify = away
        report = await scene.audit(member, ask_contract=True)
        assert (report["verdict"], check(report, "contract")["state"]) == ("incomplete", "missing")
        assert "the endpoint is away" in check(report, "contract")["message"]


async def test_only_the_committee_and_home_nodes_are_told(scene: Scene) -> None:
    async with scene:
        member, outsider = scene.others()[0], scene.outsider
        answer = await scene.ask(member, scene.coordinator)
        assert (answer.bound, answer.transcript is not None) == (scene.bound, True)
        assert answer.transcript is not None
        assert answer.transcript.telemetry == ()
        if outsider is not scene.coordinator:
            with pytest.raises(MeshUnavailable):
                await scene.ask(outsider, scene.coordinator)
            scene.coordinator.service.local.view.home_peers = (outsider.peer,)
            answer = await scene.ask(outsider, scene.coordinator)
            assert (answer.bound, answer.transcript) == (scene.bound, None)


async def test_the_answer_to_a_stranger_is_forbidden_and_to_an_unknown_leaf_not_found(scene: Scene) -> None:
    async with scene:
        serve = scene.coordinator.mesh._handlers[AUDIT]
        with pytest.raises(Forbidden):
            await serve(PeerId(bytes(32)), encode(AuditQuestion(leaf=scene.leaf)))
        with pytest.raises(NotFound):
            await serve(scene.others()[0].peer, encode(AuditQuestion(leaf=bytes(32))))


async def test_what_a_node_keeps_itself_can_be_had_whole(scene: Scene) -> None:
    async with scene:
        said = await scene.audits[scene.coordinator.number].transcript(scene.name)
        assert decode(base64.b64decode(said["bound"]), Bound) == scene.bound
        kept = {one["role"]: decode(base64.b64decode(one["content"]), Transcript) for one in said["transcripts"]}
        assert kept["coordinator"] == scene.coordinator.transcripts.find(scene.round, "coordinator")
        silent = next(m for m in scene.cluster.members if m not in (scene.coordinator, scene.winner))
        with pytest.raises(NotFound):
            await scene.audits[silent.number].transcript(scene.name)


@pytest.mark.long(in_ci=True)
async def test_a_placement_that_is_not_there_is_not_found(scene: Scene) -> None:
    async with scene:
        audits = scene.audits[0]
        shard, sequence, index = scene.name.split("-")
        for name in (f"{shard}-999-0", "15-999", "99-1-0", f"{shard}-{sequence}-9"):
            with pytest.raises(NotFound):
                await audits.audit(name)
        assert (await scene.audits[scene.others()[0].number].audit(f"{shard}-{sequence}"))["placement"] == f"{shard}-{sequence}"
        assert index == "0"


@pytest.mark.parametrize("name", ["", "1", "a-b", "1-2-3-4", "-1-2", "1--2", "1-2-", "१-२", "1-" + "9" * 20])
def test_a_name_that_is_none_is_refused(name: str) -> None:
    with pytest.raises(InvalidInput):
        parse_name(name)


def test_names_are_read() -> None:
    assert parse_name("3-17-2") == (3, 17, 2)
    assert parse_name("3-17") == (3, 17, None)


@pytest.mark.long(in_ci=True)
async def test_a_leaf_chooses_among_the_placements_of_an_append(scene: Scene) -> None:
    async with scene:
        workload = await scene.cluster.apply("many", 3)
        await scene.cluster.all_bound(workload)
        held = [decode(b.bound, Bound) for m in scene.cluster.members for b in m.service.bindings() if b.state == "bound"]
        audits, indexes = scene.audits[0], set()
        for bound in held:
            append = f"{bound.shard}-{bound.sequence}"
            report = await audits.audit(append, leaf=leaf_hash(bound.leaf).hex())
            assert (report["replica"], report["round"]) == (bound.leaf.replica, bound.leaf.round.hex())
            indexes.add(parse_name(report["placement"])[2])
            with pytest.raises(NotFound, match="has no leaf"):
                await audits.audit(append, leaf="00" * 32)
        assert len(indexes) > 1, "no append had several leaves"


async def test_a_forged_batch_without_the_leaf_is_a_lie(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    async with scene:
        member, bound = scene.others()[0], scene.bound
        batch = decode(await member.mesh.get(member.projection.log_at(bound.shard, bound.sequence).data), LeafBatch)

        async def forged(digest: bytes, **options: float) -> bytes:
            return encode(msgspec.structs.replace(batch, leaves=[bytes(32)]))

        monkeypatch.setattr(member.mesh, "get", forged)
        report = await scene.audits[member.number].audit(f"{bound.shard}-{bound.sequence}", leaf=scene.leaf.hex())
        assert (report["verdict"], check(report, "leaves")["state"]) == ("lie", "lie")
