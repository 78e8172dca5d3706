"""Groups, rules that keep replicas apart, and node affinities, in clusters that allow older nodes and in those that do not."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from msgspec.structs import replace

from tests.doubles.api import a_workload, verbs_of
from tests.unit.model.manifest.kubernetes.charts import (
    ARCH,
    HOST,
    ORGANISATION,
    REGION,
    TOGETHER,
    avoiding,
    manifest,
    on,
    pod_in,
    spread,
    term,
)
from tests.unit.secrecy.objects.world import World, cluster
from veil.api.ports import Caller
from veil.api.targets import Options, RequestTarget, parse_target
from veil.api.verbs.context import Written
from veil.base.types import Obj, SystemClock, SystemRandom
from veil.client.requests import APPLY, MERGE
from veil.errors import ManifestInvalid
from veil.model.manifest.validation.validate import read
from veil.model.wire import compatibility
from veil.model.wire.compatibility import ANY_VERSION, Release
from veil.model.wire.objects import KINDS, Envelope, object_id, read_envelope
from veil.model.wire.placement_rules import Apart
from veil.model.wire.policy import NEW_CLUSTER, write_policy

RAISE = "veil policy set --least-version 0.6.0"


class Applying:
    def __init__(self, world: World) -> None:
        self.world = world
        world.first.store.put({"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "default"}})
        self.verbs = verbs_of(world.first.store, world.first.writer, SystemClock(), SystemRandom())

    async def allow(self, least: Release) -> None:
        await self.world.first.chain.set_policy(write_policy(replace(NEW_CLUSTER, least_version=least)))
        await self.world.settle()

    async def apply(self, obj: Obj, form: str = APPLY) -> Written:
        return await self.verbs.patch(Caller(name="you"), target_of(obj), form, obj, Options(manager="test"))

    def envelope(self) -> Envelope:
        row = self.world.first.projection.object(KINDS["Workload"], object_id("default", "web"))
        assert row is not None
        return read_envelope(row.envelope)


def target_of(obj: Obj) -> RequestTarget:
    return parse_target(f"/apis/{obj['apiVersion']}/namespaces/default/{obj['kind'].lower()}s/web")


def workload(**spec: Any) -> Obj:
    obj = a_workload()
    return {**obj, "metadata": {"name": "web"}, "spec": obj["spec"] | spec}


@asynccontextmanager
async def allowing(least: Release) -> AsyncIterator[Applying]:
    async with cluster() as world:
        applying = Applying(world)
        await applying.allow(least)
        yield applying


@pytest.mark.parametrize("least", [ANY_VERSION, compatibility.EXTENSIBLE_FORMS.since])
async def test_wishes_are_set_aside_until_the_least_version_is_raised(least: Release) -> None:
    pod = spread(ORGANISATION) | avoiding(term(HOST), preferred=term(REGION))
    written = manifest(pod, notes=TOGETHER)
    async with allowing(least) as api:
        first = await api.apply(written)
        assert [RAISE in warning for warning in first.warnings] == [True] * 3
        assert (api.envelope().apart, api.envelope().together, api.envelope().anti_affinity) == ((), False, True)
        assert pod.items() <= pod_in(first.object).items()
        assert TOGETHER.items() <= first.object["metadata"]["annotations"].items()
        assert (await api.apply(written)).object["metadata"] == first.object["metadata"]
        await api.allow(compatibility.PLACEMENT_RULES.since)
        raised = await api.apply(written)
        assert not raised.warnings
        assert (api.envelope().apart, api.envelope().together) == ((Apart("Organisation", 1), Apart("Region", 0, True)), True)
        assert (await api.apply(written)).object["metadata"] == raised.object["metadata"]
        await api.apply(manifest({}))
        assert (api.envelope().apart, api.envelope().together) == ((), False)


async def test_a_cronjob_sets_aside_the_wishes_of_its_runs() -> None:
    async with allowing(compatibility.EXTENSIBLE_FORMS.since) as api:
        (warning,) = (await api.apply(manifest(spread(REGION), "CronJob"))).warnings
        assert warning.startswith("spec.jobTemplate.spec.template.spec.topologySpreadConstraints[0] is ignored")
        assert "apart" not in api.world.first.store.get("CronJob", "default", "web")["spec"]["workload"]["spec"]["placement"]


@pytest.mark.parametrize(
    "written",
    [
        manifest(avoiding(term(REGION)) | spread(HOST)),
        manifest(on([(ARCH, "In", ["amd64", "arm64"])])),
        manifest(avoiding(term(REGION)), "CronJob"),
        workload(together=True),
        workload(trial=True),
        workload(placement={"apart": [{"by": "Node", "preferred": True}]}),
    ],
)
async def test_a_requirement_is_refused_until_the_least_version_is_raised(written: Obj) -> None:
    async with allowing(compatibility.EXTENSIBLE_FORMS.since) as api:
        with pytest.raises(ManifestInvalid) as refused:
            await api.apply(written)
        assert RAISE in refused.value.hint
        await api.allow(compatibility.PLACEMENT_RULES.since)
        assert (await api.apply(written)).created


async def test_a_wish_for_which_the_envelope_has_no_room_is_set_aside() -> None:
    keys = {"topologySpreadConstraints": [term(key, maxSkew=1) for key in (ORGANISATION, REGION, HOST)]}
    async with allowing(compatibility.PLACEMENT_RULES.since) as api:
        written = await api.apply(manifest(keys | {"nodeSelector": dict.fromkeys("abcd", "v" * 60)}))
        assert ["ENVELOPE_MAX_BYTES" in warning for warning in written.warnings] == [True] * 3


async def test_a_workload_that_is_changed_as_a_deployment_keeps_its_placement() -> None:
    terms = [{"matchExpressions": [{"key": "a", "operator": "In", "values": ["1"]}]}]
    async with allowing(compatibility.PLACEMENT_RULES.since) as api:
        await api.apply(workload(placement={"apart": [{"by": "Node"}, {"by": "Region", "maxSkew": 1}], "nodeAffinity": terms}))
        before = api.envelope()
        await api.apply({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": 7}}, MERGE)
        assert api.envelope() == replace(before, replicas=7)


async def test_what_has_no_effect_gets_a_warning_although_nothing_is_written() -> None:
    async with allowing(compatibility.PLACEMENT_RULES.since) as api:
        await api.apply(manifest({}))
        assert "topologyKey must be" in (await api.apply(manifest(spread("zone")))).warnings[0]
        inside = manifest({})
        inside["spec"]["template"]["metadata"]["annotations"] = TOGETHER
        assert "belongs in the metadata of the object itself" in (await api.apply(inside)).warnings[0]


@pytest.mark.parametrize("least", [compatibility.EXTENSIBLE_FORMS.since, compatibility.PLACEMENT_RULES.since])
async def test_what_git_describes_is_what_the_cluster_has_granted(least: Release) -> None:
    (obj,) = read(json.dumps(manifest(spread(REGION), notes=TOGETHER)))
    async with allowing(least) as api:
        first, second = [(await api.apply(obj)).object for _ in range(2)]
        assert (first["spec"], first["metadata"]["annotations"]) == (second["spec"], second["metadata"]["annotations"])
