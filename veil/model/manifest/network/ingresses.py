"""Translates Ingresses as Kubernetes writes them, and says which annotations of Ingress controllers Veil honours. Pure.

Annotations set what the kind has no fields for. Two of these settings are fields in our form. Some only lift a controller's own
limits, which Veil does not have. All others change who gets in, or where requests go. Ignoring one could expose the site, so they
are errors. :mod:`veil.model.manifest.network.access_limits` judges classes, and the annotations of all other controllers.
"""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.values.located import Path

KIND = "Ingress"
NETWORKING_VERSION = "networking.k8s.io/v1"

ROUTE = "route"
"""An HTTPRoute has this field in place of the rules (:mod:`veil.model.manifest.network.http_routes`)."""

ISSUERS = ("cert-manager.io/cluster-issuer", "cert-manager.io/issuer")
ASKED = "kubernetes.io/tls-acme"
"""Set to true, this annotation asks for a certificate of whichever issuer there is."""

_REDIRECT = "ssl-redirect"
_LIFTED = {
    *("proxy-body-size", "proxy-buffering", "proxy-buffer-size", "proxy-buffers-number", "proxy-request-buffering"),
    *("proxy-connect-timeout", "proxy-read-timeout", "proxy-send-timeout", "proxy-http-version", "client-max-body-size"),
    *("websocket-services", "use-forwarded-headers", "force-ssl-redirect", _REDIRECT),
}
_USUAL = {"backend-protocol": "HTTP", "app-root": "/"}
"""With these values, annotations ask for what Veil does anyway."""

_CONTROLLERS = (
    *("ingress.kubernetes.io", "nginx.ingress.kubernetes.io", "haproxy-ingress.github.io", "haproxy.org", "nginx.org"),
    *("traefik.ingress.kubernetes.io", "alb.ingress.kubernetes.io", "konghq.com"),
)


def ours(obj: Obj) -> Obj:
    """Returns an Ingress in our form, without its status, which the node sets."""
    spec = obj.get("spec")
    metadata = obj.get("metadata")
    annotations = metadata.get("annotations") if isinstance(metadata, dict) else None
    rest = {name: value for name, value in obj.items() if name != "status"}
    if isinstance(spec, dict) and isinstance(annotations, dict):
        rest["spec"] = {**_fields_from_annotations(annotations), **spec}
    return {**rest, "apiVersion": API_VERSION}


def to_kubernetes(obj: Obj) -> Obj:
    """Returns an Ingress in Kubernetes' form. Annotations stay on one node, so other nodes make their own from the fields."""
    spec = obj.get("spec") or {}
    annotations = obj["metadata"].get("annotations") or {}
    own_fields = {name: spec[name] for name in ("issuer", "redirect") if spec.get(name, True) is not True}
    if _fields_from_annotations(annotations) != own_fields:
        annotations = {name: value for name, value in annotations.items() if not _fields_from_annotations({name: value})}
        annotations |= {ISSUERS[0]: own_fields["issuer"]} if "issuer" in own_fields else {}
        annotations |= {f"nginx.ingress.kubernetes.io/{_REDIRECT}": "false"} if "redirect" in own_fields else {}
    metadata = {name: value for name, value in obj["metadata"].items() if name != "annotations"}
    return {
        **obj,
        "apiVersion": NETWORKING_VERSION,
        "metadata": metadata | ({"annotations": annotations} if annotations else {}),
        "spec": {name: value for name, value in spec.items() if name not in ("issuer", "redirect")},
        "status": obj.get("status") or {"loadBalancer": {}},
    }


def _fields_from_annotations(annotations: Obj) -> Obj:
    """Returns the fields of ours that annotations stand for, where they differ from the default."""
    issuer = next((annotations[name] for name in ISSUERS if annotations.get(name)), "")
    issuer = issuer or ("acme" if annotations.get(ASKED) == "true" else "")
    is_redirect_off = any(_split(name)[1] == _REDIRECT and value == "false" for name, value in annotations.items())
    return ({"issuer": issuer} if issuer else {}) | ({"redirect": False} if is_redirect_off else {})


def broken(obj: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the rules that an Ingress breaks and that its schema cannot express."""
    spec = obj["spec"]
    for name, value in (obj["metadata"].get("annotations") or {}).items():
        setting = _split(name)[1]
        if is_of_known_controller(name) and setting not in _LIFTED and _USUAL.get(setting) != value:
            yield ("metadata", "annotations", name), "is not supported: remove it, and check that the site works without it"
    if "defaultBackend" not in spec and ROUTE not in spec and not spec.get("rules"):
        yield ("spec",), "has no backend: name rules, or a defaultBackend"
    for path, backend in _backends(spec):
        if len(backend["service"]["port"]) != 1:
            yield (*path, "service", "port"), "needs exactly one of number, name"
    for index, rule in enumerate(spec.get("rules") or ()):
        if "http" not in rule and "defaultBackend" not in spec:
            yield ("spec", "rules", index), "has no backend: name its paths (http.paths), or a defaultBackend"
    for index, entry in enumerate(spec.get("tls") or ()):
        if not entry.get("hosts") and not hosts(spec):
            yield ("spec", "tls", index, "hosts"), "must name hosts where no rule does"
        if "issuer" in spec and "secretName" not in entry:
            yield ("spec", "tls", index, "secretName"), "is needed for the certificate that the issuer gives"
        if "issuer" in spec and any(host.startswith("*") for host in entry.get("hosts") or hosts(spec)):
            yield (
                ("spec", "tls", index),
                "an issuer certifies only single names: get the certificate for *.… elsewhere, or name each host",
            )


def remarks(obj: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the fields of a valid Ingress that differ from what its annotations ask for."""
    for name, value in _fields_from_annotations(obj["metadata"].get("annotations") or {}).items():
        if obj["spec"].get(name) != value:
            yield (
                ("spec", name),
                "differs from an annotation, which has no effect: write the same in both, or remove that",
            )


def is_of_known_controller(annotation: str) -> bool:
    """True if :func:`broken` judges the annotation."""
    return _split(annotation)[0] in _CONTROLLERS


def hosts(spec: Obj) -> list[str]:
    """Returns the hosts that the rules name, each once."""
    return list(dict.fromkeys(rule["host"] for rule in spec.get("rules") or () if rule.get("host")))


def _backends(spec: Obj) -> Iterator[tuple[Path, Obj]]:
    if "defaultBackend" in spec:
        yield ("spec", "defaultBackend"), spec["defaultBackend"]
    for index, rule in enumerate(spec.get("rules") or ()):
        for number, path in enumerate((rule.get("http") or {}).get("paths") or ()):
            yield ("spec", "rules", index, "http", "paths", number, "backend"), path["backend"]


def _split(annotation: str) -> tuple[str, str]:
    """Returns the controller that an annotation is for, and the rest of its name."""
    controller, _, setting = annotation.partition("/")
    return controller, setting
