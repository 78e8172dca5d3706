"""Works out which web sites this machine serves, from the Ingresses of the namespaces whose outside clients it accepts. Pure.

A host name belongs to one namespace: to the one that has it already, else to the one whose Ingress is older. Other namespaces'
Ingresses get the problem HostTaken.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec import structs

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.web_sites.node.certified import end_of, names_in, pem_of
from veil.host.services.state import Certificate, Site, SiteRoute
from veil.model.manifest.network import http_routes
from veil.model.manifest.network.ingresses import broken, hosts
from veil.model.manifest.schemas import schema
from veil.model.manifest.validation.schema_errors import conforms

Find = Callable[[str, str, str], Obj | None]
"""An object by its kind, namespace and name."""

Key = tuple[str, str]
"""An Ingress, by namespace and name."""

ACCOUNT = "acme-account"
THUMBPRINT = "thumbprint"
"""The name of the Secret with a namespace's ACME account, and the key of the account's thumbprint in it.

Issuers ask for the thumbprint, and get it in the clear, as base64.
"""


class Problem(NamedTuple):
    """Says why an Ingress does not do all that it says."""

    reason: str
    message: str


MALFORMED = Problem("Malformed", "this version of Veil cannot read it")


class SitePlan(NamedTuple):
    """Holds the sites and certificates to serve, and the ``problems`` by Ingress."""

    sites: tuple[Site, ...]
    certificates: tuple[Certificate, ...]
    problems: Mapping[Key, Sequence[Problem]]


def plan_sites(
    ingresses: Iterable[Obj],
    find: Find,
    *,
    held: Mapping[str, str],
    thumbprints: Mapping[str, str],
    own: Callable[[], str],
    now_s: float,
) -> SitePlan:
    """Returns what to serve for ``ingresses``.

    ``held`` has the namespace of each host that is served now, and ``thumbprints`` the thumbprint of each namespace's ACME
    account. ``own`` returns the node's own certificate, or raises InvalidInput.
    """
    listed = sorted(ingresses, key=lambda ingress: (str(ingress["metadata"].get("creationTimestamp", "")), *key_of(ingress)))
    ordered = [http_routes.with_rules(ingress) for ingress in listed if is_sound(ingress)]
    holders = _holders(ordered, held)
    problems: dict[Key, list[Problem]] = {key_of(ingress): [MALFORMED] for ingress in listed} | {
        key_of(ingress): [] for ingress in ordered
    }
    routes: dict[str, dict[tuple[str, bool], list[SiteRoute]]] = {}
    certified: dict[str, dict[str, None]] = {}
    redirected = set[str]()
    proven = set[str]()
    for ingress in ordered:
        (namespace, _) = key_of(ingress)
        spec = ingress["spec"]
        own_problems = problems[key_of(ingress)]
        taken = [host for host in claimed_hosts(spec) if holders[host] != namespace]
        own_problems += [Problem("HostTaken", f"namespace {holders[host]} has {host or 'all other hosts'}") for host in taken]
        for host in claimed_hosts(spec):
            if host in taken:
                continue
            own_problems += _add_routes(routes.setdefault(host, {}), _routes_of(spec, host, namespace, find), host)
        for entry in spec.get("tls") or ():
            named = [host for host in entry.get("hosts") or hosts(spec) if host not in taken]
            proven |= {*named} if "issuer" in spec else set()
            try:
                pem = _certificate(entry["secretName"], namespace, find, spec) if "secretName" in entry else own()
                _check_names(pem, named)
            except InvalidInput as error:
                own_problems.append(Problem("CertificateMissing", error.message))
                continue
            if ended := end_of(pem, now_s):
                own_problems.append(Problem("CertificateExpired", f"the certificate for {', '.join(named)} expired on {ended}"))
            certified.setdefault(pem, {}).update(dict.fromkeys(named))
            redirected |= {host for host in claimed_hosts(spec) if spec.get("redirect", True) and _covers(named, host)}
    sites = [
        Site(
            host=host,
            namespace=holders[host],
            ways=tuple(route for shares in by_path.values() for route in shares),
            redirect=host in redirected,
            thumbprint=thumbprints.get(holders[host], "") if host in proven else "",
        )
        for host, by_path in routes.items()
    ]
    certificates = [Certificate(tuple(named), pem) for pem, named in certified.items() if named]
    return SitePlan(tuple(sites), tuple(certificates), problems)


def key_of(ingress: Obj) -> Key:
    return str(ingress["metadata"]["namespace"]), str(ingress["metadata"]["name"])


def claimed_hosts(spec: Obj) -> list[str]:
    """Returns the hosts that an Ingress wants for its namespace, those of its certificates too.

    The empty name stands for all hosts that no other Ingress has.
    """
    named = [str(rule.get("host", "")) for rule in spec.get("rules") or ()] or [""]
    certified = [host for entry in spec.get("tls") or () for host in entry.get("hosts") or ()]
    return list(dict.fromkeys([*named, *certified]))


def is_sound(ingress: Obj) -> bool:
    """True if the Ingress is valid. The namespace's writers can use other programs than Veil, and haproxy reads its content."""
    if not conforms(ingress["spec"], schema("Ingress")["properties"]["spec"]) or any(broken(ingress)):
        return False
    return not http_routes.holds(ingress) or not any(http_routes.broken(ingress))


def _holders(ordered: Sequence[Obj], held: Mapping[str, str]) -> dict[str, str]:
    claimed = [(host, key_of(ingress)[0]) for ingress in ordered for host in claimed_hosts(ingress["spec"])]
    holders = {host: namespace for host, namespace in claimed if held.get(host) == namespace}
    for host, namespace in claimed:
        holders.setdefault(host, namespace)
    return holders


def _routes_of(spec: Obj, host: str, namespace: str, find: Find) -> Iterator[list[SiteRoute]]:
    """Yields the routes that share each path of one host. What no path is for goes to the default backend."""
    rules = [rule for rule in spec.get("rules") or () if rule.get("host", "") == host]
    paths = [path for rule in rules for path in (rule.get("http") or {}).get("paths") or ()]
    is_whole = any(path.get("path", "/") == "/" and path.get("pathType") != "Exact" for path in paths)
    if "defaultBackend" in spec and not is_whole and (rules or not spec.get("rules")):
        paths.append({"backend": spec["defaultBackend"]})
    for path in paths:
        backends = path.get("backends") or [path["backend"]]
        yield [
            SiteRoute(
                path.get("path", "/"),
                path.get("pathType") == "Exact",
                f"{namespace}/{backend['service']['name']}",
                _backend_port(backend["service"], namespace, find),
                weight=int(backend["weight"]) if len(backends) > 1 else 1,
                by_suffix="backends" in path and host[:1] in ("", "*"),
            )
            for backend in backends
        ]


def _add_routes(routes: dict[tuple[str, bool], list[SiteRoute]], wanted: Iterable[list[SiteRoute]], host: str) -> list[Problem]:
    """Adds the paths that are free to ``routes``, and returns the problems."""
    problems = []
    for shares in wanted:
        first = shares[0]
        served = routes.setdefault((first.path, first.exact), shares)
        if [structs.replace(route, by_suffix=first.by_suffix) for route in served] != shares:
            problems.append(Problem("PathTaken", f"another Ingress has {host}{first.path}"))
            continue
        if first.by_suffix:  # an Ingress that says the same does not narrow the route
            routes[first.path, first.exact] = shares
        missing = [route.service.partition("/")[2] for route in shares if not route.port]
        problems += [Problem("BackendMissing", f"{name} does not exist, or has no such port") for name in missing]
    return problems


def _backend_port(service: Obj, namespace: str, find: Find) -> int:
    try:
        return _port(service["port"], find("Service", namespace, service["name"]), find("Workload", namespace, service["name"]))
    except AttributeError, KeyError, TypeError, ValueError:
        return 0  # nobody checked what it leads to


def _port(wanted: Obj, service: Obj | None, workload: Obj | None) -> int:
    """Returns the port's number, or 0 if there is none. A workload without a Service is reached at its containers' ports."""
    spec = (service or {}).get("spec") or {}
    ports = {int(port["port"]): port.get("name") for port in spec.get("ports") or ()}
    if service is None:
        template = ((workload or {}).get("spec") or {}).get("template") or {}
        listed = [port for container in template.get("containers") or () for port in container.get("ports") or ()]
        ports = {int(port["containerPort"]): port.get("name") for port in listed}
    is_open = (service is None and workload is not None and not ports) or spec.get("clusterIP") == "None"
    if "number" in wanted:
        return int(wanted["number"]) if wanted["number"] in ports or is_open else 0
    return next((port for port, name in ports.items() if name == wanted["name"]), 0)


def _certificate(name: str, namespace: str, find: Find, spec: Obj) -> str:
    """Returns the certificate and key in the Secret ``name``. Raises InvalidInput."""
    if (secret := find("Secret", namespace, name)) is None:
        raise InvalidInput(
            f"the certificate has been requested (Secret {name})" if "issuer" in spec else f"there is no Secret {name}"
        )
    try:
        return pem_of(secret)
    except InvalidInput as error:
        raise InvalidInput(f"Secret {name}: {error.message}") from error


def _check_names(pem: str, hosts: Iterable[str]) -> None:
    """Raises InvalidInput where a browser would say that the site is another one. Certificates without names are left to it."""
    certified = names_in(pem)
    if certified and (others := [host for host in hosts if not _covers(certified, host)]):
        raise InvalidInput(f"the certificate is for {', '.join(sorted(certified))}, not for {', '.join(others)}")


def _covers(certified: Iterable[str], host: str) -> bool:
    """True if a certificate for these names is valid for ``host``."""
    return bool({host, f"*.{host.partition('.')[2]}"} & {*certified})
