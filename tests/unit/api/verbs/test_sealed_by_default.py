"""A template that says nothing gets the cluster's default, and keeps it."""

import json
from collections.abc import AsyncIterator
from typing import Any

import pytest
from msgspec.structs import replace

from tests.doubles.api import a_workload, verbs_of
from tests.unit.secrecy.objects.world import World, cluster
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.api.ports import Caller
from veil.api.targets import Options, RequestTarget, parse_target
from veil.api.verbs.context import Written
from veil.base.types import Obj, SystemClock, SystemRandom
from veil.client.requests import APPLY, MERGE
from veil.errors import ManifestInvalid
from veil.model.manifest.validation.validate import validate_object
from veil.model.rollout.instance import desired_of
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader

YOU, OPTIONS = Caller(name="you"), Options(manager="veil")


class Api:
    def __init__(self, world: World) -> None:
        self.world = world
        self.verbs = verbs_of(world.first.store, world.first.writer, SystemClock(), SystemRandom())

    async def set_policy(self, **changes: Any) -> None:
        await self.world.first.chain.set_policy(write_policy(replace(NEW_CLUSTER, **{"notice_s": 0} | changes)))
        await self.world.settle()
        self.world.first.store.put({"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "default"}})

    async def apply(self, obj: Obj, form: str = APPLY) -> Written:
        return await self.verbs.patch(YOU, target_of(obj), form, obj, OPTIONS)

    async def at_stranger(self) -> Obj:
        await self.world.settle()
        stranger = self.world.nodes[1]
        contents = Contents(stranger.mesh, stranger.identity, stranger.projection)
        await ChainReader(stranger.store, stranger.projection, contents, stranger.mesh).sync()
        return stranger.store.get("Workload", "default", "web")


def target_of(obj: Obj) -> RequestTarget:
    return parse_target(f"/apis/veil.dev/v1alpha1/namespaces/default/{obj['kind'].lower()}s/web")


def workload(**spec: Any) -> Obj:
    return a_workload(**spec) | {"metadata": {"name": "web"}}


def cronjob() -> Obj:
    spec = workload()["spec"]
    spec["template"]["restartPolicy"] = "Never"
    return workload() | {"kind": "CronJob", "spec": {"schedule": "0 0 * * *", "workload": {"spec": spec}}}


@pytest.fixture
async def api() -> AsyncIterator[Api]:
    async with cluster() as world:
        api = Api(world)
        await api.set_policy()
        yield api


@pytest.mark.parametrize("said", [{}, {"confidential": None}, {"confidential": False}])
async def test_a_stranger_reads_a_template_only_if_its_author_says_so(api: Api, said: Obj) -> None:
    assert not (await api.apply(workload(**said))).warnings
    assert ("template" in (await api.at_stranger())["spec"]) == (said.get("confidential") is False)


@pytest.mark.parametrize("obj", [workload(), cronjob()], ids=["Workload", "CronJob"])
@pytest.mark.parametrize("sealed", [True, False])
async def test_an_object_keeps_its_value_when_the_default_changes(api: Api, obj: Obj, sealed: bool) -> None:
    await api.set_policy(sealed_by_default=sealed)
    first = await api.apply(obj)
    assert first.object["spec"].get("workload", first.object)["spec"]["confidential"] is sealed
    await api.set_policy(sealed_by_default=not sealed)
    for again in (first, await api.apply(obj), await api.verbs.update(YOU, target_of(obj), obj, OPTIONS)):
        assert (again.object["spec"], again.object["metadata"]["generation"]) == (first.object["spec"], 1)
        assert ["all members can read" in warning for warning in again.warnings] == ([] if sealed else [True])


async def test_kubectl_apply_warns_of_a_public_template_and_scaling_does_not(api: Api) -> None:
    await api.apply(workload(confidential=False))
    by_kubectl = {"kind": "Workload", "metadata": {"annotations": {LAST_APPLIED: json.dumps(workload())}}}
    (warning,) = (await api.apply(by_kubectl, MERGE)).warnings
    assert "set spec.confidential to true to seal them, which replaces its replicas" in warning
    assert not (await api.apply({"kind": "Workload", "spec": {"replicas": 7}}, MERGE)).warnings


async def test_a_secret_needs_no_word_where_it_is_sealed_and_is_refused_elsewhere(api: Api) -> None:
    obj = workload()
    obj["spec"]["template"]["volumes"] = [{"name": "key", "secret": {"files": {"a": "okapi"}}}]
    await api.set_policy(sealed_by_default=False)
    with pytest.raises(ManifestInvalid, match="would be published"):
        await api.apply(obj)
    await api.set_policy()
    assert (await api.apply(validate_object(obj))).object["spec"]["confidential"]


@pytest.mark.parametrize("restart", ["Always", "Never"])
async def test_a_coordinator_plans_for_a_sealed_template_as_a_home_node_does(api: Api, restart: str) -> None:
    obj = workload()
    obj["spec"]["template"]["restartPolicy"] = restart
    assert desired_of((await api.apply(obj)).object) == desired_of(await api.at_stranger())


async def test_sealed_work_that_ends_can_be_written_in_the_released_form(api: Api) -> None:
    await api.set_policy(least_version=(0, 0, 0), notice_s=NEW_CLUSTER.notice_s)
    obj = workload(confidential=True)
    obj["spec"]["template"]["restartPolicy"] = "Never"
    assert (await api.apply(obj)).created
