"""Home nodes share annotations, and a compare-and-swap on them has one winner."""

import asyncio
from collections.abc import Awaitable

import pytest

from tests.unit.node.owners.homes import HOLD, Homes, config, namespace, pod, reference, where
from tests.unit.node.records.home import YOU, a_home, claim, deployment
from veil.api.targets import Options
from veil.base.types import Digest, Obj
from veil.client.requests import APPLY
from veil.cluster.channel.remarks import remarks_heard
from veil.errors import Conflict, Forbidden, LimitExceeded
from veil.model.wire.compatibility import SHARED_METADATA
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.metadata.notes import shown_digest, with_pod_notes
from veil.secrecy.objects.metadata.owners import row_of
from veil.secrecy.objects.metadata.resealing import NotesResealing
from veil.secrecy.objects.sealing import SEALED_BODY_MAX_BYTES

SITE = {"defaultBackend": {"service": {"name": "a", "port": {"number": 80}}}}
INGRESS = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "a"}, "spec": SITE}
NOTE = "meta.helm.sh/release-name"


@pytest.mark.parametrize("obj", [config("a"), deployment("a"), pod("a"), claim("a"), INGRESS], ids=lambda one: one["kind"])
async def test_only_home_nodes_read_them_and_a_change_replaces_nothing(homes: Homes, obj: Obj) -> None:
    made = await homes.first.create(obj, annotations={NOTE: "the secret"})
    await homes.read()
    assert homes.second.metadata(obj)["annotations"] == made["metadata"]["annotations"]
    node, stored = homes.first.home.node, homes.first.stored(obj)
    part = await node.mesh.get(Digest(shown_digest(stored["metadata"])))
    assert "the secret" not in f"{part!r} {row_of(stored, node.projection)} {homes.outsider.stored(obj)}"
    changed = await homes.second.patch(obj, annotations={NOTE: None})
    await homes.read()
    assert NOTE not in homes.first.metadata(obj).get("annotations", {})
    assert homes.second.metadata(obj) == changed["metadata"], "the answer's version stays valid"
    row = row_of(stored, node.projection)
    assert row is not None
    assert (row.generation, row.template_generation) == (2, 1)
    await homes.first.patch(obj, labels={"still": "valid"})


async def test_a_compare_and_swap_has_one_winner_and_plain_patches_all_count(homes: Homes) -> None:
    lock = await homes.first.create(config("lock"))
    await homes.read()
    both = (homes.first, homes.second)

    async def race(*writes: Awaitable[Obj]) -> list[Obj | BaseException]:
        ends = asyncio.gather(*writes, return_exceptions=True)
        while not ends.done():
            await homes.read()
            await asyncio.wait([ends], timeout=0.01)
        await homes.read()
        return ends.result()

    versions = [(one, one.metadata(lock)["resourceVersion"]) for one in both]
    ends = await race(*(one.patch(lock, resourceVersion=version, annotations={"leader": one.peer}) for one, version in versions))
    assert {type(end) for end in ends} == {dict, Conflict}
    winner = next(end for end in ends if isinstance(end, dict))["metadata"]["annotations"]
    await race(homes.first.patch(lock, annotations={"a": "1"}), homes.second.patch(lock, annotations={"b": "2"}))
    assert [one.metadata(lock)["annotations"] for one in both] == [winner | {"a": "1", "b": "2"}] * 2


async def test_an_apply_compares_its_version_unless_it_is_an_export(homes: Homes) -> None:
    export = await homes.first.create(config("a"))
    await homes.first.patch(export, annotations={"leader": "a"})
    stale = config("a") | {"metadata": {"name": "a", "resourceVersion": export["metadata"]["resourceVersion"]}}
    with pytest.raises(Conflict):
        await homes.first.verbs.patch(YOU, where(stale), APPLY, stale, Options(manager="b"))
    await homes.first.verbs.patch(YOU, where(stale), APPLY, export, Options(manager="b"))


async def test_the_version_of_a_running_pod_counts_once(homes: Homes) -> None:
    client = homes.first
    made = await client.create(pod("a"))
    client.home.put("a", 0, 1, "Running")
    (instance,) = client.store.list("Instance")
    await client.patch(made, resourceVersion=instance["metadata"]["resourceVersion"], annotations={"leader": "a"})
    with pytest.raises(Conflict):
        await client.patch(made, resourceVersion=instance["metadata"]["resourceVersion"], annotations={"leader": "b"})
    instance = client.store.put(with_pod_notes(instance, client.stored(made)))
    await client.patch(made, resourceVersion=instance["metadata"]["resourceVersion"], annotations={"leader": "b"})


async def test_a_node_without_a_key_replaces_only_what_it_wrote(homes: Homes) -> None:
    made = await homes.outsider.create(config("a"), annotations={"a": "1"})
    await homes.read()
    await homes.outsider.patch(made, annotations={"a": "2"})
    await homes.read()
    await homes.first.patch(made, annotations={"leader": "first"})
    await homes.read()
    version = homes.outsider.metadata(made)["resourceVersion"]
    with pytest.raises(Forbidden, match="cannot read"):
        await homes.outsider.patch(made, resourceVersion=version, annotations={"leader": "outsider"})
    with pytest.raises(Forbidden, match="cannot read"):
        await homes.outsider.patch(made, finalizers=[HOLD])
    with remarks_heard() as heard:
        await homes.outsider.patch(made, annotations={"a": "3"})
    await homes.read()
    assert "only this node" in heard[0]
    assert homes.second.metadata(made)["annotations"] == {"a": "2", "leader": "first"}


async def test_what_an_older_cluster_kept_on_one_node_stays_and_deletes_nothing() -> None:
    async with a_home() as home:
        homes = Homes(home)
        await homes.move_to(homes.first, homes.second)
        owner = await homes.first.create(config("owner"))
        with remarks_heard() as heard:
            made = await homes.first.create(config("a"), annotations={"old": "1", "b": "1"}, ownerReferences=[reference(owner)])
        assert "--least-version 0.8.0" in heard[0]
        await homes.first.delete(owner)
        await home.allow(SHARED_METADATA.since)
        await homes.sync()
        await homes.second.patch(made, annotations={"new": "2"})
        await homes.sync()
        assert homes.first.metadata(made)["annotations"] == {"old": "1", "b": "1", "new": "2"}
        await homes.first.patch(made, annotations={"b": None})
        await homes.sync()
        assert [one.metadata(made)["annotations"] for one in homes.all[:2]] == [{"old": "1", "new": "2"}] * 2


@pytest.mark.long
async def test_a_new_home_node_gets_them(homes: Homes) -> None:
    made = await homes.first.create(deployment("a"), annotations={"a": "1"})
    space = await homes.first.patch(namespace("default"), annotations={"a": "1"})
    await homes.move_to(*homes.all)
    node = homes.first.home.node
    contents, peer = Contents(node.mesh, node.identity, node.projection), node.identity.peer_id
    await NotesResealing(
        peer=peer,
        projection=node.projection,
        store=node.store,
        contents=contents,
        acting=node.acting,
        annotate=node.writer.annotate,
    ).sync()
    await homes.read()
    assert [homes.outsider.metadata(one)["annotations"]["a"] for one in (made, space)] == ["1", "1"]


@pytest.mark.long
async def test_a_namespace_that_is_made_again_shares_them(homes: Homes) -> None:
    space = namespace("again") | {"spec": {"homePeers": [homes.second.peer]}}
    for life in "12":
        await homes.first.create(space, annotations={"life": life})
        await homes.read()
        assert homes.second.metadata(space)["annotations"] == {"life": life}
        await homes.first.delete(space)


@pytest.mark.long
async def test_annotations_without_room_stay_on_one_node(homes: Homes) -> None:
    large = {"a": "x" * SEALED_BODY_MAX_BYTES}
    with remarks_heard() as heard:
        made = await homes.first.create(config("a"), annotations=large)
    assert made["metadata"]["annotations"] == large
    assert "only this node" in heard[0]
    with pytest.raises(LimitExceeded):
        await homes.first.patch(made, finalizers=[HOLD])


@pytest.mark.long
async def test_annotations_give_way_in_a_full_envelope(homes: Homes) -> None:
    made = await homes.first.create(deployment("a"), annotations={"a": "1"})
    with remarks_heard() as heard:
        for number in range(16):
            if not heard:
                await homes.first.patch(made, {"spec": {"template": {"spec": {"nodeSelector": {f"k{number}": "x" * 20}}}}})
    assert "envelope is full" in heard[0]
    assert homes.first.metadata(made)["annotations"]["a"] == "1"
