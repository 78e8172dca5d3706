"""The real kubectl on Ingresses and the certificates that they name."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from tests.doubles.api import FakeNode
from tests.integration.services.site_machine import a_certificate
from veil.features.web_sites.node.certified import names_in, pem_of

Run = Callable[..., Awaitable[Any]]

WRITTEN = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  annotations: {cert-manager.io/issuer: letsencrypt, nginx.ingress.kubernetes.io/ssl-redirect: "false"}
spec:
  tls: [{hosts: [shop.test], secretName: shop-tls}]
  rules:
    - host: shop.test
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
"""


async def test_ingresses(served: FakeNode, kubectl: Run, tmp_path: Path) -> None:
    assert (await kubectl("apply", "-f", "-", stdin=WRITTEN)).out == "ingress.networking.k8s.io/shop created\n"
    assert (await kubectl("apply", "-f", "-", stdin=WRITTEN)).out == "ingress.networking.k8s.io/shop unchanged\n"
    spec = served.store.get("Ingress", "default", "shop")["spec"]
    assert (spec["issuer"], spec["redirect"]) == ("letsencrypt", False)
    without = WRITTEN.replace('cert-manager.io/issuer: letsencrypt, nginx.ingress.kubernetes.io/ssl-redirect: "false"', "")
    assert (await kubectl("apply", "-f", "-", stdin=without)).out == "ingress.networking.k8s.io/shop configured\n"
    assert "issuer" not in served.store.get("Ingress", "default", "shop")["spec"]
    refused = await kubectl("apply", "-f", "-", stdin=WRITTEN.replace("ssl-redirect", "rewrite-target"))
    assert (refused.code, "rewrite-target" in refused.err) == (1, True), refused

    made = await kubectl("create", "ingress", "api", "--class=nginx", "--rule=api.test/v1*=api:http,tls=api-tls")
    assert made.out == "ingress.networking.k8s.io/api created\n", made
    (rule,) = served.store.get("Ingress", "default", "api")["spec"]["rules"]
    (path,) = rule["http"]["paths"]
    assert (path["path"], path["pathType"], path["backend"]["service"]["port"]) == ("/v1", "Prefix", {"name": "http"})
    assert (await kubectl("get", "ing", "api")).out.splitlines()[1].split()[:3] == ["api", "nginx", "api.test"]
    described = await kubectl("describe", "ing", "api")
    assert (described.code, "api:http" in described.out) == (0, True), described

    pem = a_certificate("api.test")
    at = pem.index("-----BEGIN PRIVATE")
    (tmp_path / "crt").write_text(pem[:at])
    (tmp_path / "key").write_text(pem[at:])
    files = (f"--cert={tmp_path / 'crt'}", f"--key={tmp_path / 'key'}")
    assert (await kubectl("create", "secret", "tls", "api-tls", *files)).code == 0
    assert names_in(pem_of(served.store.get("Secret", "default", "api-tls"))) == {"api.test"}
