"""Only its own deletion ends a claim, that waits for its programs, and no program starts empty while a node holds the data."""

from collections.abc import AsyncIterator

import pytest

from tests.doubles.chain.registry import FakeChain
from tests.unit.node.records.home import YOU, Home, a_home, claim, deployment, statefulset, target
from tests.unit.secrecy.objects.world import namespace, valid
from veil.api.changes import is_unchecked
from veil.api.targets import Options, parse_target
from veil.base.types import Address, Obj
from veil.client.requests import APPLY
from veil.cluster.channel.remarks import remarks_heard
from veil.errors import Conflict, Forbidden, ManifestInvalid, NotFound, VeilError
from veil.host.agent.status import WAITING_FOR_CLAIM
from veil.model.manifest.claims import STARTS_EMPTY
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.store.deleted_claims import HELD_S, held_claim
from veil.model.wire import compatibility
from veil.model.wire.compatibility import Release
from veil.model.wire.objects import KINDS, object_id
from veil.model.wire.steering import place_of
from veil.node.instances.claims import kept_data
from veil.secrecy.objects.canonical import Admitted

pytestmark = pytest.mark.looptime

DISCARD = {"metadata": {"labels": {STARTS_EMPTY: "true"}}}


@pytest.fixture
async def home() -> AsyncIterator[Home]:
    async with a_home() as made:
        yield made


async def with_deleted_claim(home: Home) -> list[str]:
    """Returns the directory of `data-db-0`, which was deleted after its StatefulSet."""
    await home.apply(statefulset(size="3Gi"))
    before = await home.start("db")
    await home.delete("StatefulSet", "db")
    await home.delete(KIND, "data-db-0")
    assert before is not None
    assert home.claims() == []
    return before


async def delete_namespace(home: Home) -> None:
    await home.verbs.delete(YOU, parse_target("/api/v1/namespaces/default"), Options(), {})
    await home.read()


async def test_a_deleted_claim_waits_for_its_program_and_admits_no_new_one(home: Home) -> None:
    await home.apply(claim("files"), deployment("web", "files"))
    await home.start("web")
    bound = home.binding("web")
    assert await home.delete(KIND, "files") == ["the claim files stays until the pods of web are gone"]
    await home.sync()
    assert home.get("files")["metadata"]["finalizers"] == ["kubernetes.io/pvc-protection"]
    desired = home.desired(bound, 1)
    assert (desired.has_claims, desired.keeps_claims, desired.runs) == (False, True, True)
    home.put("web", 0, 1, reason=WAITING_FOR_CLAIM)
    await home.sync()
    assert home.claims() == []


async def test_a_node_that_cannot_read_the_workloads_lets_the_home_node_decide(home: Home) -> None:
    await home.apply(claim("files"), deployment("web", "files"))
    await home.start("web")
    other = Home(home.world, home.world.nodes[2])
    await other.read()
    await other.delete(KIND, "files")
    await home.sync()
    assert home.get("files")["metadata"]["deletionTimestamp"]


async def test_a_deletion_that_waits_can_be_taken_back(home: Home) -> None:
    await home.apply(statefulset())
    before = await home.start("db")
    await home.delete(KIND, "data-db-0")
    await home.writer.undelete("default", "data-db-0")
    assert await home.start("db") == before
    assert "deletionTimestamp" not in home.get("data-db-0")["metadata"]


async def test_a_replica_stops_when_its_claim_is_taken_away_by_force(home: Home) -> None:
    """A container that restarted would get an empty directory."""
    await home.apply(statefulset())
    await home.start("db")
    await home.delete(KIND, "data-db-0")
    await home.patch(KIND, "data-db-0", {"metadata": {"finalizers": None}})
    assert not home.desired(home.binding("db"), 1).runs


async def test_a_new_claim_waits_until_the_data_is_taken_back(home: Home) -> None:
    before = await with_deleted_claim(home)
    for _ in range(2):  # a claim that never had data hides none
        assert "`veil undelete pvc/data-db-0` takes it back" in "".join(await home.apply(statefulset()))
        assert [await home.start("db", node=node) for node in (1, 2)] == [None, None]
        (condition,) = home.get("data-db-0")["status"]["conditions"]
        assert (condition["type"], "`veil discard pvc/data-db-0`" in condition["message"]) == ("DataHeld", True)
        await home.delete("StatefulSet", "db")
        await home.delete(KIND, "data-db-0")
    await home.apply(statefulset())
    await home.writer.undelete("default", "data-db-0")
    assert await home.start("db") == before
    assert "conditions" not in home.get("data-db-0")["status"]


async def test_a_claim_comes_back_as_it_was_without_a_manifest(home: Home) -> None:
    before = await with_deleted_claim(home)
    await home.pass_time(HELD_S - 60)
    other = Home(home.world, home.world.nodes[2])
    await other.read()
    with pytest.raises(Forbidden, match="cannot read the size"):
        await other.writer.undelete("default", "data-db-0")
    back = await home.writer.undelete("default", "data-db-0")
    assert (back["spec"]["resources"]["requests"]["storage"], back["metadata"]["labels"]["tier"]) == ("3Gi", "gold")
    await home.pass_time(HELD_S)
    kept = kept_data(home.world.nodes[1].projection)
    assert (kept.expired, before[0].partition("/")[0] in kept.homes) == (frozenset(), True)
    placed = [kept_data(node.projection, place_of(node.identity.peer_id)).here for node in home.world.nodes]
    assert [paths for paths in placed if paths] == [{before[0]}]
    await home.apply(statefulset())
    assert await home.start("db") == before


async def test_discarded_data_does_not_return_under_the_same_statefulset(home: Home) -> None:
    await home.apply(statefulset())
    seen = [await home.start("db")]
    for _ in range(2):
        await home.delete(KIND, "data-db-0")
        assert await home.start("db", node=2) is None
        await home.patch(KIND, "data-db-0", DISCARD)
        seen.append(await home.start("db", node=2))
    assert None not in seen
    assert len(set(map(str, seen))) == 3
    with pytest.raises(Conflict, match="has data of its own"):
        await home.writer.undelete("default", "data-db-0")


async def test_an_export_of_a_discarding_claim_discards_nothing_more(home: Home) -> None:
    await with_deleted_claim(home)
    await home.apply(statefulset())
    labels = {STARTS_EMPTY: home.get("data-db-0")["metadata"]["uid"]}
    await home.patch(KIND, "data-db-0", {"metadata": {"labels": labels}})
    assert await home.start("db") is not None
    await home.delete("StatefulSet", "db")
    await home.delete(KIND, "data-db-0")
    exported = claim("data-db-0")
    exported["metadata"]["labels"] = labels
    assert "no program starts on this claim yet" in "".join(await home.apply(exported))


async def test_a_claim_that_returns_keeps_its_annotations_or_says_what_it_lacks(home: Home) -> None:
    async def undelete() -> str:
        with remarks_heard() as heard:
            await home.writer.undelete("default", "files")
        await home.read()
        return "".join(heard)

    await home.apply(claim("files", "3Gi"), deployment("web", "files"))
    await home.start("web")
    await home.patch(KIND, "files", {"metadata": {"annotations": {"helm.sh/resource-policy": "keep"}}})
    await home.delete(KIND, "files")
    assert await undelete() == ""
    assert home.get("files")["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep"
    await home.delete("Deployment", "web")
    await home.delete(KIND, "files")
    assert "--take-ownership" in await undelete()
    await home.delete(KIND, "files")
    await home.apply(claim("files", "1Gi"))
    assert "had 3Gi, and this one has 1Gi" in await undelete()


async def test_a_node_that_cannot_read_the_template_lets_no_claim_be_renamed(home: Home) -> None:
    await home.apply(statefulset())
    await home.start("db")
    other = Home(home.world, home.world.nodes[2])
    await other.read()
    live, asked = other.store.get("Workload", "default", "db"), Options(manager="test", force=True, dry_run=True)
    assert is_unchecked(live)
    with pytest.raises(ManifestInvalid, match="the claim data cannot be renamed"):
        await other.verbs.patch(YOU, target("StatefulSet", "db"), APPLY, statefulset(volumes=("other",)), asked)
    assert (await other.verbs.patch(YOU, target("StatefulSet", "db"), APPLY, statefulset(), asked)).warnings


async def test_a_node_that_cannot_take_a_deletion_back_does_not_complete_it(home: Home) -> None:
    await home.apply(statefulset())
    await home.start("db")
    await home.delete(KIND, "data-db-0")
    other = Home(home.world, home.world.nodes[2])
    await other.read()
    blocks = len(home.world.ledger.blocks)
    with pytest.raises(Forbidden, match="cannot read the claim"):
        await other.writer.undelete("default", "data-db-0")
    assert len(home.world.ledger.blocks) == blocks


async def test_after_seven_days_the_node_removes_the_data_and_nothing_waits(home: Home) -> None:
    (before,) = await with_deleted_claim(home)
    await home.apply(statefulset())
    await home.pass_time(HELD_S - 60)
    kept = kept_data(home.world.nodes[1].projection)
    assert (kept.expired, before.partition("/")[0] in kept.homes) == (frozenset(), True)
    assert await home.start("db") is None
    await home.pass_time(60)
    assert kept_data(home.world.nodes[1].projection).expired == {before}
    with pytest.raises(NotFound, match="no node holds data"):
        await home.writer.undelete("default", "data-db-0")
    assert await home.start("db") not in (None, [before])


@pytest.mark.parametrize("least", [compatibility.PLACEMENT_RULES.since, compatibility.FIRST_HAND.since])
async def test_a_namespace_takes_the_claims_that_veil_made_along_and_its_owner_can_have_them_back(
    home: Home, least: Release
) -> None:
    await home.allow(least)
    await home.apply(statefulset(), claim("files"))
    before = await home.start("db")
    await home.delete("StatefulSet", "db")
    with pytest.raises(VeilError):
        await delete_namespace(home)
    assert home.claims() == ["data-db-0", "files"], "a refused deletion deletes nothing"
    await home.delete(KIND, "files")
    await delete_namespace(home)
    await home.node.writer.apply(valid(namespace()), None)
    await home.read()
    await home.apply(statefulset())
    assert await home.start("db") is None
    await home.writer.undelete("default", "data-db-0")
    assert await home.start("db") == before


async def test_the_next_owner_of_a_namespaces_name_is_offered_nothing(home: Home) -> None:
    await with_deleted_claim(home)
    assert held_claim(home.node.projection, "default", "data-db-0") is not None
    envelope = home.node.projection.objects(KINDS["Namespace"])[0].envelope
    await delete_namespace(home)
    stranger = FakeChain(home.world.ledger, Address("0x" + "22" * 20))
    home.world.ledger.state.restricted = False
    await stranger.apply_object(KINDS["Namespace"], object_id("default", ""), 0, envelope)  # type: ignore[arg-type]
    await home.world.settle()
    assert held_claim(home.node.projection, "default", "data-db-0") is None


async def test_when_scaled_deletes_only_the_claims_of_replicas_that_were_removed(home: Home) -> None:
    policy = {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}
    await home.apply(claim("data-db-5"), statefulset(replicas=2, **policy))
    before = [await home.start("db", replica) for replica in range(2)]
    await home.apply(statefulset(replicas=1, **policy))
    await home.sync()
    assert "deletionTimestamp" not in home.get("data-db-1")["metadata"], "its pod is still there"
    home.end("db", 1)
    await home.sync()
    assert home.claims() == ["data-db-0", "data-db-5"]
    await home.apply(statefulset(replicas=2, **policy))
    assert await home.start("db", 1) not in (None, before[1]), "the policy has discarded the data"
    await home.delete("StatefulSet", "db")
    await home.sync()
    assert home.claims() == ["data-db-0", "data-db-1", "data-db-5"]


async def test_a_new_when_scaled_spares_the_claims_that_an_earlier_scaling_has_left(home: Home) -> None:
    def with_policy(replicas: int, when_scaled: str) -> Obj:
        policy = {"whenDeleted": "Delete", "whenScaled": when_scaled}
        return statefulset(replicas=replicas, persistentVolumeClaimRetentionPolicy=policy)

    await home.apply(with_policy(2, "Retain"))
    before = [await home.start("db", replica) for replica in range(2)]
    await home.apply(with_policy(1, "Retain"))
    home.end("db", 1)
    other = Home(home.world, home.world.nodes[2])
    await other.read()
    with pytest.raises(Forbidden, match="data-db-1"):
        await other.apply(with_policy(1, "Delete"))
    await home.apply(with_policy(1, "Delete"))
    await home.sync()
    await home.apply(with_policy(2, "Delete"))
    assert await home.start("db", 1) == before[1]


@pytest.mark.parametrize("way", ["plain", "orphan", "changed"])
async def test_when_deleted_holds_as_the_statefulset_last_said_it(home: Home, way: str) -> None:
    """The StatefulSet is applied again before the home node has looked."""
    await home.apply(statefulset(persistentVolumeClaimRetentionPolicy={"whenDeleted": "Delete"}))
    assert home.get("db", "StatefulSet")["spec"]["persistentVolumeClaimRetentionPolicy"] == {"whenDeleted": "Delete"}
    before = await home.start("db")
    if way == "changed":
        await home.apply(statefulset(persistentVolumeClaimRetentionPolicy={"whenDeleted": "Retain"}))
    await home.delete("StatefulSet", "db", orphans=way == "orphan")
    await home.apply(statefulset())
    assert home.mounts(home.binding("db"), 1) is None
    after = await home.start("db")
    assert after is not None
    assert (after == before) is (way != "plain")


@pytest.mark.parametrize("policy", [{"whenDeleted": "retain"}, {"whenDeleted": True}, {"whenDeletd": "Retain"}, "Retain"])
async def test_a_retention_policy_is_never_guessed(home: Home, policy: object) -> None:
    with pytest.raises(
        ManifestInvalid, match=r"persistentVolumeClaimRetentionPolicy.whenDeleted: must be Retain or Delete|whenDeletd"
    ):
        await home.apply(statefulset(persistentVolumeClaimRetentionPolicy=policy))


async def test_a_program_that_outlasted_its_claim_is_stopped_before_the_next_claim_is_bound(home: Home) -> None:
    """Its node was away. It would run on with the deleted directory, and find an empty one at its next start."""
    await home.apply(statefulset())
    before = await home.start("db")
    home.put("db", 0, 1, "Pending")
    await home.delete(KIND, "data-db-0")
    await home.sync()
    await home.apply(statefulset(minReadySeconds=1))
    await home.patch(KIND, "data-db-0", DISCARD)
    home.put("db", 0, 1, "Running")
    await home.sync()
    assert not home.desired(home.binding("db"), 1).runs
    assert await home.start("db") not in (None, before)


async def test_a_deletion_is_taken_back_although_the_home_node_makes_the_claim_anew(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    await home.apply(statefulset())
    before = await home.start("db")
    await home.delete(KIND, "data-db-0")
    apply = home.writer.apply

    async def after_the_home_node(wanted: Admitted, live: Obj | None) -> Obj:
        monkeypatch.undo()
        await home.places.sync()
        return await apply(wanted, live)

    monkeypatch.setattr(home.writer, "apply", after_the_home_node)
    await home.writer.undelete("default", "data-db-0")
    assert await home.start("db") == before


async def test_a_claim_shows_what_was_read_while_its_rule_for_copies_was_written(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    await with_deleted_claim(home)
    apply = home.writer.apply

    async def after_the_reader(wanted: Admitted, live: Obj | None) -> Obj:
        await home.read()
        return await apply(wanted, live)

    monkeypatch.setattr(home.writer, "apply", after_the_reader)
    await home.apply(claim("data-db-0") | {"metadata": {"name": "data-db-0", "annotations": {"veil.dev/backup": "daily"}}})
    shown = home.get("data-db-0")
    assert "DataHeld" in [one["type"] for one in shown["status"].get("conditions", ())]
    assert shown["metadata"]["annotations"] == {"veil.dev/backup": "daily"}


async def test_a_policy_ends_claims_only_in_a_complete_view(home: Home) -> None:
    await home.apply(statefulset(persistentVolumeClaimRetentionPolicy={"whenDeleted": "Delete"}))
    await home.start("db")
    await home.delete("StatefulSet", "db")
    for is_complete, claims in ((False, ["data-db-0"]), (True, [])):
        home.complete_view.return_value = is_complete
        await home.sync()
        assert home.claims() == claims
