"""Finds what belongs to a workload, restarts it and undoes its rollout. It asks the API with the visitor's own rights."""

from collections.abc import Awaitable, Callable, Collection, Iterator
from dataclasses import dataclass

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler

from veil.api.console.guards import refusal
from veil.api.console.upstream import FAILURES, Upstream
from veil.base.types import Obj
from veil.client import requests
from veil.client.answers import error_of
from veil.client.kinds import AUTOSCALERS, CLAIMS, INGRESSES, SERVICES, WORKLOADS, Resource
from veil.client.rollouts import restart_change, revision_kinds, revisions_in, rolled_back
from veil.errors import Conflict, Forbidden, InvalidInput, NotFound, Unavailable, VeilError
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.autoscalers import metrics_of, scales
from veil.model.manifest.claims import claims_in
from veil.model.manifest.kubernetes import daemonsets, deployments, statefulsets
from veil.model.manifest.kubernetes.shared_names import kind_of
from veil.model.manifest.network.services import listed

PATH = "/workload/{namespace}/{name}"

_CODES = {Forbidden: 403, NotFound: 404, Conflict: 409, Unavailable: 503, VeilError: 400}


@dataclass(frozen=True, slots=True)
class _WorkloadRequest:
    """Asks the node about the workload that a page names. Each method raises what the API answers, and FAILURES."""

    request: web.Request
    node: Upstream
    namespace: str
    name: str

    async def send(self, call: requests.Call) -> Obj:
        headers = {"Content-Type": call.content_type}
        source = self.request.remote or ""
        async with self.node.ask(call.method, call.target, source=source, headers=headers, body=call.body) as answer:
            content = await answer.read()
        if answer.status >= 400:
            raise error_of(answer.status, content)
        return dict(msgspec.json.decode(content))

    async def live(self) -> Obj:
        return await self.send(requests.get(WORKLOADS, self.name, self.namespace))

    async def all_of(self, kind: Resource) -> list[Obj]:
        return list((await self.send(requests.listing(kind, self.namespace)))["items"])

    async def revisions(self, live: Obj) -> dict[int, Obj]:
        return revisions_in(live, {kind: await self.all_of(kind) for kind in revision_kinds(live)})


def add_to(router: web.UrlDispatcher, node_of: Callable[[web.Request], Upstream]) -> None:
    def handler(work: Callable[[_WorkloadRequest], Awaitable[Obj]]) -> Handler:
        async def respond(request: web.Request) -> web.Response:
            node = node_of(request)
            try:
                return web.json_response(await work(_WorkloadRequest(request, node, **request.match_info)))
            except VeilError as error:
                code = next(code for kind, code in _CODES.items() if isinstance(error, kind))
                return refusal(code, f"{error.message} ({error.hint})" if error.hint else error.message)
            except FAILURES as error:
                return refusal(503, node.unreachable_error(error).message)

        return respond

    router.add_get(PATH, handler(_related))
    router.add_get(f"{PATH}/revisions", handler(_history))
    router.add_post(f"{PATH}/restart", handler(_restart))
    router.add_post(f"{PATH}/undo", handler(_undo))


async def _related(workload: _WorkloadRequest) -> Obj:
    """Returns the workload's kind, Services, web sites, claims and autoscalers.

    ``kinds`` in the query names the kinds that the visitor may list, so that no refusals fill the access log.
    """
    live = await workload.live()
    listable = workload.request.query.get("kinds", "").split(",")
    services, ingresses, claims, autoscalers = [
        await workload.all_of(kind) if kind.plural in listable else [] for kind in (SERVICES, INGRESSES, CLAIMS, AUTOSCALERS)
    ]
    own_services = [service for service in listed([live], services) if service.workloads]
    has_replica_count = deployments.holds(live) or statefulsets.holds(live)
    return {
        "kind": kind_of(live) if dig(live, ["spec", "template"]) else None,  # only the template tells a single Pod
        "scales": has_replica_count,
        "rollsOut": has_replica_count or daemonsets.holds(live),
        "services": [
            {"name": service.name, "ports": [*map(str, service.ports), *(f"{port}/UDP" for port in service.udp_ports)]}
            for service in own_services
        ],
        "sites": [site for ingress in ingresses for site in _sites(ingress, {service.name for service in own_services})],
        "claims": claims_in(live, claims),
        "autoscalers": [
            {**autoscaler, "metrics": metrics_of(autoscaler["spec"])} for autoscaler in autoscalers if scales(autoscaler, live)
        ],
    }


def _sites(ingress: Obj, services: Collection[str]) -> Iterator[Obj]:
    """Yields each host and path of ``ingress`` that leads to one of ``services``."""
    spec = ingress.get("spec") or {}
    routes = [
        (rule.get("host", "*") + path.get("path", "/"), path["backend"])
        for rule in spec.get("rules") or ()
        for path in dig(rule, ["http", "paths"]) or ()
    ]
    for address, backend in (*routes, ("all other addresses", spec.get("defaultBackend"))):
        if dig(backend, ["service", "name"]) in services:
            yield {"address": address, "status": ingress.get("status")}


async def _history(workload: _WorkloadRequest) -> Obj:
    revisions = await workload.revisions(await workload.live())
    images = {
        revision: [container["image"] for container in past_workload["spec"]["template"]["containers"]]
        for revision, past_workload in revisions.items()
    }
    return {"items": [{"revision": revision, "images": names} for revision, names in images.items()]}


async def _restart(workload: _WorkloadRequest) -> Obj:
    return await workload.send(requests.patch(WORKLOADS, workload.name, restart_change(), workload.namespace))


async def _undo(workload: _WorkloadRequest) -> Obj:
    try:
        revision = int(workload.request.query.get("to", "0"))
    except ValueError as error:
        raise InvalidInput("to: must be the number of a revision") from error
    revisions = await workload.revisions(await workload.live())
    return await workload.send(requests.update(WORKLOADS, rolled_back(await workload.live(), revisions, revision)[1]))
