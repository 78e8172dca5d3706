"""What a workload names of ConfigMaps and Secrets: there when its template is sealed, or brought to it later."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.unit.secrecy.objects.referring import CLAIM, FILES, SECRET, WEB, apply, sealed
from tests.unit.secrecy.objects.world import World, cluster, envelope_of, valid
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.resealing import Resealing


@pytest.fixture
async def world() -> AsyncIterator[World]:
    async with cluster(1) as started:
        yield started


async def test_contents_travel_with_the_template(world: World) -> None:
    secret = await apply(world, SECRET)
    assert secret["spec"]["data"] == {"password": "aHVudGVyMg=="}
    await apply(world, WEB)
    body = await sealed(world.first)
    assert body.spec["objects"] == {"Secret": {"login": {"texts": {"password": "hunter2"}, "binary": {}, "generation": 1}}}
    assert "objects" not in body.spec["template"]


async def test_a_claim_needs_room_where_it_is_first_named(world: World) -> None:
    """And is another one when it is made anew."""
    node = world.first
    contents = Contents(node.mesh, node.identity, node.projection)
    given: dict[str, Any] = {"mesh": node.mesh, "projection": node.projection, "store": node.store}
    resealing = Resealing(**given, contents=contents, acting=node.acting, apply=node.writer.apply)
    claim = await apply(world, CLAIM)
    live = await apply(world, FILES)

    async def disk_bytes() -> int:
        found = await contents.resources(envelope_of(node))
        assert found is not None
        return found.total().disk_bytes

    assert await disk_bytes() == 3 << 30
    node.store.put({**claim, "status": {"data": ["0a1b2c3d"]}})
    template = {**live["spec"]["template"], "terminationGracePeriodSeconds": 7}
    changed = valid({**live, "spec": {**live["spec"], "template": template}})
    live = node.store.put(await node.writer.apply(changed, live))
    assert await disk_bytes() == 0, "it is there"
    await resealing.sync()
    assert node.store.get("Workload", "default", "hello")["metadata"]["generation"] == live["metadata"]["generation"]
    await node.writer.delete(claim)
    node.store.delete("PersistentVolumeClaim", "default", "files")
    again = await apply(world, CLAIM)
    await resealing.sync()
    await world.settle()
    named = (await sealed(node)).spec["objects"]["PersistentVolumeClaim"]["files"]
    assert named["uid"] == again["metadata"]["uid"].replace("-", "") != claim["metadata"]["uid"].replace("-", "")


async def test_the_needs_say_that_a_claim_begins_with_an_images_files(world: World) -> None:
    node = world.first
    await node.chain.set_policy(write_policy(NEW_CLUSTER))
    await world.settle()
    await apply(world, CLAIM.replace("spec: {", "spec: {storageClassName: image-files, "))
    await apply(world, FILES)
    found = await Contents(node.mesh, node.identity, node.projection).resources(envelope_of(node))
    assert found is not None
    assert found.needs.features == ("claims", "image-files")


async def test_what_comes_later_is_brought_by_another_template(world: World) -> None:
    await apply(world, WEB)
    assert "objects" not in (await sealed(world.first)).spec
    node = world.first
    contents = Contents(node.mesh, node.identity, node.projection)
    reader = ChainReader(node.store, node.projection, contents, node.mesh)
    given: dict[str, Any] = {"mesh": node.mesh, "projection": node.projection, "store": node.store}
    resealing = Resealing(**given, contents=contents, acting=node.acting, apply=node.writer.apply)
    await resealing.sync()
    assert not envelope_of(node).labels
    generation = node.store.get("Workload", "default", "hello")["metadata"]["generation"]
    await apply(world, SECRET)
    await resealing.sync()
    await world.settle()
    await reader.sync()
    assert (await sealed(node)).spec["objects"]["Secret"]["login"]["texts"] == {"password": "hunter2"}
    assert node.store.get("Workload", "default", "hello")["metadata"]["generation"] == generation + 1
    await resealing.sync()
    await reader.sync()
    assert node.store.get("Workload", "default", "hello")["metadata"]["generation"] == generation + 1, "once is enough"


async def test_a_key_that_a_variable_lacked_comes_with_another_template(world: World) -> None:
    node, secret = world.first, await apply(world, SECRET)
    variable = "env: [{name: USER, valueFrom: {secretKeyRef: {name: login, key: user}}}]"
    await apply(world, WEB.replace("envFrom: [{secretRef: {name: login}}]", variable))
    node.store.put(await node.writer.apply(valid({**secret, "spec": {"data": {"user": "bWU="}}}), secret))
    given: dict[str, Any] = {"mesh": node.mesh, "projection": node.projection, "store": node.store, "acting": node.acting}
    await Resealing(**given, contents=Contents(node.mesh, node.identity, node.projection), apply=node.writer.apply).sync()
    assert (await sealed(node)).spec["objects"]["Secret"]["login"]["texts"] == {"user": "me"}
