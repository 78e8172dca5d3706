"""A tenant can anchor any template and seal any spec. The claims and replicas of all others go on."""

from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from tests.unit.node.records.home import Home, a_home, claim, deployment, statefulset
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import KINDS, Body, Envelope, object_id
from veil.secrecy.objects.canonical import Admitted

pytestmark = pytest.mark.looptime

VOLUMES = [7, [7], [{"name": "data", "claim": 7}], [{"claim": {"size": "1Gi"}}], [{"name": "data", "claim": {"size": "much"}}]]


@pytest.fixture
async def home() -> AsyncIterator[Home]:
    async with a_home() as made:
        yield made


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize(
    "change",
    [{"volumes": one} for one in (*VOLUMES, [{"name": "data", "persistentVolumeClaim": {"claimName": []}}])]
    + [{"containers": [{"name": "main", "ports": 7}]}],
)
async def test_a_home_node_passes_over_a_template_that_it_cannot_read(home: Home, change: dict[str, Any]) -> None:
    await home.apply(statefulset("bad"), statefulset("good"))
    live = home.store.get("Workload", "default", "bad")
    home.put("bad", 0, 1)
    row = home.node.projection.object(KINDS["Workload"], object_id("default", "bad"))
    assert row is not None
    body = await home.node.mesh.put(encode(Body(spec={"template": live["spec"]["template"] | change})))
    forged = structs.replace(decode(row.envelope, Envelope), body=body, template=b"")
    await home.node.chain.apply_object(row.kind, row.object_id, row.generation, encode(forged))
    assert await home.start("good") is not None
    await home.delete(KIND, "data-good-0")
    await home.sync()


async def test_a_home_node_passes_over_a_claim_without_a_size(home: Home) -> None:
    await home.apply(statefulset("bad"), claim("files"), deployment("good", "files"))
    live = home.store.get(KIND, "default", "data-bad-0")
    wanted = Admitted.of(live)
    await home.node.writer.apply(Admitted(replace(wanted.parts, template={"resources": 7}), wanted.spec), live)
    assert await home.start("good") is not None


@pytest.mark.parametrize("volumes", VOLUMES)
async def test_a_node_that_was_given_such_a_template_still_knows_what_to_run(home: Home, volumes: Any) -> None:
    await home.apply(statefulset("bad"))
    template = encode(Body(spec={"template": {"containers": [], "volumes": volumes}}))
    assert home.desired(replace(home.binding("bad"), template=template), 1).workload == "bad"
