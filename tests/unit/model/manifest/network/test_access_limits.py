"""What may limit access to an open port is refused, and what tools write there is accepted."""

import pytest

from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.features.web_sites.node.planning import plan_sites
from veil.model.manifest.validation.validate import validate_object

BACKEND = {"service": {"name": "web", "port": {"number": 80}}}


def ingress(annotations: Obj, **spec: str) -> Obj:
    metadata = {"name": "web", "namespace": "shop", "annotations": annotations}
    spec_of = {"defaultBackend": BACKEND, **spec}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec_of}


def service(annotations: Obj, kind: str = "LoadBalancer") -> Obj:
    spec = {"type": kind, "ports": [{"port": 80}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "annotations": annotations}, "spec": spec}


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("haproxy.router.openshift.io/ip_whitelist", "192.0.2.0/24"),
        ("k8s.apisix.apache.org/allowlist-source-range", "192.0.2.0/24"),
        ("ingress.pomerium.io/allowed_domains", "example.org"),
        ("nginx.com/jwt-key", "key"),
        ("appgw.ingress.kubernetes.io/use-private-ip", "true"),
        ("kubernetes.io/ingress.allow-http", "false"),
        ("networking.gke.io/load-balancer-type", "Internal"),
        ("service.beta.kubernetes.io/aws-load-balancer-scheme", "internal"),
        ("service.beta.kubernetes.io/azure-load-balancer-internal", "true"),
        ("service.beta.kubernetes.io/load-balancer-source-ranges", "192.0.2.0/24"),
        ("metallb.universe.tf/address-pool", "office"),
        ("projectcontour.io/tls-minimum-protocol-version", "1.3"),
        ("never.heard.of/thing", "x"),
        ("nothelm.sh/hook", "x"),
        ("plugins.konghq.com", "login"),
        ("whitelist-source-range", "192.0.2.0/24"),
    ],
)
def test_an_annotation_that_may_limit_access_is_refused_where_a_port_opens(name: str, value: str) -> None:
    for obj in (ingress({name: value}), service({name: value}), service({name: value}, "NodePort")):
        with pytest.raises(ManifestInvalid, match=f"{name}.*may limit who gets in.*remove it if everybody"):
            validate_object(obj)
    validate_object(service({name: value}, "ClusterIP"))


@pytest.mark.parametrize(
    "name",
    [
        *("meta.helm.sh/release-name", "helm.sh/resource-policy", "kubectl.kubernetes.io/last-applied-configuration"),
        *("argocd.argoproj.io/sync-wave", "kustomize.toolkit.fluxcd.io/prune", "acme.cert-manager.io/http01-edit-in-place"),
        *("external-dns.alpha.kubernetes.io/hostname", "prometheus.io/scrape", "kubernetes.io/change-cause", "checksum/config"),
        *("gethomepage.dev/enabled", "veil.dev/annotations-from-git", "acme.com/costCenter", "acme.com/git-commit", "author"),
        "service.beta.kubernetes.io/azure-load-balancer-health-probe-request-path",
    ],
)
def test_what_tools_and_people_note_is_accepted(name: str) -> None:
    validate_object(ingress({name: "x"}))
    validate_object(service({name: "x"}))


def test_an_annotation_that_asks_for_a_public_port_is_accepted() -> None:
    validate_object(service({"service.beta.kubernetes.io/aws-load-balancer-scheme": "internet-facing"}))


@pytest.mark.parametrize("name", ["internal", "tailscale", "nginx-internal", "gce-internal", "pomerium", "alb", "office"])
def test_a_class_that_may_be_private_is_refused(name: str) -> None:
    for obj in (ingress({}, ingressClassName=name), ingress({"kubernetes.io/ingress.class": name})):
        with pytest.raises(ManifestInvalid, match=f"the class {name} may keep the site private.*write veil"):
            validate_object(obj)


@pytest.mark.parametrize("name", ["veil", "nginx", "traefik", "nginx-external", "public", ""])
def test_a_usual_class_is_accepted(name: str) -> None:
    validate_object(ingress({"kubernetes.io/ingress.class": name}, ingressClassName=name))


def test_a_stored_ingress_is_served_as_before() -> None:
    stored = ingress({"nginx.com/jwt-key": "key"}, ingressClassName="internal")
    assert plan_sites([stored], lambda *_: None, held={}, thumbprints={}, own=str, now_s=0).sites
