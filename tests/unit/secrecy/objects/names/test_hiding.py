"""Nodes with a right see names and labels. The chain and all other nodes have aliases."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.doubles.clocks import LoopClock
from tests.unit.node.records.home import YOU, Home, claim, deployment, statefulset
from tests.unit.secrecy.objects.names.members import SPACE, Members, labelled, names
from tests.unit.secrecy.objects.sweeping import Sweeps
from veil.api.ports import Caller
from veil.api.targets import Options, parse_target
from veil.base.types import Digest, Generation
from veil.cluster.chain.events.projector import follow
from veil.cluster.chain.records import Right
from veil.errors import Conflict, Forbidden, ManifestInvalid, MeshUnavailable
from veil.host.services.policies import passes, policies_of
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.rollout.instance import new_instance
from veil.model.store.names import object_of
from veil.model.wire.aliases import is_alias, public_name_in
from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, Envelope, SealedName, object_id, read_envelope
from veil.model.wire.policy import NOTICE_S
from veil.node.instances.claims import kept_data
from veil.node.instances.holders import Holders
from veil.node.instances.replicas import wanted_replicas
from veil.node.peers.names import KnownNames
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.metadata.sharing import with_steering
from veil.secrecy.objects.names.sealed_name import seal_name

pytestmark = pytest.mark.looptime

CONTROLLERS = Caller(name="controllers", controllers=True)
SCAN = labelled(deployment("okapi"), study="quagga")


def only_workload(members: Members) -> Envelope:
    (row,) = members.home.node.projection.objects(KINDS["Workload"])
    return read_envelope(row.envelope)


@pytest.mark.parametrize("are_hidden", [True, False])
async def test_a_stranger_has_no_name_no_label_and_no_hash_of_one(members: Members, are_hidden: bool) -> None:
    await members.delete_namespace()
    await members.apply_namespace({"ward": "tapir"}, **{} if are_hidden else {"names": "Public"})
    await members.home.apply(SCAN)
    await members.sync()
    for member in (members.home, members.sibling):
        assert member.store.get("Workload", "default", "okapi")["metadata"]["labels"] == {"study": "quagga"}
        assert member.store.get("Namespace", "", "default")["metadata"]["labels"] == {"ward": "tapir"}
    rows = [row.object_id + row.envelope for row in members.stranger.node.projection.objects()]
    known = b"".join([*rows, *members.home.node.mesh.blobs.values(), repr(members.stranger.store.list("Workload")).encode()])
    words = (b"okapi", b"study", b"quagga", b"tapir", object_id("default", "okapi"))
    assert [word in known for word in words] == [not are_hidden] * len(words)


async def test_a_node_that_is_offered_a_replica_reads_no_container_s_name(members: Members) -> None:
    await members.home.apply(SCAN)
    node = members.home.node
    resources = await Contents(node.mesh, node.identity, node.projection).resources(only_workload(members))
    assert resources is not None
    assert ([*resources.containers], [*resources.written], resources.aliases) == (["#0"], ["#0"], {})


async def test_scaling_seals_nothing_and_a_label_restarts_nothing(members: Members) -> None:
    await members.home.apply(SCAN)
    first = only_workload(members)
    await members.home.patch("Deployment", "okapi", {"spec": {"replicas": 2}})
    assert only_workload(members).steering.sealed_name == first.steering.sealed_name
    await members.home.patch("Deployment", "okapi", {"metadata": {"labels": {"study": None, "arm": "b"}}})
    await members.sync()
    metadata = members.sibling.store.get("Workload", "default", "okapi")["metadata"]
    assert (metadata["labels"], metadata["annotations"]["veil.dev/template-generation"]) == ({"arm": "b"}, "1")


async def test_a_coordinator_keeps_its_replicas_when_it_gets_and_loses_a_right(members: Members) -> None:
    await members.home.apply(SCAN)
    await members.sync()
    partner, (aliased,) = members.partner, members.partner.store.list("Workload")
    partner.store.put(new_instance(aliased, 1, 0) | {"status": {"phase": "Running"}})
    wanted = [replica.key for replica in wanted_replicas(partner.store, lambda _: True)]
    for right, name in ((Right.VIEW, "okapi"), (Right.NONE, aliased["metadata"]["name"])):
        late = new_instance(partner.store.list("Workload")[0], 1, 0)
        await members.grant(right)
        assert (names(partner), names(partner, "Instance")) == ([name], [f"{name}-1-0"])
        assert partner.store.list("Instance")[0]["status"] == {"phase": "Running"}
        assert [replica.key for replica in wanted_replicas(partner.store, lambda _: True)] == wanted
        instances = parse_target("/apis/veil.dev/v1alpha1/namespaces/default/instances")
        with pytest.raises(Conflict):
            await partner.verbs.create(CONTROLLERS, instances, late, Options())
    assert "okapi" not in repr([partner.store.list(kind) for kind in ("Workload", "Instance", "Revision")])


async def test_an_editor_writes_by_name_and_nothing_is_ever_written_in_clear(members: Members) -> None:
    with pytest.raises(Forbidden, match="may not write in the namespace default"):
        await members.partner.apply(claim("files"))
    members.stop(members.home, members.sibling)
    await members.grant(Right.WRITE)
    with pytest.raises(MeshUnavailable, match="no node that answers has the key"):
        await members.partner.apply(claim("files"))
    assert not members.partner.node.projection.objects(KINDS[CLAIM])
    members.world.network.revive(members.sibling.node.identity.peer_id)
    await members.partner.apply(claim("files"))
    await members.sibling.read()
    assert members.sibling.claims() == ["files"]


async def test_a_right_counts_before_the_editor_s_node_has_read_it(members: Members) -> None:
    node = members.partner.node
    assert node.following is not None
    node.following.cancel()
    await members.home.node.chain.set_access(SPACE, node.chain.operator, Right.WRITE)
    writing = asyncio.create_task(members.partner.apply(claim("files")))
    await asyncio.wait([writing], timeout=1)
    node.following = asyncio.create_task(follow(node.chain, node.projection))
    await writing
    assert members.partner.claims() == ["files"]


async def test_a_host_finds_the_claims_of_later_replicas_and_of_nothing_else(members: Members) -> None:
    home, host = members.home, members.stranger.node
    await home.apply(statefulset(), claim("files"), claim("private"), deployment("web", "files"))
    told = home.binding("db").aliases
    await home.patch("StatefulSet", "db", {"spec": {"replicas": 12}})
    mounts = [*(await home.start("db", 11, node=3) or ()), *(await home.start("web", node=3) or ())]
    assert len(mounts) == 2
    assert kept_data(host.projection, home.place(3)).here == set(mounts)
    assert host.projection.names.key(SPACE) is None
    assert home.desired(home.binding("db", 11), 3).workload == "db"
    found = object_id("default", public_name_in(told, CLAIM, "data-db-11"))
    assert found == object_of(home.store.get(CLAIM, "default", "data-db-11"))
    assert not is_alias(public_name_in(told, CLAIM, "private"))


async def test_an_editor_cannot_show_its_object_under_the_name_of_another(members: Members) -> None:
    await members.home.apply(SCAN)
    node, envelope = members.home.node, replace(only_workload(members), name="x-" + "a" * 26)
    key = await node.name_keys.get(SPACE)
    digest = await node.mesh.put(seal_name(SealedName(name="okapi"), envelope.object_id, key))
    forged = encode(with_steering(envelope, sealed_name=digest))
    await node.chain.apply_object(KINDS["Workload"], envelope.object_id, Generation(0), forged)
    await members.sync()
    assert names(members.home) == ["okapi", envelope.name]


async def test_applying_it_again_heals_an_object_whose_sealed_name_is_lost(members: Members) -> None:
    await members.home.apply(SCAN)
    for node in members.world.nodes:
        await node.mesh.drop(Digest(only_workload(members).steering.sealed_name))
    home = Home(members.world, await members.world.restart(0))
    for attempt in (home.read(), home.apply(SCAN), home.read()):
        with pytest.raises((MeshUnavailable, Conflict)):
            await attempt
    assert any("no home node has the former labels" in warning for warning in await home.apply(SCAN))
    await members.sibling.read()
    assert members.sibling.store.get("Workload", "default", "okapi")["metadata"]["labels"] == {"study": "quagga"}


async def test_the_choice_is_made_once_and_needs_the_least_version(members: Members) -> None:
    with pytest.raises(ManifestInvalid, match="cannot be changed"):
        await members.apply_namespace(names="Public")
    await members.delete_namespace()
    await members.home.allow((0, 8, 0))
    await members.home.pass_time(2 * NOTICE_S)
    with pytest.raises(ManifestInvalid, match="know no hidden names"):
        await members.apply_namespace(names="Hidden")
    await members.apply_namespace()
    await members.home.allow((0, 9, 0))
    await members.apply_namespace({"changed": "yes"})
    await members.home.apply(SCAN)
    await members.sync()
    assert names(members.stranger) == ["okapi"]


async def test_members_drop_a_deleted_object_s_sealed_name(members: Members, tmp_path: Path) -> None:
    await members.home.apply(SCAN)
    await members.sync()
    digest = only_workload(members).steering.sealed_name
    sweeps = Sweeps(members.world, tmp_path)
    await sweeps.run()
    assert sweeps.copies(digest)
    await members.home.delete("Deployment", "okapi")
    await sweeps.run()
    assert not sweeps.copies(digest)


async def test_hosts_get_only_the_names_that_their_guests_can_look_up(members: Members) -> None:
    home, server = members.home, deployment("web")
    server["spec"]["template"]["spec"]["containers"][0]["ports"] = [{"containerPort": 80}]
    await home.apply(SCAN, server)
    spec = {"podSelector": {"matchLabels": {"app": "web"}}, "ingress": [{"from": [{"podSelector": SCAN["spec"]["selector"]}]}]}
    policies = parse_target("/apis/networking.k8s.io/v1/namespaces/default/networkpolicies")
    await home.verbs.create(YOU, policies, {"metadata": {"name": "tapir"}, "spec": spec}, Options())
    await members.sync()
    answer = KnownNames(home.store, home.node.projection, Holders(1.0), LoopClock()).answer(SPACE)
    assert [word in b"".join(answer.shared_pieces) for word in (b"web", b"okapi", b"tapir")] == [True, False, False]
    web, okapi = (home.desired(home.binding(name), 3).alias for name in ("web", "okapi"))
    entering = policies_of(answer.policies).entering(web)
    assert [passes(entering, source, "TCP", 80) for source in (okapi, web)] == [True, False]
