"""A deleted object stays until its finalizers are gone, whichever node is asked."""

import pytest

from tests.unit.node.owners.homes import HOLD, Homes, config, namespace, pod, reference
from tests.unit.node.records.home import claim, deployment
from veil.errors import ManifestInvalid, Refused
from veil.model.manifest.finalizers.git_sources import FINALIZER
from veil.model.rollout.instance import desired_of


async def test_an_object_stays_until_its_last_finalizer_is_gone(homes: Homes) -> None:
    made = await homes.first.create(config("a"), finalizers=[HOLD, "a/b"])
    await homes.read()
    await homes.outsider.delete(made)
    await homes.sync()
    assert len({one.metadata(made)["deletionTimestamp"] for one in homes.all}) == 1
    with pytest.raises(ManifestInvalid, match="being deleted"):
        await homes.first.patch(made, finalizers=[HOLD, "a/b", "c/d"])
    await homes.second.patch(made, {"data": {"a": "2"}}, finalizers=[HOLD])
    await homes.sync()
    assert homes.first.metadata(made)["finalizers"] == [HOLD]
    await homes.first.patch(made, finalizers=None)
    await homes.read()
    assert not any(one.stored(made) for one in homes.all)


async def test_a_nodes_own_deletion_waits_and_a_node_without_a_key_can_end_the_wait(homes: Homes) -> None:
    made = await homes.first.create(config("a"), finalizers=[HOLD])
    assert not await homes.first.home.node.writer.delete(homes.first.stored(made))
    await homes.sync()
    assert homes.outsider.metadata(made)["finalizers"] == ["veil.dev/withheld"]
    await homes.outsider.patch(made, finalizers=None)
    await homes.read()
    assert not homes.first.stored(made)


async def test_those_of_exports_hold_nothing_and_malformed_ones_are_refused(homes: Homes) -> None:
    made = await homes.first.create(claim("a"), finalizers=["kubernetes.io/pvc-protection"])
    for field in ("finalizers", "ownerReferences"):
        with pytest.raises(ManifestInvalid, match="must be a list"):
            await homes.first.patch(made, None, **{field: [1]})
    await homes.first.delete(made)
    assert not homes.first.stored(made)


async def test_a_deployment_runs_on_and_a_single_pod_stops(homes: Homes) -> None:
    for obj, replicas in ((deployment("a"), 1), (pod("b"), 0)):
        await homes.first.delete(await homes.first.create(obj, finalizers=[HOLD]))
        await homes.sync()
        assert [desired_of(one.stored(obj)).replicas for one in homes.all] == [replicas] * 3


@pytest.mark.long
async def test_a_claim_can_be_taken_back_and_then_waits_for_its_programs_too(homes: Homes) -> None:
    client, home = homes.first, homes.first.home
    owner = await client.create(config("owner"))
    made = await client.create(claim("files"), finalizers=[HOLD], annotations={"a": "1"}, ownerReferences=[reference(owner)])
    await client.create(deployment("web", "files"))
    mounts = await home.start("web")
    await client.delete(owner)
    await homes.sync()
    assert "deletionTimestamp" in client.metadata(made)
    await home.writer.undelete("default", "files")
    await homes.sync()
    assert "deletionTimestamp" not in homes.second.metadata(made)
    await client.delete(made)
    await client.patch(made, finalizers=None)
    await home.sync()
    assert client.metadata(made)["finalizers"] == ["kubernetes.io/pvc-protection"]
    await home.writer.undelete("default", "files")
    await homes.sync()
    assert homes.second.metadata(made)["annotations"] == {"a": "1"}
    assert mounts
    assert await home.start("web") == mounts


@pytest.mark.long
async def test_a_gitsource_removes_its_objects_after_the_others_are_done(homes: Homes) -> None:
    spec = {"url": "https://example.org/a.git", "ref": {"branch": "main"}, "deletionPolicy": "Delete"}
    made = await homes.first.create({"kind": "GitSource", "metadata": {"name": "a"}, "spec": spec}, finalizers=[HOLD])
    await homes.first.delete(made)
    for left in (HOLD, FINALIZER):
        await homes.sync()
        assert [one.metadata(made)["finalizers"] for one in homes.all[:2]] == [[left]] * 2
        await homes.second.patch(made, finalizers=None)
    await homes.read()
    assert not homes.first.stored(made)


@pytest.mark.long
async def test_only_an_empty_namespace_begins_to_wait(homes: Homes) -> None:
    space, inside = await homes.first.patch(namespace("default"), finalizers=[HOLD]), await homes.first.create(config("a"))
    with pytest.raises(Refused):
        await homes.first.delete(space)
    await homes.first.delete(inside)
    await homes.first.delete(space)
    await homes.sync()
    assert "deletionTimestamp" in homes.second.metadata(space)
    await homes.second.patch(space, finalizers=None)
    assert not homes.second.stored(space)
