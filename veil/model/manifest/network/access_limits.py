"""Refuses the annotations and classes that may ask for a limit on access to a port, which Veil would not enforce. Pure.

Elsewhere an annotation or a class keeps a site private, or asks for a login. Veil would serve the site to everybody, and no list
of such controllers is ever complete. Only writes are checked: an object that is stored is served as before.
:mod:`veil.model.manifest.network.ingresses` judges the annotations of the controllers that it knows.
"""

import ipaddress
import re
from collections.abc import Iterable, Iterator

from veil.base.types import Obj
from veil.model.manifest.network import ingresses
from veil.model.manifest.network.node_ports import OPENS
from veil.model.manifest.values.located import Path

_TOOLS = (
    # deploying
    *("veil.dev", "helm.sh", "kubectl.kubernetes.io", "app.kubernetes.io", "config.kubernetes.io", "config.k8s.io"),
    *("argoproj.io", "fluxcd.io", "weave.works", "kapp.k14s.io", "werf.io", "skaffold.dev", "tilt.dev", "tanka.dev"),
    *("pulumi.com", "spinnaker.io", "cattle.io", "app.gitlab.com", "app.openshift.io", "app.quarkus.io", "stakater.com"),
    # certificates and names
    *("cert-manager.io", "certmanager.k8s.io", "external-dns.alpha.kubernetes.io", "external-dns.kubernetes.io"),
    # monitoring
    *("prometheus.io", "datadoghq.com", "grafana.com", "newrelic.com", "dynatrace.com", "opentelemetry.io", "gatus.io"),
    # catalogues, start pages and linters
    *("a8r.io", "backstage.io", "gethomepage.dev", "hajimari.io", "opencontainers.org", "artifacthub.io"),
    *("kube-linter.io", "kube-score", "polaris.fairwinds.com", "checkov.io", "kompose.io", "checksum"),
    # reserved for documentation (RFC 2606)
    *("example.com", "example.net", "example.org"),
)
"""No annotation below these prefixes, or their subdomains, decides who gets in."""

_CLOUD = "service.beta.kubernetes.io"
_CLASS = "kubernetes.io/ingress.class"

_HARMLESS = re.compile(
    r"kubernetes\.io/(tls-acme|description|change-cause)"
    r"|service\.kubernetes\.io/topology-(mode|aware-hints)"
    r"|service\.alpha\.kubernetes\.io/tolerate-unready-endpoints"
    r"|cloud\.google\.com/(neg|neg-status)"
    r"|haproxy\.router\.openshift\.io/timeout(-tunnel)?"
    r"|projectcontour\.io/(websocket-routes|response-timeout)"
    r"|(metallb\.universe\.tf|metallb\.io)/(allow-shared-ip|ip-allocated-from-pool)"
    r"|load-balancer\.hetzner\.cloud/(name|location|type|health-check-.*)"
    r"|service\.beta\.kubernetes\.io/(aws|azure|do)-load-?balancer-(name|healthcheck-.*|health-probe-.*|.*idle-timeout.*"
    r"|cross-zone-load-balancing-enabled|connection-draining-.*|nlb-target-type|additional-resource-tags)"
)

_PUBLIC = {
    f"{_CLOUD}/aws-load-balancer-scheme": "internet-facing",
    f"{_CLOUD}/aws-load-balancer-type": "nlb",
    f"{_CLOUD}/aws-load-balancer-internal": "false",
    f"{_CLOUD}/azure-load-balancer-internal": "false",
    f"{_CLOUD}/load-balancer-source-ranges": "0.0.0.0/0",
    "networking.gke.io/load-balancer-type": "external",
    "cloud.google.com/load-balancer-type": "external",
    "appgw.ingress.kubernetes.io/use-private-ip": "false",
    "kubernetes.io/ingress.allow-http": "true",
}
"""With these values, annotations say that everybody gets in."""

_DESCRIBING = {
    *("note", "notes", "comment", "description", "summary", "purpose", "docs", "documentation", "runbook", "url", "link"),
    *("owner", "owners", "team", "squad", "department", "maintainer", "author", "contact", "email", "slack", "channel", "oncall"),
    *("cost", "center", "centre", "billing", "project", "product", "app", "component", "env", "environment", "ticket"),
    *("version", "revision", "release", "commit", "git", "sha", "branch", "repo", "repository", "build", "pipeline", "checksum"),
    *("created", "updated", "deployed", "managed", "reviewed", "last", "by", "at", "on", "call", "date", "timestamp", "id"),
}
"""An annotation of any prefix only describes its object if its name consists of these words."""

_LIMITING = re.compile(r"allow|deny|white-?list|black-?list|source-range|internal|private|auth(?!or\b)|\.(com|io|org)$", re.I)
"""A name without a prefix is its author's own, unless it looks like a limit or like a controller's."""

_PUBLIC_CLASSES = {
    *("veil", "default", "public", "external", "internet", "ingress", "controller", "nginx", "traefik", "haproxy", "contour"),
    *("kong", "istio", "cilium", "apisix", "caddy", "envoy", "ambassador", "gce", "openshift", "azure", "application", "gateway"),
    *("webapprouting", "kubernetes", "com"),
}
"""A class whose name consists of these words is a controller's usual one, which serves everybody."""

_PUBLIC_GATEWAYS = _PUBLIC_CLASSES | {"web", "websecure", "http", "https", "gw", "eg", "edge", "main", "shared", "prod"}

_FOR_SITES = re.compile(r"ingress|haproxy|nginx|traefik|apisix|pomerium|contour|ambassador|ngrok|citrix|gloo")
_LIMITING_A_SITE = re.compile(
    r"allow|deny|white-?list|black-?list|block-?list|source-range|internal|private|auth(?!or\b)|jwt|oidc|policy|policies"
    r"|plugin|middleware|snippet|waf|modsecurity|security-group|inbound-cidrs|rate-limit|limit-(rps|rpm|connections)",
    re.I,
)
_NAMING_LIMITS = re.compile(r"(beta\.)?cloud\.google\.com/backend-config|getambassador\.io/config")
"""These annotations name or hold a controller's configuration, which can ask for a login."""

_PRIVATE = (
    *("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16"),
    *("fc00::/7", "fe80::/10", "::1/128"),
)


def broken(obj: Obj) -> Iterator[tuple[Path, str]]:
    """Yields where an object that its schema allows may ask for a limit on access that Veil would drop."""
    annotations: Obj = obj["metadata"].get("annotations") or {}
    if obj["kind"] == ingresses.KIND:
        way_out = "if everybody may reach the site; otherwise delete the Ingress, or check clients in the program"
        yield from _broken_class(("spec", "ingressClassName"), obj["spec"].get("ingressClassName", ""), way_out)
        yield from _broken_class(("metadata", "annotations", _CLASS), annotations.get(_CLASS, ""), way_out)
        yield from _broken_gateways(obj["spec"].get(ingresses.ROUTE, {}).get("parentRefs", ()))
        names = [name for name in annotations if name != _CLASS and not ingresses.is_of_known_controller(name)]
    elif obj["kind"] == "Service" and obj["spec"].get("type") in OPENS:
        way_out = "if everybody may reach its ports; otherwise use the type ClusterIP"
        names = [*annotations]
    else:
        return
    for name in names:
        if not _is_harmless(name, annotations[name]):
            yield (
                ("metadata", "annotations", name),
                f"may limit who gets in, and Veil does not follow it: remove it {way_out}. "
                "For a note of your own, use a name without a prefix, such as note",
            )


def of_service(obj: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the limits on access that a valid Service may ask for by annotations for its Ingresses, or by a private address."""
    spec = obj.get("spec") or {}
    for name in (obj["metadata"].get("annotations") or {}) if spec.get("type") not in OPENS else ():
        prefix, _, rest = name.partition("/")
        is_of_controller = ingresses.is_of_known_controller(name) or _FOR_SITES.search(prefix)
        if (is_of_controller and _LIMITING_A_SITE.search(rest)) or _NAMING_LIMITS.fullmatch(name):
            yield (
                ("metadata", "annotations", name),
                "may limit who reaches this Service through an Ingress, and Veil does not follow it: remove it if everybody may "
                "reach the site; otherwise check clients in the program",
            )
    if spec.get("type") == "LoadBalancer" and _is_private(address := spec.get("loadBalancerIP", "")):
        yield (
            ("spec", "loadBalancerIP"),
            f"the private address {address} may keep the ports private, and Veil opens them at the home nodes' own addresses: "
            "remove it if everybody who reaches these may reach the ports; otherwise use the type ClusterIP",
        )


def _is_private(text: str) -> bool:
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return False
    return any(address in ipaddress.ip_network(network) for network in _PRIVATE)


def _broken_class(path: Path, name: str, way_out: str) -> Iterator[tuple[Path, str]]:
    if not _words(name) <= _PUBLIC_CLASSES:
        yield path, f"the class {name} may keep the site private, and Veil has no such class: write veil {way_out}"


def _broken_gateways(parents: Iterable[Obj]) -> Iterator[tuple[Path, str]]:
    for index, parent in enumerate(parents):
        unknown = [field for field in ("name", "sectionName") if not _words(parent.get(field, "")) <= _PUBLIC_GATEWAYS]
        for field in unknown + ["namespace"] * bool(_LIMITING.search(parent.get("namespace", ""))):
            yield (
                ("spec", ingresses.ROUTE, "parentRefs", index, field),
                f"{parent[field]} may keep the site private, and Veil has no such Gateway: write veil if everybody may reach the "
                "site; otherwise delete the route, or check clients in the program",
            )


def _is_harmless(name: str, value: str) -> bool:
    prefix, slash, rest = name.partition("/")
    if not slash:
        return not _LIMITING.search(name)
    is_of_tool = any(prefix == tool or prefix.endswith(f".{tool}") for tool in _TOOLS)
    return is_of_tool or bool(_HARMLESS.fullmatch(name)) or _PUBLIC.get(name) == value.lower() or _words(rest) <= _DESCRIBING


def _words(name: str) -> set[str]:
    return {word.lower() for word in re.findall(r"[A-Z]?[a-z0-9]+|[A-Z]+|[^\x00-\x7f]+", name)}
