"""Which Ingresses become which sites, and what their authors are told."""

import base64
from collections.abc import Sequence
from pathlib import Path

from tests.unit.features.web_sites.node.ingresses import BEGIN, OBJECTS, a_certificate, an_ingress, backend
from veil.base.types import Obj
from veil.features.web_sites.node.certificates import is_due
from veil.features.web_sites.node.certified import pem_in
from veil.features.web_sites.node.planning import SitePlan, plan_sites
from veil.host.services.state import SiteRoute


def a_secret(certificate: str, key: str) -> Obj:
    data = {name: base64.b64encode(text.encode()).decode() for name, text in (("tls.crt", certificate), ("tls.key", key))}
    return {"spec": {"type": "kubernetes.io/tls", "data": data}}


def plan(
    *ingresses: Obj, held: dict[str, str] | None = None, day: int = 0, files: Sequence[Path] = (), **secrets: Obj
) -> SitePlan:
    known = OBJECTS | {("Secret", "shop", name): secret for name, secret in secrets.items()}
    return plan_sites(
        ingresses,
        lambda *key: known.get(key),
        held=held or {},
        thumbprints={"shop": "thumb"},
        own=lambda: pem_in(files),
        now_s=BEGIN.timestamp() + day * 86400,
    )


def reasons(made: SitePlan, name: str, namespace: str = "shop") -> list[str]:
    return [problem.reason for problem in made.problems[namespace, name]]


def test_paths_lead_to_ports_by_number_and_by_name_of_services_and_workloads() -> None:
    paths = [
        {"path": "/", "pathType": "Prefix", "backend": backend("web", name="http")},
        {"path": "/api", "pathType": "Exact", "backend": backend("api", name="rest")},
        {"path": "/old", "backend": backend("web", number=82)},
    ]
    made = plan(an_ingress("a", rules=[{"host": "a.test", "http": {"paths": paths}}], defaultBackend=backend("web", number=81)))
    (site,) = made.sites
    assert site.ways == (
        SiteRoute("/", False, "shop/web", 80),
        SiteRoute("/api", True, "shop/api", 8080),
        SiteRoute("/old", False, "shop/web", 0),
    )
    assert reasons(made, "a") == ["BackendMissing"]


def test_a_default_backend_has_what_no_path_is_for() -> None:
    made = plan(an_ingress("a", rules=[{"host": "a.test"}], defaultBackend=backend("web", number=81)))
    assert [(site.host, site.ways) for site in made.sites] == [("a.test", (SiteRoute("/", False, "shop/web", 81),))]
    alone = an_ingress("b", defaultBackend=backend("web", number=81))
    del alone["spec"]["rules"]
    assert [(site.host, site.ways) for site in plan(alone).sites] == [("", (SiteRoute("/", False, "shop/web", 81),))]


def test_the_first_of_two_namespaces_has_a_host_and_keeps_it() -> None:
    old, new = an_ingress("a", "a.test", since="2026-01-01T00:00:00Z"), an_ingress("b", "a.test", "other", "2026-01-02T00:00:00Z")
    made = plan(new, old)
    assert [site.namespace for site in made.sites] == ["shop"]
    assert (reasons(made, "a"), reasons(made, "b", "other")) == ([], ["HostTaken"])
    assert "namespace shop has a.test" in made.problems["other", "b"][0].message
    made = plan(new, old, held={"a.test": "other"})
    assert [site.namespace for site in made.sites] == ["other"], "whoever serves it goes on"
    assert plan(old, held={"a.test": "other"}).sites[0].namespace == "shop", "nobody wants it there any more"


def test_paths_of_one_host_can_be_in_several_ingresses() -> None:
    more = [{"host": "a.test", "http": {"paths": [{"path": path, "backend": backend("web", number=81)} for path in ("/", "/b")]}}]
    made = plan(an_ingress("a", "a.test"), an_ingress("b", rules=more))
    (site,) = made.sites
    assert {way.path: way.port for way in site.ways} == {"/": 80, "/b": 81}
    assert reasons(made, "b") == ["PathTaken"]


def test_certificates_are_looked_at_before_anybody_serves_them() -> None:
    """One that cannot be loaded would keep all others from changing."""
    tls = [{"secretName": "tls"}]
    good, other = a_certificate("a.test"), a_certificate("a.test")
    made = plan(an_ingress("a", "a.test", tls=tls), tls=a_secret(*good))
    assert (made.certificates[0].hosts, made.sites[0].redirect) == (("a.test",), True)
    for secret in (a_secret(good[0], other[1]), a_secret("none", good[1]), {"spec": {"data": {}}}):
        made = plan(an_ingress("a", "a.test", tls=tls), tls=secret)
        assert (made.certificates, made.sites[0].redirect, reasons(made, "a")) == ((), False, ["CertificateMissing"])
    made = plan(an_ingress("a", "a.test", tls=tls), day=91, tls=a_secret(*good))
    assert (len(made.certificates), reasons(made, "a")) == (1, ["CertificateExpired"])
    made = plan(an_ingress("a", "a.test", tls=tls, redirect=False), tls=a_secret(*good))
    assert not made.sites[0].redirect


def test_a_home_node_has_a_certificate_for_sites_that_name_none(tmp_path: Path) -> None:
    files = [tmp_path / "crt", tmp_path / "key"]
    tls = [{"hosts": ["a.test"]}]
    made = plan(an_ingress("a", "a.test", tls=tls), files=files)
    assert reasons(made, "a") == ["CertificateMissing"]
    for file, text in zip(files, a_certificate("a.test"), strict=True):
        file.write_text(text)
    made = plan(an_ingress("a", "a.test", tls=tls), an_ingress("b", "b.test", tls=[{"hosts": ["b.test"]}]), files=files)
    assert (reasons(made, "a"), reasons(made, "b")) == ([], ["CertificateMissing"])
    assert made.problems["shop", "b"][0].message == "the certificate is for a.test, not for b.test"
    assert [one.hosts for one in made.certificates] == [("a.test",)]
    assert "VEIL_SITE_CERTIFICATE" in plan(an_ingress("a", "a.test", tls=tls)).problems["shop", "a"][0].message


def test_a_certificate_for_all_names_below_one() -> None:
    tls = [{"secretName": "tls", "hosts": ["*.a.test"]}]
    made = plan(an_ingress("a", "www.a.test", tls=tls), tls=a_secret(*a_certificate("*.a.test")))
    assert {site.host: site.redirect for site in made.sites} == {"www.a.test": True, "*.a.test": True}


def test_an_issuer_can_prove_every_name_before_there_is_a_certificate() -> None:
    made = plan(an_ingress("a", "a.test", issuer="acme", tls=[{"secretName": "tls", "hosts": ["a.test", "www.a.test"]}]))
    assert {site.host: site.thumbprint for site in made.sites} == {"a.test": "thumb", "www.a.test": "thumb"}
    assert reasons(made, "a") == ["CertificateMissing"]


def test_a_certificate_is_renewed_when_a_third_of_its_time_is_left() -> None:
    pem, _ = a_certificate("a.test", "b.test")
    begin_s, day_s = BEGIN.timestamp(), 86400.0
    assert [is_due(pem, ("a.test",), begin_s + day * day_s) for day in (1, 59, 61, 91)] == [False, False, True, True]
    assert is_due(pem, ("a.test", "c.test"), begin_s)
    assert is_due("", ("a.test",), begin_s)


def test_what_other_programs_wrote_reaches_no_file_of_haproxy() -> None:
    """Whoever may write in a namespace can seal anything to its home nodes."""
    hostile = an_ingress("a", "a.test\nb.test 0")
    made = plan(
        hostile, an_ingress("b", "b.test"), an_ingress("c", "c.test", tls=[{"secretName": "tls"}]), tls={"spec": {"data": 1}}
    )
    assert [site.host for site in made.sites] == ["b.test", "c.test"]
    assert (reasons(made, "a"), reasons(made, "c")) == (["Malformed"], ["CertificateMissing"])
