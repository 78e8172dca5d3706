"""Ingresses as people write them for Kubernetes."""

import pytest

from veil.base.types import Obj
from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes.forms import form_of
from veil.model.manifest.network.ingresses import NETWORKING_VERSION
from veil.model.manifest.validation.validate import default, read
from veil.secrecy.objects.canonical import Admitted

WRITTEN = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  annotations:
    cert-manager.io/cluster-issuer: letsencrypt
    nginx.ingress.kubernetes.io/ssl-redirect: "false"
    nginx.ingress.kubernetes.io/proxy-body-size: 64m
    example.org/note: ours
spec:
  ingressClassName: nginx
  tls:
    - hosts: [shop.example.org]
      secretName: shop-tls
  rules:
    - host: shop.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
          - {path: /api/, pathType: ImplementationSpecific, backend: {service: {name: api, port: {name: http}}}}
"""


def test_it_is_read_sealed_and_shown_as_it_was_written() -> None:
    (ingress,) = read(WRITTEN)
    assert (ingress["apiVersion"], ingress["spec"]["issuer"], ingress["spec"]["redirect"]) == (
        "veil.dev/v1alpha1",
        "letsencrypt",
        False,
    )
    parts = Admitted.of(ingress).parts
    assert (parts.body, parts.template) == (None, default(ingress)["spec"])
    assert default(_shown_and_read({**ingress, "spec": Admitted.of(ingress).spec})) == default(ingress)


def test_another_node_shows_what_the_annotations_stand_for() -> None:
    """It has only what is sealed."""
    (ingress,) = read(WRITTEN)
    other = {**ingress, "metadata": {"name": "shop"}}
    read_again = _shown_and_read(other)
    assert read_again["spec"] == ingress["spec"]
    assert "cert-manager.io/cluster-issuer" in read_again["metadata"]["annotations"]
    plain: Obj = {**other, "spec": {**ingress["spec"], "redirect": True}}
    del plain["spec"]["issuer"]
    assert "issuer" not in _shown_and_read({**plain, "metadata": ingress["metadata"]})["spec"], "taken away by our own form"


def _shown_and_read(obj: Obj) -> Obj:
    form = form_of(NETWORKING_VERSION, "Ingress")
    assert form is not None
    return form.read(form.show(obj))


@pytest.mark.parametrize(
    ("before", "after", "message"),
    [
        ("proxy-body-size: 64m", "rewrite-target: /$2", r"rewrite-target.*is not supported"),
        ("proxy-body-size: 64m", "whitelist-source-range: 10.0.0.0/8", r"whitelist-source-range.*is not supported"),
        ("proxy-body-size: 64m", "backend-protocol: HTTPS", r"backend-protocol.*is not supported"),
        ("path: /api/,", "path: '/api(/|$)(.*)',", r"cannot be a regular expression"),
        ("{number: 80}", "{number: 80, name: http}", r"port: needs exactly one of number, name"),
        ("{number: 80}", "80", r"port: must be"),
        ("host: shop.example.org", "host: https://shop.example.org", r"must be a name such as shop\.example\.org"),
        ("[shop.example.org]", '["*.example.org"]', r"tls\[0\]: an issuer certifies only single names"),
    ],
)
def test_what_would_make_another_site_is_refused(before: str, after: str, message: str) -> None:
    with pytest.raises(ManifestInvalid, match=message):
        read(WRITTEN.replace(before, after, 1))


def test_it_has_to_lead_somewhere() -> None:
    head = WRITTEN.partition("spec:")[0]
    with pytest.raises(ManifestInvalid, match="has no backend"):
        read(f"{head}spec: {{ingressClassName: nginx}}")
    with pytest.raises(ManifestInvalid, match=r"rules\[0\]: has no backend"):
        read(f"{head}spec: {{rules: [{{host: a.example}}]}}")
    read(f"{head}spec: {{defaultBackend: {{service: {{name: web, port: {{number: 80}}}}}}}}")
