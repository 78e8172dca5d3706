"""HTTPRoutes match hosts and split requests as the Gateway API says, from the manifest through a real haproxy."""

import json
import os
import shutil
from collections import Counter
from collections.abc import AsyncIterator
from typing import Any

import aiohttp
import pytest
from aiohttp import web
from msgspec import structs

from tests.doubles.ports import free_port
from tests.integration.services.site_machine import Machine
from veil.base.types import Obj
from veil.features.web_sites.node.planning import plan_sites
from veil.host.services.carrier.sites import PROGRAM
from veil.model.manifest.validation.validate import read

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(os.geteuid() != 0, reason="haproxy's worker gives up root's rights"),
    pytest.mark.skipif(shutil.which(PROGRAM, path="/usr/sbin:/usr/bin") is None, reason="apt-get install haproxy"),
]

WEB, CANARY, NO_ROUTE, MISSING = 200, 202, 404, 503
"""The status of an answer tells where the request went."""


@pytest.fixture(autouse=True)
async def canary(machine: Machine) -> AsyncIterator[None]:
    async def answer(_: web.BaseRequest) -> web.Response:
        return web.Response(status=CANARY)

    runner, port = web.ServerRunner(web.Server(answer)), free_port()
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    (first,) = machine.state.services
    second = structs.replace(first, name="canary", workloads=(structs.replace(first.workloads[0], targets=(port,)),))
    machine.state = structs.replace(machine.state, services=(first, second))
    yield
    await runner.cleanup()


def route(host: str, path: str, namespace: str = "shop", **weights: int) -> Obj:
    backends = [{"name": name, "port": 80, "weight": weight} for name, weight in weights.items()]
    spec: Obj = {"parentRefs": [{"name": "veil"}], "rules": [{"matches": [{"path": {"value": path}}], "backendRefs": backends}]}
    spec |= {"hostnames": [host]} if host else {}
    return {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": {"namespace": namespace}, "spec": spec}


def ingress(host: str, path: str) -> Obj:
    paths = [{"path": path, "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}]
    spec = {"rules": [{"host": host, "http": {"paths": paths}}]}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"namespace": "shop"}, "spec": spec}


async def serve(machine: Machine, *manifests: Obj) -> None:
    def find(kind: str, _: str, name: str) -> Any:
        return {"spec": {"ports": [{"port": 80}]}} if kind == "Service" and name != "missing" else None

    objects = []
    for number, manifest in enumerate(manifests):
        manifest["metadata"]["name"] = f"site-{number}"
        objects += read(json.dumps(manifest))
    status = await machine.serve(*plan_sites(objects, find, held={}, thumbprints={}, own=str, now_s=0).sites)
    assert not status.reason, status.message


async def statuses(machine: Machine, addresses: list[str]) -> list[int]:
    answers = []
    async with aiohttp.ClientSession() as client:
        for address in addresses:
            host, _, path = address.partition("/")
            async with client.get(f"http://127.0.0.1:{machine.http}/{path}", headers={"Host": host}) as answer:
                await answer.read()
                answers.append(answer.status)
    return answers


async def test_the_most_specific_host_with_a_matching_path_gets_a_request(machine: Machine) -> None:
    await serve(
        machine,
        route("", "/any", canary=1),
        route("*.shop.test", "/wide", web=1),
        route("*.shop.test", "/api/longer", web=1),
        route("*.eu.shop.test", "/api", canary=1),
        route("www.eu.shop.test", "/own", web=1),
        route("theirs.shop.test", "/own", "other", missing=1),
        ingress("*.shop.test", "/ingress"),
    )
    wanted = {
        "a.shop.test/wide": WEB,
        "a.b.c.shop.test/wide/1": WEB,
        "shop.test/wide": NO_ROUTE,
        "a.workshop.test/wide": NO_ROUTE,
        "a.b.eu.shop.test/api/longer": CANARY,
        "a.b.eu.shop.test/wide": WEB,
        "www.eu.shop.test/own": WEB,
        "www.eu.shop.test/api/longer": CANARY,
        "www.eu.shop.test/wide": WEB,
        "www.eu.shop.test/any": CANARY,
        "www.eu.shop.test/none": NO_ROUTE,
        "elsewhere.test/any": CANARY,
        "theirs.shop.test/own": MISSING,
        "theirs.shop.test/wide": NO_ROUTE,
        "theirs.shop.test/any": NO_ROUTE,
        "a.shop.test/ingress": WEB,
        "a.b.shop.test/ingress": NO_ROUTE,
        "www.eu.shop.test/ingress": NO_ROUTE,
    }
    assert dict(zip(wanted, await statuses(machine, list(wanted)), strict=True)) == wanted


async def test_services_share_requests_by_weight(machine: Machine) -> None:
    await serve(machine, route("shop.test", "/", web=7, canary=2, missing=1, unused=0))
    counts = Counter(await statuses(machine, ["shop.test/"] * 600))
    assert dict(counts) == pytest.approx({WEB: 420, CANARY: 120, MISSING: 60}, abs=70)  # six standard deviations
