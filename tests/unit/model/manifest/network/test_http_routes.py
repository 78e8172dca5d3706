"""An HTTPRoute is served like an Ingress, reads back as written, and loses nothing that may guard its site."""

import pytest
import yaml

from tests.doubles.api import FakeNode
from veil.base.types import Obj
from veil.client.kinds import HTTPROUTES, NETWORKING_INGRESSES
from veil.errors import ManifestInvalid
from veil.features.web_sites.node.planning import MALFORMED, SitePlan, plan_sites
from veil.host.services.state import SiteRoute
from veil.model.manifest.validation.validate import read

ROUTE = """\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: shop, namespace: default }
spec:
  parentRefs: [{ name: envoy-external, namespace: network, sectionName: https }]
  hostnames: [shop.example.org]
  rules:
    - matches: [{ path: { type: Exact, value: /pay } }]
      backendRefs: [{ name: till, port: 80 }, { name: old, port: 80, weight: 0 }]
    - backendRefs: [{ group: "", kind: Service, name: page, namespace: default, port: 80, weight: 1 }]
    - backendRefs: [{ name: never, port: 80 }]
"""


def plan_of(ingress: Obj) -> SitePlan:
    found = {"Service": {"spec": {"ports": [{"port": 80}]}}}
    return plan_sites([ingress], lambda kind, *_: found.get(kind), held={}, thumbprints={"default": "print"}, own=str, now_s=0)


def test_each_path_leads_to_the_first_rule_that_has_it() -> None:
    (site,), _, problems = plan_of(*read(ROUTE))
    assert site.ways == (SiteRoute("/pay", True, "default/till", 80), SiteRoute("/", False, "default/page", 80))
    assert (site.host, problems) == ("shop.example.org", {("default", "shop"): []})


def test_an_issuer_is_asked_for_its_hosts() -> None:
    (site,), _, problems = plan_of(*read(ROUTE.replace("name: shop,", "name: shop, annotations: { cert-manager.io/issuer: a },")))
    assert site.thumbprint == "print"
    assert "requested (Secret shop-tls)" in problems["default", "shop"][0].message


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("envoy-external", "envoy-internal", r"5: spec.parentRefs\[0\].name: .* may keep the site private"),
        ("sectionName: https", "sectionName: vpn", "may keep the site private"),
        ("sectionName: https", "kind: Service", "Gateway"),
        ("{ path:", "{ headers: [{ name: key, value: secret }], path:", r"8: spec.rules\[0\].matches\[0\].headers: is not"),
        ("weight: 1", "filters: [{ type: ExtensionRef }]", "changes no request"),
        ("Exact", "RegularExpression", "PathPrefix"),
        ("weight: 1", "weight: 0", "a weight above 0"),
        ("page, namespace: default", "page, namespace: other", "namespace of its Service"),
    ],
)
def test_what_veil_cannot_do_is_refused(old: str, new: str, said: str) -> None:
    with pytest.raises(ManifestInvalid, match=said):
        read(ROUTE.replace(old, new))


def test_a_route_that_another_program_has_stored_is_checked_too() -> None:
    (ingress,) = read(ROUTE)
    ingress["spec"]["route"]["rules"][0] = {"filters": [{}]}
    assert plan_of(ingress) == ((), (), {("default", "shop"): [MALFORMED]})


async def test_it_reads_back_as_written_and_only_under_its_own_kind(served: FakeNode) -> None:
    written = yaml.safe_load(ROUTE)
    async with served.client() as client:
        await client.create(HTTPROUTES, written, "default")
        await client.patch(HTTPROUTES, "shop", {"spec": {"hostnames": ["b.example.org"]}}, "default")
        assert (await client.get(HTTPROUTES, "shop", "default"))["spec"] == written["spec"] | {"hostnames": ["b.example.org"]}
        assert (await client.list(NETWORKING_INGRESSES, "default"))["items"] == []
