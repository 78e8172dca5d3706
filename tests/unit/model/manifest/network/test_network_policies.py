"""What NetworkPolicies come to, and which are refused. Whom they let through is asked of what a node makes of that."""

import random
from ipaddress import IPv4Address
from typing import Any

import pytest

from tests.doubles.policies import read_policies
from tests.seeds import SEED
from veil.base.types import Obj, PeerId
from veil.errors import ManifestInvalid
from veil.host.services.policies import SOMEWHERE, ConnectionSource, Policies, passes, resolves
from veil.model.manifest.kubernetes.forms import form_of
from veil.model.manifest.validation.validate import default, read
from veil.model.wire.codec import decode, encode
from veil.model.wire.network_policies import CLOSED, NOTHING, POLICIES_MAX, NamespacePolicies
from veil.secrecy.objects.canonical import Admitted

HERE = PeerId(b"p" * 32)


def workload(name: str, *ports: Obj, **labels: str) -> Obj:
    template = {
        "metadata": {"labels": {"app": name, **labels}},
        "containers": [{"name": "main", "image": "x", "ports": [*ports]}],
    }
    return {"metadata": {"name": name, "namespace": "team-a"}, "spec": {"replicas": 1, "template": template}}


WORKLOADS = [
    workload("db", {"containerPort": 5432, "name": "sql"}, tier="back"),
    workload("cache", {"containerPort": 6379, "name": "sql"}, tier="back"),
    workload("web", {"containerPort": 80, "name": "http"}, tier="front"),
    workload("job"),
]


def policies(*texts: str, workloads: list[Obj] | None = None) -> Policies:
    """Written as for Kubernetes, and through the bytes of a message."""
    head = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: p%d, namespace: team-a}\nspec:\n"
    written = [read(head % at + text)[0] for at, text in enumerate(texts)]
    said = read_policies(written, WORKLOADS if workloads is None else workloads, lambda name: (HERE,))
    return Policies(decode(encode(said), NamespacePolicies) if said else None)


def enters(of: Policies, source: str, to: str, port: int = 5432, protocol: Any = "TCP") -> bool:
    """``source``: a workload, or an address."""
    end = ConnectionSource(client=source).end if source[0].isdigit() else source
    return passes(of.entering(to), end, protocol, port)


def leaves(of: Policies, source: str, to: str, port: int = 5432, protocol: Any = "TCP") -> bool:
    return passes(of.leaving(source), ConnectionSource(client=to).end if to[0].isdigit() else to, protocol, port)


def test_without_policies_everybody_is_free() -> None:
    free = policies()
    assert not free
    assert enters(free, "web", "db")
    assert leaves(free, "new", "1.1.1.1", 443)


def test_default_deny_is_for_all_and_for_who_comes_later() -> None:
    closed = policies("  podSelector: {}\n  policyTypes: [Ingress, Egress]")
    for name in ("db", "web", "new"):
        assert not enters(closed, "web", name)
        assert not leaves(closed, name, "db")
        assert not leaves(closed, name, "1.1.1.1", 443)
        assert not resolves(closed.leaving(name))


def test_an_ingress_policy_says_nothing_of_what_leaves() -> None:
    some = policies("  podSelector: {matchLabels: {app: db}}\n  ingress: [{from: [{podSelector: {matchLabels: {tier: front}}}]}]")
    assert enters(some, "web", "db")
    assert enters(some, "web", "db", 1)
    assert not enters(some, "job", "db")
    assert not enters(some, "203.0.113.9", "db")
    assert enters(some, "job", "web"), "it is for db alone"
    assert leaves(some, "db", "1.1.1.1")


def test_what_policies_allow_adds_up() -> None:
    some = policies(
        "  podSelector: {}",
        "  podSelector: {matchLabels: {app: db}}\n  ingress: [{from: [{podSelector: {matchLabels: {app: web}}}]}]",
        "  podSelector: {matchLabels: {tier: back}}\n  ingress: [{from: [{podSelector: {matchLabels: {app: job}}}]}]",
    )
    assert (enters(some, "web", "db"), enters(some, "job", "db"), enters(some, "cache", "db")) == (True, True, False)
    assert (enters(some, "web", "cache"), enters(some, "job", "cache"), enters(some, "job", "web")) == (False, True, False)


def test_ports_have_names_numbers_ranges_and_protocols() -> None:
    """A name is that of whoever is connected to, and means another number with each."""
    named = policies("  podSelector: {matchLabels: {tier: back}}\n  ingress: [{ports: [{port: sql}]}]")
    assert (enters(named, "web", "db", 5432), enters(named, "web", "db", 6379)) == (True, False)
    assert (enters(named, "web", "cache", 6379), enters(named, "9.9.9.9", "cache", 6379)) == (True, True)
    unknown = policies("  podSelector: {matchLabels: {app: web}}\n  ingress: [{ports: [{port: sql}]}]")
    assert not enters(unknown, "db", "web", 80), "no port is called so, which is not the same as all"
    ranged = policies("  podSelector: {}\n  ingress: [{ports: [{port: 80, endPort: 90}, {protocol: UDP}]}]")
    assert [enters(ranged, "web", "db", port) for port in (79, 80, 90, 91)] == [False, True, True, False]
    assert enters(ranged, "web", "db", 1, "UDP")
    leaving = policies(
        "  podSelector: {matchLabels: {app: web}}\n  policyTypes: [Egress]\n  egress: [{ports: [{port: sql}, {port: 53}]}]"
    )
    assert (leaves(leaving, "web", "db", 5432), leaves(leaving, "web", "db", 6379)) == (True, False)
    assert (leaves(leaving, "web", "cache", 6379), leaves(leaving, "web", "1.1.1.1", 5432)) == (True, False)
    assert leaves(leaving, "web", "1.1.1.1", 53)


def test_addresses_outside_have_exceptions() -> None:
    some = policies(
        "  podSelector: {}\n  policyTypes: [Ingress, Egress]\n"
        "  ingress: [{from: [{ipBlock: {cidr: 203.0.113.0/24, except: [203.0.113.128/25]}}]}]\n"
        "  egress: [{to: [{ipBlock: {cidr: 0.0.0.0/0, except: [8.0.0.0/8]}}, {ipBlock: {cidr: 2001:db8::/32}}],"
        " ports: [{port: 443}]}]"
    )
    assert (enters(some, "203.0.113.1", "db"), enters(some, "203.0.113.200", "db"), enters(some, "1.1.1.1", "db")) == (
        True,
        False,
        False,
    )
    assert (leaves(some, "db", "1.1.1.1", 443), leaves(some, "db", "8.8.8.8", 443), leaves(some, "db", "1.1.1.1", 80)) == (
        True,
        False,
        False,
    )
    assert not enters(some, "web", "db"), "a workload is no address"
    assert not leaves(some, "db", "web", 443)


@pytest.mark.parametrize(
    ("egress", "may"),
    [
        ("[{}]", True),
        ("[{ports: [{port: 53, protocol: UDP}, {port: 53}]}]", True),
        ("[{to: [{namespaceSelector: {}}], ports: [{port: 53, protocol: UDP}]}]", True),
        (
            "[{to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}],"
            " ports: [{port: 53, protocol: UDP}]}]",
            True,
        ),
        ("[{to: [{podSelector: {}}]}]", False),
        ("[{to: [{ipBlock: {cidr: 0.0.0.0/0}}], ports: [{port: 443}]}]", False),
    ],
)
def test_who_may_ask_for_names_outside(egress: str, may: bool) -> None:
    """As in Kubernetes: it takes a rule that leads to the cluster's resolver. That one is in no namespace here."""
    some = policies(f"  podSelector: {{}}\n  policyTypes: [Egress]\n  egress: {egress}")
    assert resolves(some.leaving("web")) == may


def test_labels_are_compared_by_expressions_too() -> None:
    some = policies(
        "  podSelector: {matchExpressions: [{key: tier, operator: In, values: [back, x]},"
        " {key: app, operator: NotIn, values: [cache]}]}\n"
        "  ingress: [{from: [{podSelector: {matchExpressions: [{key: tier, operator: DoesNotExist}]}}]}]"
    )
    assert (enters(some, "job", "db"), enters(some, "web", "db"), enters(some, "web", "cache")) == (True, False, True)


def test_what_cannot_be_read_opens_nothing() -> None:
    withheld: Obj = {"metadata": {"name": "sealed", "namespace": "team-a"}, "spec": {}}
    said = read_policies([withheld], WORKLOADS, lambda name: (HERE,))
    assert said is not None
    assert said.policies == (NOTHING,)
    unread = Policies(said)
    assert not enters(unread, "web", "db")
    assert not leaves(unread, "web", "1.1.1.1")
    assert not enters(Policies(CLOSED), "web", "db")
    opaque = {**WORKLOADS[0], "spec": {"replicas": 1}}
    some = policies("  podSelector: {matchLabels: {app: web}}", workloads=[opaque, *WORKLOADS[1:]])
    assert not enters(some, "web", "db"), "its labels are not known here"
    assert enters(some, "db", "cache")


def test_more_than_a_message_holds_opens_nothing() -> None:
    one: Obj = {"metadata": {"name": "p", "namespace": "team-a"}, "spec": {"podSelector": {"matchLabels": {"app": "db"}}}}
    said = read_policies([one] * (POLICIES_MAX + 5), WORKLOADS, lambda name: ())
    assert said is not None
    assert (len(said.policies), said.policies[-1]) == (POLICIES_MAX + 1, NOTHING)
    decode(encode(said), NamespacePolicies)


@pytest.mark.long(in_ci=True)
def test_random_policies_never_open_what_one_of_them_alone_would_not() -> None:
    """Whoever is let through two policies is let through by a rule of one of them."""
    print(f"SEED={SEED}")
    chance = random.Random(SEED)
    names = [one["metadata"]["name"] for one in WORKLOADS]

    def text() -> str:
        to, source, port = chance.choice(names), chance.choice(names), chance.choice((80, 5432))
        source = f"[{{podSelector: {{matchLabels: {{app: {source}}}}}}}]"
        return f"  podSelector: {{matchLabels: {{app: {to}}}}}\n  ingress: [{{from: {source}, ports: [{{port: {port}}}]}}]"

    for _ in range(100):
        first, second = text(), text()
        alone, both = [policies(first), policies(second)], policies(first, second)
        for to in names:
            narrowing = [one for one in alone if one.entering(to) is not None]
            for source in names:
                for port in (80, 5432):
                    expected = not narrowing or any(enters(one, source, to, port) for one in narrowing)
                    assert enters(both, source, to, port) == expected


WRITTEN = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db, namespace: team-a}
spec:
  podSelector: {matchLabels: {app: db}}
  policyTypes: [Ingress]
  ingress:
    - from: [%s]
      ports: [%s]
"""


def test_it_is_read_shown_and_sealed_as_a_whole() -> None:
    (policy,) = read(WRITTEN % ("{podSelector: {matchLabels: {app: web}}}", "{port: sql, protocol: TCP}"))
    parts = Admitted.of(policy).parts
    assert (parts.body, parts.template) == (None, default(policy)["spec"])
    form = form_of("networking.k8s.io/v1", "NetworkPolicy")
    assert form is not None
    shown = form.show({**policy, "spec": Admitted.of(policy).spec})
    assert shown["apiVersion"] == "networking.k8s.io/v1"
    assert default(form.read(shown)) == default(policy)


@pytest.mark.parametrize(
    ("peer", "port", "said"),
    [
        ("{namespaceSelector: {matchLabels: {project: x}}}", "{port: 80}", "LoadBalancer, and are allowed by ipBlock"),
        ("{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: other}}}", "{port: 53}", "other namespaces"),
        ("{ipBlock: {cidr: 10.0.0.0/33}}", "{port: 80}", "not a network"),
        ("{ipBlock: {cidr: 10.0.0.0/8, except: [11.0.0.0/16]}}", "{port: 80}", "not inside 10.0.0.0/8"),
        ("{ipBlock: {cidr: 10.0.0.0/8}, podSelector: {}}", "{port: 80}", "cannot be combined with a selector"),
        ("{podSelector: {matchLabels: {veil.dev/replica: '0'}}}", "{port: 80}", "whole workloads"),
        ("{podSelector: {matchExpressions: [{key: a, operator: In}]}}", "{port: 80}", "In and NotIn"),
        ("{podSelector: {}}", "{port: sql, endPort: 90}", "as a number"),
        ("{podSelector: {}}", "{port: 80, endPort: 70}", "below port"),
        ("{podSelector: {}}", "{port: 80, protocol: SCTP}", "TCP"),
        ("{}", "{port: 80}", "from"),
    ],
)
def test_what_cannot_work_is_refused_with_the_way_out(peer: str, port: str, said: str) -> None:
    with pytest.raises(ManifestInvalid) as refused:
        read(WRITTEN % (peer, port))
    (error,) = refused.value.errors
    assert said in f"{error}"
    assert error.line >= 9


def test_its_own_namespace_can_be_selected() -> None:
    for selector in ("{}", "{matchLabels: {kubernetes.io/metadata.name: team-a}}"):
        (policy,) = read(
            WRITTEN % (f"{{namespaceSelector: {selector}, podSelector: {{matchLabels: {{app: web}}}}}}", "{port: 5432}")
        )
        said = read_policies([policy], WORKLOADS, lambda name: ())
        assert (enters(Policies(said), "web", "db"), enters(Policies(said), "job", "db")) == (True, False)


def test_an_address_is_none_of_a_workload() -> None:
    """Who came in from outside through a proxy that does not say for whom is nobody."""
    some = policies("  podSelector: {}\n  ingress: [{from: [{podSelector: {}}]}]")
    assert not passes(some.entering("db"), ConnectionSource().end, "TCP", 5432)
    assert not passes(some.entering("db"), IPv4Address("10.88.0.3"), "TCP", 5432)


@pytest.mark.parametrize(
    ("block", "allowed"),
    [("{cidr: 0.0.0.0/0}", True), ("{cidr: 0.0.0.0/0, except: [10.0.0.0/8]}", False), ("{cidr: 0.0.0.0/1}", False)],
)
def test_requests_of_web_sites_need_a_rule_for_every_address(block: str, allowed: bool) -> None:
    """Whose they are is not known where they are carried."""
    some = policies(f"  podSelector: {{}}\n  ingress: [{{from: [{{ipBlock: {block}}}]}}]")
    assert enters(some, SOMEWHERE, "db") == allowed
