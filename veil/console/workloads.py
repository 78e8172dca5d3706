"""Finds what belongs to a workload, restarts it and undoes its rollout. It asks the API with the visitor's own rights."""

from collections.abc import Awaitable, Callable, Collection, Iterator
from dataclasses import dataclass

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler

from veil.client import requests
from veil.client.answers import error_of
from veil.client.kinds import AUTOSCALERS, CLAIMS, INGRESSES, SERVICES, WORKLOADS, Resource
from veil.client.rollouts import restart_change, revision_kinds, revisions_in, rolled_back
from veil.console.guards import refusal
from veil.console.upstream import FAILURES, Upstream
from veil.errors import Conflict, Forbidden, InvalidInput, NotFound, Unavailable, VeilError
from veil.kube_rules.selectors import dig
from veil.manifest.autoscalers import metrics_of, scales
from veil.manifest.claims import claims_in
from veil.manifest.kubernetes import daemonsets, deployments, statefulsets
from veil.manifest.kubernetes.shared_names import kind_of
from veil.manifest.network.services import listed
from veil.types import Obj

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
        headers, source = {"Content-Type": call.content_type}, self.request.remote or ""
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
                return refusal(503, node.away(error).message)

        return respond

    router.add_get(PATH, handler(_related))
    router.add_get(f"{PATH}/revisions", handler(_history))
    router.add_post(f"{PATH}/restart", handler(_restart))
    router.add_post(f"{PATH}/undo", handler(_undo))


async def _related(asked: _WorkloadRequest) -> Obj:
    """``kinds`` in the query names those that the visitor may list, so that no refusals fill the access log."""
    live, wanted = await asked.live(), asked.request.query.get("kinds", "").split(",")
    services, ingresses, claims, autoscalers = [
        await asked.all_of(kind) if kind.plural in wanted else [] for kind in (SERVICES, INGRESSES, CLAIMS, AUTOSCALERS)
    ]
    names = [one for one in listed([live], services) if one.workloads]
    is_counted = deployments.holds(live) or statefulsets.holds(live)
    return {
        "kind": kind_of(live) if dig(live, ["spec", "template"]) else None,  # only the template tells a single Pod
        "scales": is_counted,
        "rollsOut": is_counted or daemonsets.holds(live),
        "services": [
            {"name": one.name, "ports": [*map(str, one.ports), *(f"{port}/UDP" for port in one.udp_ports)]} for one in names
        ],
        "sites": [site for one in ingresses for site in _sites(one, {name.name for name in names})],
        "claims": claims_in(live, claims),
        "autoscalers": [{**one, "metrics": metrics_of(one["spec"])} for one in autoscalers if scales(one, live)],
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


async def _history(asked: _WorkloadRequest) -> Obj:
    known = await asked.revisions(await asked.live())
    images = {revision: [one["image"] for one in was["spec"]["template"]["containers"]] for revision, was in known.items()}
    return {"items": [{"revision": revision, "images": names} for revision, names in images.items()]}


async def _restart(asked: _WorkloadRequest) -> Obj:
    return await asked.send(requests.patch(WORKLOADS, asked.name, restart_change(), asked.namespace))


async def _undo(asked: _WorkloadRequest) -> Obj:
    try:
        revision = int(asked.request.query.get("to", "0"))
    except ValueError as error:
        raise InvalidInput("to: must be the number of a revision") from error
    known = await asked.revisions(await asked.live())
    return await asked.send(requests.update(WORKLOADS, rolled_back(await asked.live(), known, revision)[1]))
