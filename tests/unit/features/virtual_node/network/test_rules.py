"""What a stand-in is given, and what it lets pass."""

import pytest

from veil.base.types import Obj
from veil.features.virtual_node.network import objects, policies
from veil.features.virtual_node.network.api_proxy import with_token
from veil.features.virtual_node.network.link import DUMMY_TOKEN, StandInRules, is_allowed
from veil.features.virtual_node.settings import OpenedNamespace, VirtualNodeSettings
from veil.host.uplink.frames import TCP, UDP, FlowTarget

POD = {
    "metadata": {"name": "web", "namespace": "lab", "uid": "a" * 32, "labels": {"a": "1", "b": "2", "c": "3", "d": "4"}},
    "spec": {
        "containers": [{}],
        "serviceAccountName": "argo",
        "volumes": [{"projected": {"sources": [{"serviceAccountToken": {}}]}}],
    },
}


def policy(namespace: str, **spec: object) -> Obj:
    return {"metadata": {"namespace": namespace}, "spec": spec}


def having(key: str, operator: str = "Exists", *values: str) -> Obj:
    return {"podSelector": {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}}


def test_it_has_the_labels_by_which_a_policy_can_mean_the_pod() -> None:
    here = policy("lab", podSelector={"matchLabels": {"a": "other"}}, egress=[{"to": [having("b")]}])
    elsewhere = policy("db", **having("d"), ingress=[{"from": [having("d"), having("c") | {"namespaceSelector": {}}]}])
    assert policies.labels_for(POD, [here, elsewhere]) == {"a": "1", "b": "2", "c": "3", policies.STAND_IN: "a" * 32}


@pytest.mark.parametrize(
    ("term", "selects"),
    [
        ("a In 1", True),
        ("a In 2", False),
        ("z NotIn 1", True),
        ("a NotIn 1", False),
        ("z Exists", False),
        ("z DoesNotExist", True),
    ],
)
def test_only_a_users_egress_policy_that_selects_it_limits_it(term: str, selects: bool) -> None:
    labels = {"a": "1", policies.STAND_IN: "a" * 32}
    others = [
        policy("db", policyTypes=["Egress"]),
        policy("lab", policyTypes=["Ingress"]),
        objects.link_policy_of(POD, VirtualNodeSettings()),
    ]
    assert (
        policies.limits_egress([*others, policy("lab", policyTypes=["Egress"], **having(*term.split()))], "lab", labels)
        == selects
    )


def test_it_connects_to_running_pods_and_the_ports_of_services() -> None:
    pods = [
        {"spec": {"hostNetwork": number == 2}, "status": {"phase": phase, "podIPs": [{"ip": f"10.1.0.{number}"}]}}
        for number, phase in ((1, "Running"), (2, "Running"), (3, "Succeeded"))
    ]
    services = [{"spec": {"clusterIPs": [one], "ports": [{"protocol": "TCP", "port": 443}]}} for one in ("10.2.0.1", "10.2.0.2")]
    rules = StandInRules(
        pods=policies.pod_addresses(pods),
        services=policies.service_ports(services),
        api="10.2.0.1",
        certificate="",
        catch_all=False,
        closed=["0.0.0.0/0"],
    )
    addresses = ["10.1.0.1", "10.1.0.2", "10.1.0.3", "10.2.0.1", "10.2.0.2", "127.0.0.1", "169.254.7.7", "192.0.2.1", "192.0.2.2"]

    def allowed(protocol: int = TCP, port: int = 443, **changed: object) -> list[str]:
        return [one for one in addresses if is_allowed(rules | changed, FlowTarget(protocol, one, port))]

    assert allowed() == ["10.1.0.1", "10.2.0.2"]
    assert allowed(UDP) == allowed(port=22, certificate="pem") == ["10.1.0.1"]
    assert allowed(certificate="pem") == ["10.1.0.1", "10.2.0.1", "10.2.0.2"]
    node = {"status": {"addresses": [{"type": "ExternalIP", "address": "192.0.2.1"}, {"type": "Hostname", "address": "a"}]}}
    assert allowed(UDP, closed=policies.inner_ranges(["fd00::/8"], [node])) == ["10.1.0.1", "192.0.2.2"]


def test_it_has_a_token_only_if_the_pod_has_one_and_the_chart_lists_its_account() -> None:
    def has_token(pod: Obj, *accounts: str) -> bool:
        settings = VirtualNodeSettings(namespaces={"lab": OpenedNamespace(("0x1",), accounts)})
        return objects.stand_in_of(pod, settings, {}, "")["spec"]["automountServiceAccountToken"]

    assert has_token(POD, "argo")
    assert not has_token(POD, "default")
    assert not has_token(POD | {"spec": POD["spec"] | {"volumes": []}}, "*")


def head(*lines: str) -> bytes:
    return "\r\n".join([*lines, "", ""]).encode()


def test_the_token_replaces_the_dummy_alone_and_for_one_request() -> None:
    asked = head("GET /api HTTP/1.1", f"Authorization: bearer {DUMMY_TOKEN}", f"Echo: {DUMMY_TOKEN}", "Connection: keep-alive")
    assert with_token(asked, "real") == head(
        "GET /api HTTP/1.1", f"echo: {DUMMY_TOKEN}", "authorization: Bearer real", "connection: close"
    )
    asked = head("GET /api HTTP/1.1", "upgrade: websocket", "authorization: Bearer own", "connection: Upgrade")
    assert with_token(asked, "real") == asked


@pytest.mark.parametrize(
    "lines",
    [
        ("POST /api/v1/namespaces/lab/serviceaccounts/argo/%74oken?a HTTP/1.1",),
        (f"GET /api/v1/namespaces/lab/pods/{objects.stand_in_name(POD)}/exec HTTP/1.1",),
        ("POST /api HTTP/1.1", "Content-Length: 999\n\n"),
        ("POST /api HTTP/1.1\n\n",),
        ("GET /api HTTP/1.1", "A: b", " folded"),
        ("TRACE /api HTTP/1.1",),
    ],
)
def test_a_request_that_could_reveal_a_token_is_refused(lines: tuple[str, ...]) -> None:
    assert with_token(head(*lines, f"Authorization: Bearer {DUMMY_TOKEN}"), "real") is None
