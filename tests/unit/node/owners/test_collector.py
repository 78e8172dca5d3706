"""Objects end with their owners, and never for an owner that was not here."""

from dataclasses import replace
from uuid import uuid4

from msgspec import structs

from tests.unit.node.owners.homes import HOLD, Homes, config, pod, reference, where
from tests.unit.node.records.home import YOU, claim, deployment, statefulset
from veil.api.kinds import POD
from veil.cluster.channel.remarks import remarks_heard
from veil.model.rollout.instance import desired_of
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.secrecy.objects.metadata.notes import Owner
from veil.secrecy.objects.metadata.owners import is_gone


async def test_dependents_end_with_their_last_owner_also_if_its_name_returns(homes: Homes) -> None:
    client = homes.second
    one, other = await client.create(pod("one")), await client.create(config("other"))
    child = await client.create(config("child"), ownerReferences=[reference(one), reference(other)])
    grandchild = await client.create(deployment("grandchild"), ownerReferences=[reference(child)])
    await client.delete(other)
    await homes.sync()
    assert client.metadata(child)["ownerReferences"] == [reference(one)]
    await client.delete(one)
    await client.create(pod("one"))
    await client.patch(child, annotations={"written": "meanwhile"})
    await homes.sync()
    assert [bool(client.stored(obj)) for obj in (one, child, grandchild)] == [True, False, False]


async def test_an_export_outlives_an_owner_of_the_same_name(homes: Homes) -> None:
    owner = await homes.first.create(config("owner"))
    foreign = reference(owner, uid=str(uuid4()))
    with remarks_heard() as heard:
        made = await homes.first.create(claim("files"), ownerReferences=[foreign, reference(owner)])
    assert "stays until you delete it" in heard[0]
    await homes.first.delete(owner)
    await homes.sync()
    assert homes.second.metadata(made)["ownerReferences"] == [foreign]


async def test_orphans_stay_though_the_node_that_is_asked_cannot_see_them(homes: Homes) -> None:
    owner = await homes.first.create(config("owner"))
    child = await homes.second.create(claim("files"))
    await homes.read()
    await homes.second.patch(child, ownerReferences=[reference(owner)])
    await homes.outsider.home.read()
    await homes.outsider.delete(owner, orphans=True)
    assert homes.outsider.metadata(owner)["finalizers"] == ["orphan"]
    await homes.sync()
    assert not homes.first.stored(owner)
    assert homes.first.metadata(child).keys() & {"uid", "ownerReferences", "deletionTimestamp"} == {"uid"}


async def test_the_foreground_waits_for_pods_and_blocking_dependents_and_keeps_claims(homes: Homes) -> None:
    client = homes.first
    owner = await client.create(statefulset(persistentVolumeClaimRetentionPolicy={"whenScaled": "Delete"}))
    await client.home.start("db")
    blocking = await client.create(config("a"), finalizers=[HOLD], ownerReferences=[reference(owner, blockOwnerDeletion=True)])
    other = await client.create(config("b"), finalizers=[HOLD], ownerReferences=[reference(owner)])
    await client.delete(owner, foreground=True)
    await homes.sync()
    assert desired_of(homes.outsider.stored(owner)).replicas == 0
    client.home.end("db")
    await client.home.sync()
    await homes.sync()
    assert client.metadata(owner)["finalizers"] == ["foregroundDeletion"]
    client.home.put("db", 0, 1, "Running")
    await client.patch(blocking, finalizers=None)
    await homes.sync()
    assert client.stored(owner)
    client.home.end("db")
    await homes.sync()
    await client.home.sync()
    assert not client.stored(owner)
    assert "deletionTimestamp" in client.metadata(other)
    assert client.home.claims() == ["data-db-0"]


async def test_a_circle_ends_and_an_owner_of_nothing_goes_at_once(homes: Homes) -> None:
    client = homes.first
    one, alone = await client.create(config("a")), await client.create(config("alone"))
    other = await client.create(config("b"), ownerReferences=[reference(one, blockOwnerDeletion=True)])
    await client.patch(one, ownerReferences=[reference(other, blockOwnerDeletion=True)])
    await client.delete(alone, foreground=True)
    assert not client.stored(alone)
    await client.delete(one, foreground=True)
    await homes.sync()
    assert client.store.list("ConfigMap") == []


async def test_what_a_workloads_pod_owns_ends_with_the_workload(homes: Homes) -> None:
    client = homes.first
    web = await client.create(deployment("web"))
    client.home.put("web", 0, 1, "Running")
    its = client.verbs.read(YOU, replace(where(pod("web-0")), kind=POD))
    child = await client.create(config("a"), ownerReferences=[reference(its)])
    client.home.end("web")
    await homes.sync()
    assert client.stored(child)
    await client.delete(web)
    await homes.sync()
    assert not client.stored(child)


async def test_beside_a_channel_an_owner_that_has_not_arrived_is_not_gone(homes: Homes) -> None:
    node = homes.first.home.node
    await node.chain.set_policy(write_policy(structs.replace(NEW_CLUSTER, channel=bytes(range(20)))))
    made = await homes.first.create(config("a"))
    await homes.first.delete(made)
    assert is_gone(Owner("ConfigMap", "a", made["metadata"]["uid"], 1), "default", node.projection)
    assert not is_gone(Owner("ConfigMap", "a", str(uuid4()), 2), "default", node.projection)


async def test_dependents_end_only_in_a_complete_view_which_they_ask_for_once(homes: Homes) -> None:
    client = homes.first
    owner = await client.create(config("owner"))
    children = [await client.create(config(name), ownerReferences=[reference(owner)]) for name in "ab"]
    await homes.sync()
    await client.delete(owner)
    client.home.complete_view.return_value = False
    await homes.sync()
    assert all(map(client.stored, children))
    client.home.complete_view.assert_awaited_once()
