"""A headless Service has a record for each of its pods, as in Kubernetes."""

import dns.message
import pytest

from veil.base.types import Obj
from veil.host.services.carrier.names import Names
from veil.host.services.carrier.pod_records import PodDns
from veil.host.services.state import Replica, ServedInstance, Service, ServiceBackend
from veil.model.manifest.network.services import listed

ZONE = "shop.svc.cluster.local"
ASKER = ServedInstance(address="10.0.0.2", namespace="shop", names=("db-1-0", "db", "db-0", f"db-0.peers.{ZONE}"), own=False)
ADDRESSES = {"shop/peers": "198.18.0.9", "shop/peers/db-0": "198.18.0.1", "shop/peers/db-1": "198.18.0.2"}
ADDRESSES |= {"shop/peers/pod-0": "198.18.0.3", "bank/vault": "198.18.0.4"}
EACH = [f"0 0 80 {host}.peers.{ZONE}." for host in ("chosen", "db-0", "db-1")]


def backend(name: str, replicas: int, hostname: str | None) -> ServiceBackend:
    ready = tuple(Replica(b"", 1, number) for number in range(replicas))
    return ServiceBackend(name=name, object_id=b"", targets=(80,), ready=ready, is_headless=True, hostname=hostname)


@pytest.mark.parametrize(
    ("name", "kind", "records"),
    [
        (f"peers.{ZONE}", "A", ["10.0.0.2", "198.18.0.2", "198.18.0.3"]),
        (f"db-0.peers.{ZONE}", "A", ["10.0.0.2"]),
        (f"chosen.peers.{ZONE}", "A", ["198.18.0.3"]),
        (f"peers.{ZONE}", "SRV", EACH),
        (f"_web._tcp.peers.{ZONE}", "SRV", EACH),
        ("2.0.0.10.in-addr.arpa", "PTR", [f"db-0.peers.{ZONE}."]),
        ("3.0.18.198.in-addr.arpa", "PTR", [f"chosen.peers.{ZONE}."]),
        ("4.0.18.198.in-addr.arpa", "PTR", []),
        ("10-1-2-3.shop.pod.cluster.local", "A", ["10.1.2.3"]),
        ("example.org.cluster.local", "A", []),
    ],
)
def test_the_node_answers(name: str, kind: str, records: list[str]) -> None:
    service = Service(
        namespace="shop", name="peers", ports=(80,), workloads=(backend("db", 2, None), backend("pod", 1, "chosen"))
    )
    names = Names([ASKER], ADDRESSES, ports={"shop/peers": [("web", "TCP", 80)]}, pods=PodDns([service], ADDRESSES))
    reply = names.answer(dns.message.make_query(name, kind), ASKER.address)
    assert reply is not None
    assert sorted(str(record) for of_name in reply.answer for record in of_name) == records


@pytest.mark.parametrize(
    ("rules", "wanted"),
    [
        ({}, (False, None)),
        *(
            ({"podRules": {"hostname": "a", "subdomain": below}}, (True, name))
            for below, name in (("peers", "a"), ("other", None))
        ),
    ],
)
def test_only_pods_with_the_rules_have_records(rules: Obj, wanted: object) -> None:
    workload = {"metadata": {"name": "db", "labels": {"app": "db"}}, "spec": {"template": {"containers": [], **rules}}}
    (name,) = listed([workload], [{"metadata": {"name": "peers"}, "spec": {"clusterIP": "None", "selector": {"app": "db"}}}])
    assert [(behind.is_headless, behind.hostname) for behind in name.workloads] == [wanted]
