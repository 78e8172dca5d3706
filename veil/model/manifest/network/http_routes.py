"""An HTTPRoute of the Gateway API is an Ingress that has its spec in ``route``. Home nodes stand in for its Gateway. Pure.

The schema knows the fields that Veil lacks, so that no lenient client gets them dropped: a filter or a header may guard the site.
Every filter is refused here. :mod:`veil.host.services.carrier.haproxy` writes the rules that serve a route.
"""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.manifest import schemas
from veil.model.manifest.network import ingresses
from veil.model.manifest.network.ingresses import ROUTE
from veil.model.manifest.values.located import Path

KIND = "HTTPRoute"
VERSION = "gateway.networking.k8s.io/v1"
CONTROLLER = "veil.dev/home-nodes"

_LACKING = {
    "filters": "Veil changes no request or answer: do that in the program",
    **dict.fromkeys(("headers", "queryParams", "method"), "Veil routes by host and path alone: check it in the program"),
}


def holds(ingress: Obj) -> bool:
    """True if the Ingress is shown as an HTTPRoute."""
    return ROUTE in (ingress.get("spec") or {})


def ours(route: Obj) -> Obj:
    return ingresses.ours({**route, "kind": ingresses.KIND, "spec": {ROUTE: route.get("spec", {})}})


def to_http_route(ingress: Obj) -> Obj:
    """Returns an Ingress as an HTTPRoute.

    Each parent gets the conditions that tools wait for, once this node has tried to serve the route.
    """
    spec = ingress["spec"][ROUTE]
    own_conditions = (ingress.get("status") or {}).get("conditions") or ()
    generation = {"observedGeneration": ingress["metadata"].get("generation", 0)}
    conditions = [
        condition | generation | {"type": kind} for condition in own_conditions for kind in ("Accepted", "ResolvedRefs")
    ]
    parents = [
        {"parentRef": parent, "controllerName": CONTROLLER, "conditions": conditions}
        for parent in spec["parentRefs"]
        if own_conditions
    ]
    return ingresses.to_kubernetes(ingress) | {"apiVersion": VERSION, "kind": KIND, "spec": spec, "status": {"parents": parents}}


def written_at(path: Path) -> Path:
    return ("spec", *path[2:]) if path[:2] == ("spec", ROUTE) else path


def schema() -> schemas.Schema:
    whole = schemas.schema(ingresses.KIND)
    own = {name: {"type": "string", "description": value} for name, value in (("apiVersion", VERSION), ("kind", KIND))}
    own["spec"] = whole["properties"]["spec"]["properties"][ROUTE]
    own["status"] = {"type": "object", "description": "The conditions for each parent, as the node that you ask sees them."}
    return {**whole, "description": "An Ingress, seen through the Gateway API's schema.", "properties": whole["properties"] | own}


def broken(ingress: Obj) -> Iterator[tuple[Path, str]]:
    """Yields what a route that its schema allows asks for, and Veil cannot do."""
    spec = ingress["spec"]
    namespace = ingress["metadata"].get("namespace")
    for name in sorted(spec.keys() & {"rules", "defaultBackend", "tls"}):
        yield ("spec", name), f"cannot stand beside {ROUTE}: an Ingress and an HTTPRoute need different names"
    if "issuer" in spec and any(host.startswith("*") for host in spec[ROUTE].get("hostnames") or ["*"]):
        yield ("spec", ROUTE, "hostnames"), "an issuer certifies only single names: name each host"
    for index, rule in enumerate(spec[ROUTE]["rules"]):
        where: Path = ("spec", ROUTE, "rules", index)
        below = [
            ((*where, name, at), entry) for name in ("matches", "backendRefs") for at, entry in enumerate(rule.get(name, ()))
        ]
        for path, part in ((where, rule), *below):
            yield from (((*path, name), f"is not supported: {why}") for name, why in _LACKING.items() if part.get(name))
            if namespace and part.get("namespace", namespace) != namespace:
                yield (*path, "namespace"), "is not supported: put the route into the namespace of its Service"
        if not _weighted_backends(rule) and not rule.get("filters"):
            yield (*where, "backendRefs"), "needs a Service with a weight above 0"


def remarks(ingress: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the fields of a valid route that have no effect, with the reason."""
    if "issuer" not in ingress["spec"]:
        way_out = f"annotate the route with {ingresses.ISSUERS[0]}, unless an Ingress has a certificate for its hosts"
        yield ("spec", ROUTE, "parentRefs"), f"gives no HTTPS here: {way_out}"
    for index, rule in enumerate(ingress["spec"][ROUTE]["rules"]):
        if rule.get("timeouts"):
            yield ("spec", ROUTE, "rules", index, "timeouts"), "is ignored: an answer may take an hour"


def with_rules(ingress: Obj) -> Obj:
    """Returns a valid Ingress with the rules and the certificate that its route stands for, if it has one.

    Each of its paths has ``backends``, with weights, in place of one ``backend``.
    """
    if not holds(ingress):
        return ingress
    spec = dict(ingress["spec"])
    route = spec.pop(ROUTE)
    backends = dict[tuple[str, bool], list[Obj]]()
    for rule in route["rules"]:
        shares = [
            {"service": {"name": service["name"], "port": {"number": service["port"]}}, "weight": service.get("weight", 1)}
            for service in _weighted_backends(rule)
        ]
        for path in (match.get("path", {}) for match in rule.get("matches") or [{}]):
            backends.setdefault((path.get("value", "/"), path.get("type") == "Exact"), shares)  # the first rule wins
    paths = [
        {"path": path, "pathType": "Exact" if exact else "Prefix", "backends": targets}
        for (path, exact), targets in backends.items()
    ]
    spec["rules"] = [{"host": host, "http": {"paths": paths}} for host in route.get("hostnames") or [""]]
    spec["tls"] = [{"secretName": f"{ingress['metadata']['name']}-tls"}] if "issuer" in spec else []
    return {**ingress, "spec": spec}


def _weighted_backends(rule: Obj) -> list[Obj]:
    return [backend for backend in rule.get("backendRefs", ()) if backend.get("weight", 1)]
