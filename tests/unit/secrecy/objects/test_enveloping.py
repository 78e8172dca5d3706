"""Objects in the form that their cluster reads: the change of form, annexes, and the fields of later versions."""

from pathlib import Path
from typing import Any

import cbor2
import pytest
from msgspec.structs import replace

from tests.doubles.api import a_workload
from tests.unit.secrecy.objects.sweeping import Sweeps
from tests.unit.secrecy.objects.world import EPOCH, HELLO, Node, World, cluster, envelope_of, valid
from veil.base.identity import Identity
from veil.base.types import Digest, Obj, SystemClock
from veil.errors import InvalidInput, ManifestInvalid, MeshUnavailable, WireInvalid
from veil.model.manifest.withheld import withheld_from
from veil.model.store.rows import ObjectRow
from veil.model.wire.codec import canonical, encode
from veil.model.wire.nodes import prove_possession
from veil.model.wire.objects import KINDS, Annex
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.model.wire.steering import NOT_FETCHED, place_of
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.replication import Replication

SIXTEEN = {f"example.org/label-{number}": "v" * 63 for number in range(16)}


async def raise_least_version(world: World) -> None:
    await world.first.chain.set_policy(write_policy(NEW_CLUSTER))
    await world.settle()


def row_of(node: Node) -> ObjectRow:
    row = node.projection.object(KINDS["Workload"], HELLO)
    assert row is not None
    return row


def database(labels: dict[str, str] | None = None, **spec: Any) -> Obj:
    """Returns a Workload with most of what the released forms disguise."""
    obj = a_workload()
    obj["metadata"]["labels"] = labels or {"app": "hello"}
    obj["spec"] |= {"ordered": True, "parallel": True, "paused": True, "partition": 1, "minReadySeconds": 2, **spec}
    obj["spec"]["template"] |= {
        "network": "bridge",
        "runtimeClass": "gvisor",
        "volumes": [{"name": "data", "claim": {"size": "1Gi"}}],
    }
    obj["spec"]["template"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 8080}]
    return obj


async def shown_by(node: Node) -> Obj:
    await ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh).sync()
    return node.store.get("Workload", "default", "hello")


async def written_by_a_later_version(world: World, **more: Any) -> None:
    row = row_of(world.first)
    tag, fields = cbor2.loads(row.envelope)
    await world.first.chain.apply_object(row.kind, HELLO, row.generation, canonical([tag, fields | more]))
    await world.settle()


@pytest.mark.parametrize("confidential", [False, True])
async def test_the_first_write_in_the_new_form_keeps_template_sealed_parts_and_demand(confidential: bool) -> None:
    async with cluster() as world:
        node = world.first
        live = await node.writer.apply(valid(database(confidential=confidential)), None)
        before, demand, spec = envelope_of(node), node.writer.demands.find(HELLO, EPOCH), (await shown_by(node))["spec"]
        assert b"veil/envelope.4" in row_of(node).envelope
        await raise_least_version(world)
        await node.writer.apply(valid(database(SIXTEEN, confidential=confidential)), live)
        await world.settle()
        assert b"veil/envelope.5" in row_of(node).envelope
        assert {(row_of(one).generation, row_of(one).template_generation) for one in world.nodes} == {(2, 1)}
        assert replace(envelope_of(node), annex=b"") == replace(before, labels={})
        assert node.writer.demands.find(HELLO, EPOCH) == demand
        assert (await shown_by(node))["spec"] == spec
        assert [(await shown_by(one))["metadata"]["labels"] for one in world.nodes] == [SIXTEEN] * 3


def a_cronjob() -> Obj:
    job = {"metadata": {"labels": dict.fromkeys("abcdefghijklmno", "x")}, "spec": a_workload()["spec"] | {"parallelism": 1}}
    job["spec"]["template"]["restartPolicy"] = "Never"
    return {**a_workload(), "kind": "CronJob", "spec": {"schedule": "* * * * *", "workload": job}}


@pytest.mark.parametrize(
    ("obj", "said"),
    [
        (database(dict.fromkeys("abcdefghijklmnop", "x")), "at most 10 labels"),
        (database(replicas=17), "at most 16 replicas"),
        (a_cronjob(), "at most 14 labels"),
    ],
)
async def test_a_cluster_with_older_nodes_refuses_with_the_next_step_and_takes_it_after_that(obj: Obj, said: str) -> None:
    async with cluster() as world:
        blocks = len(world.ledger.blocks)
        with pytest.raises(ManifestInvalid, match=said) as raised:
            await world.first.writer.apply(valid(obj), None)
        assert "`veil policy set --least-version 0.4.0`" in raised.value.hint
        assert len(world.ledger.blocks) == blocks
        await raise_least_version(world)
        assert (await world.first.writer.apply(valid(obj), None))["metadata"]["labels"] == obj["metadata"]["labels"]


async def test_short_places_become_long_where_one_node_ends_so() -> None:
    async with cluster() as world:
        node, other = world.first, Identity.generate()
        peer = other.peer_id
        await node.chain.register_node_with_proof(
            peer, world.operator, prove_possession(other, node.chain.cluster, world.operator)
        )
        await world.settle()
        wanted = Admitted.of({**database(), "status": {"data": [place_of(peer), "0a1b2c3d"]}})
        live = await node.writer.apply(wanted, None)
        assert live["status"]["data"] == [peer.hex()[-8:], "0a1b2c3d"]
        await raise_least_version(world)
        live = await node.writer.apply(Admitted.of(live), live)
        assert live["status"]["data"] == [peer.hex()[-32:], "0a1b2c3d"]


async def test_long_places_reach_the_status_and_placement_on_every_node() -> None:
    async with cluster() as world:
        await raise_least_version(world)
        places = [f"{number:032x}" for number in range(40)]
        await world.first.writer.apply(Admitted.of({**database(replicas=40), "status": {"data": places}}), None)
        await world.settle()
        for node in world.nodes:
            assert node.projection.with_annex(envelope_of(node)).steering.places_in_annex
            assert (await shown_by(node))["status"]["data"] == places
            assert node.projection.with_annex(envelope_of(node)).steering.place(39) == places[39]


async def test_an_annex_is_copied_stays_while_its_lists_do_and_is_dropped_later(tmp_path: Path) -> None:
    async with cluster() as world:
        await raise_least_version(world)
        node = world.first
        sweeps = Sweeps(world, tmp_path)
        live = await node.writer.apply(valid(database(SIXTEEN)), None)
        first = Digest(envelope_of(node).annex)
        assert [first in one.mesh.blobs for one in world.nodes] == [True] * 3
        live = await node.writer.apply(valid(database(SIXTEEN, replicas=3)), live)
        assert envelope_of(node).annex == first
        live = await node.writer.apply(valid(database()), live)
        assert envelope_of(node).annex == b""
        await node.writer.apply(valid(database(SIXTEEN)), live)
        await world.settle()
        await sweeps.run()
        assert [(first in one.mesh.blobs, envelope_of(node).annex in one.mesh.blobs) for one in world.nodes] == [
            (False, True)
        ] * 3


async def test_a_home_node_completes_the_copies_of_an_annex() -> None:
    async with cluster() as world:
        await raise_least_version(world)
        node = world.first
        await node.writer.apply(valid(database(SIXTEEN)), None)
        annex = Digest(envelope_of(node).annex)
        await world.nodes[2].mesh.drop(annex)
        node.writer.copies.forget(but=())
        copies = node.writer.copies
        await Replication(
            mesh=node.mesh, projection=node.projection, store=node.store, copies=copies, acting=node.acting, clock=SystemClock()
        ).sync()
        assert annex in world.nodes[2].mesh.blobs


async def test_an_object_whose_annex_is_missing_says_so_and_is_not_changed_without_it() -> None:
    async with cluster() as world:
        await raise_least_version(world)
        node = world.first
        await node.writer.apply(valid(database(SIXTEEN)), None)
        annex = Digest(envelope_of(node).annex)
        content = await node.mesh.get(annex)
        for one in world.nodes:
            await one.mesh.drop(annex)
        with pytest.raises(MeshUnavailable, match="lack a part"):
            await shown_by(node)
        live = node.store.get("Workload", "default", "hello")
        assert {"labels", "template"} <= withheld_from(live)  # NetworkPolicies shut what has no template, whatever they select
        await world.nodes[1].mesh.put(content)
        with pytest.raises(MeshUnavailable, match="a change would lose them"):
            await node.writer.apply(valid(database()), live)
        live = await shown_by(node)
        assert (live["metadata"]["labels"], withheld_from(live)) == (SIXTEEN, frozenset())


async def test_the_annex_of_another_object_is_not_shown() -> None:
    async with cluster() as world:
        await raise_least_version(world)
        await world.first.writer.apply(valid(database()), None)
        await written_by_a_later_version(
            world, annex=await world.first.mesh.put(encode(Annex(object_id=bytes(32), labels=SIXTEEN)))
        )
        assert (await shown_by(world.first))["metadata"]["labels"] == {"app": "hello"}


async def test_a_change_keeps_the_fields_of_a_later_version() -> None:
    async with cluster() as world:
        await raise_least_version(world)
        node = world.first
        await node.writer.apply(valid(a_workload()), None)
        await written_by_a_later_version(world, group="shop", steering={"draining": True})
        await node.writer.apply(valid(a_workload() | {"spec": a_workload()["spec"] | {"paused": True}}), await shown_by(node))
        fields = cbor2.loads(row_of(node).envelope)[1]
        assert (fields["group"], fields["steering"]) == ("shop", {"draining": True, "paused": True})
        assert (row_of(node).generation, row_of(node).template_generation) == (3, 2)


async def test_an_object_with_a_field_that_must_be_understood_is_not_overwritten() -> None:
    async with cluster() as world:
        await raise_least_version(world)
        await world.first.writer.apply(valid(a_workload()), None)
        await written_by_a_later_version(world, **{"!group": "shop"})
        with pytest.raises(WireInvalid, match="'group': update Veil here"):
            await world.first.writer.apply(valid(a_workload()), None)


async def test_other_kinds_take_labels_that_stand_for_fields_of_a_workload_in_a_cluster_with_older_nodes() -> None:
    async with cluster() as world:
        cronjob = a_cronjob()
        cronjob["spec"]["workload"]["metadata"]["labels"] = {"app": "hello"}
        cronjob["metadata"]["labels"] = {"app": "hello", "veil.dev/paused": "true", "veil.dev/ttl": "30"}
        live = await world.first.writer.apply(valid(cronjob), None)
        assert live["metadata"]["labels"] == {"app": "hello"}


@pytest.mark.parametrize("places", [["a"] * 1001, ["a" * 1000]], ids=["too many", "too long"])
async def test_a_status_with_more_places_than_replicas_can_have_is_refused(places: list[str]) -> None:
    async with cluster() as world:
        await raise_least_version(world)
        with pytest.raises(InvalidInput, match="no node could read"):
            await world.first.writer.apply(Admitted.of({**database(), "status": {"data": places}}), None)


@pytest.mark.parametrize("lists", [{"places": ("a",) * 1001}, {"labels": {"a": "v" * 1000}}], ids=["places", "labels"])
async def test_an_annex_with_more_than_a_manifest_can_say_is_not_shown(lists: dict[str, Any]) -> None:
    """A node makes a claim for each place, and copies the labels into each Instance."""
    async with cluster() as world:
        await raise_least_version(world)
        await world.first.writer.apply(valid(database()), None)
        annex = await world.first.mesh.put(encode(Annex(object_id=HELLO, **lists)))
        await written_by_a_later_version(world, annex=annex, steering={"places_in_annex": True})
        assert "labels" in withheld_from(await shown_by(world.first))
        assert world.first.store.list("PersistentVolumeClaim") == []


async def test_placement_takes_no_places_from_the_annex_of_another_object() -> None:
    async with cluster() as world:
        await raise_least_version(world)
        node = world.first
        await node.writer.apply(Admitted.of({**database(replicas=40), "status": {"data": ["f" * 32] * 40}}), None)
        await shown_by(node)
        assert node.projection.with_annex(envelope_of(node)).steering.place(0) == "f" * 32
        assert node.projection.with_annex(replace(envelope_of(node), name="another")).steering.place(0) == NOT_FETCHED
