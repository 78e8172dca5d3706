"""Which names there are, and what is behind them."""

from typing import Any

import pytest

from veil.base.types import TEMPLATE_GENERATION, Obj
from veil.model.manifest.network.service_faults import fault_of
from veil.model.manifest.network.services import Listed, PortCalled, WorkloadPorts, listed
from veil.model.rollout.instance import new_instance


def workload(name: str, *ports: Obj, labels: dict[str, str] | None = None, **template: Any) -> Obj:
    containers = [{"name": "main", "image": "app", "ports": [*ports]}]
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Workload",
        "metadata": {"name": name, "namespace": "default", "labels": labels or {}},
        "spec": {"replicas": 1, "template": {"containers": containers, **template}},
    }


def service(name: str, selector: dict[str, str], *ports: Obj, **spec: Any) -> Obj:
    return {"metadata": {"name": name}, "spec": {"selector": selector, "ports": [*ports], **spec}}


DB = workload("db", {"containerPort": 5432, "name": "sql"}, {"containerPort": 53, "protocol": "UDP"}, labels={"app": "db"})
COPY = workload("copy", {"containerPort": 5433, "name": "sql"}, labels={"app": "db"})


CALLED = (PortCalled("sql", "TCP", 5432),)
OWN = Listed("db", (5432,), (WorkloadPorts("db", (5432,), (53,)),), udp_ports=(53,), called=CALLED)


def test_a_workload_with_ports_has_its_own_name() -> None:
    quiet, host = workload("quiet"), workload("host", {"containerPort": 80}, hostNetwork=True)
    assert listed([DB, quiet, host], []) == [OWN]


def test_a_workload_whose_key_a_new_home_node_still_lacks_hides_no_other_name() -> None:
    sealed = workload("sealed") | {"spec": {"replicas": 1}}
    services = [service("sql", {"app": "db"}, {"port": 5432})]
    assert listed([DB, sealed], services) == listed([DB], services)


def bare(workloads: list[Obj], *services: Obj) -> list[Listed]:
    """Without what ports are called, and who is selected."""
    return [one._replace(called=(), selected=()) for one in listed(workloads, services)]


def test_a_workload_that_says_nothing_of_ports_is_reached_at_any() -> None:
    """So are databases of compose files."""
    silent, names = (
        workload("silent", network="bridge"),
        workload("names", {"containerPort": 53, "protocol": "UDP"}, network="bridge"),
    )
    assert listed([silent, names], []) == [
        Listed("names", (), (WorkloadPorts("names", (), (53,)),), udp_ports=(53,)),
        Listed("silent", (), (WorkloadPorts("silent", ()),)),
    ]
    named = service("front", {"app": "x"}, {"port": 80, "targetPort": 8080})
    labelled = workload("silent", labels={"app": "x"}, network="bridge")
    assert bare([labelled], named)[0] == Listed("front", (80,), (WorkloadPorts("silent", (8080,)),))
    assert bare([labelled], service("all", {"app": "x"}, clusterIP="None"))[0] == Listed(
        "all", (), (WorkloadPorts("silent", ()),)
    )


def test_a_service_leads_to_all_that_it_selects_each_by_its_own_port() -> None:
    named = service("sql", {"app": "db"}, {"port": 1000, "targetPort": "sql"}, {"port": 2000, "targetPort": 22})
    assert Listed("sql", (1000, 2000), (WorkloadPorts("copy", (5433, 22)), WorkloadPorts("db", (5432, 22)))) in bare(
        [DB, COPY], named
    )


def test_a_service_has_ports_for_udp_of_their_own() -> None:
    """One number can be both, and lead to different ports."""
    both = service(
        "s", {"app": "db"}, {"port": 53, "targetPort": 1053, "name": "tcp"}, {"port": 53, "protocol": "UDP", "name": "q"}
    )
    (found,) = (one for one in listed([DB], [both]) if one.name == "s")
    assert found == Listed(
        "s",
        (53,),
        (WorkloadPorts("db", (1053,), (53,)),),
        udp_ports=(53,),
        called=(PortCalled("tcp", "TCP", 53), PortCalled("q", "UDP", 53)),
        selected=("db",),
    )


def test_a_service_takes_the_place_of_a_workloads_name() -> None:
    found = bare([DB, COPY], service("db", {"app": "db", "veil.dev/workload": "db"}, {"port": 80, "targetPort": "sql"}))
    assert found[1] == Listed("db", (80,), (WorkloadPorts("db", (5432,)),))


def test_a_headless_service_leads_to_the_replicas_own_ports() -> None:
    """Kubernetes only tells their addresses: what is connected to there is a container's port, whatever the Service lists."""
    headless = service("all", {"app": "db"}, {"port": 80, "targetPort": "sql"}, clusterIP="None", publishNotReadyAddresses=True)
    behind = (WorkloadPorts("copy", (5433, 5432, 5433), (53,)), WorkloadPorts("db", (5432, 5432, 5433), (53,)))
    assert Listed("all", (80, 5432, 5433), behind, unready=True, udp_ports=(53,)) in bare([DB, COPY], headless)
    (found,) = (one for one in listed([DB, COPY], [service("all", {"app": "db"}, clusterIP="None")]) if one.name == "all")
    assert found.workloads == (WorkloadPorts("copy", (5432, 5433), (53,)), WorkloadPorts("db", (5432, 5433), (53,)))
    assert found.called == (PortCalled("sql", "TCP", 5432), PortCalled("sql", "TCP", 5433))


def test_what_leads_nowhere() -> None:
    """No selector, nobody with the labels, no port of that name."""
    for selector, port in (({}, {"port": 1}), ({"app": "x"}, {"port": 1}), ({"app": "db"}, {"port": 1, "targetPort": "web"})):
        assert Listed("s", (1,), ()) in bare([DB], service("s", selector, port))


@pytest.mark.parametrize(
    ("selector", "port", "reason", "message"),
    [
        ({"app": "x"}, {"port": 1}, "NoneSelected", "no pods have the labels app=x"),
        ({}, {"port": 1}, "NoneSelected", "it has no selector"),
        (
            {"app": "db"},
            {"port": 80, "targetPort": "web"},
            "PortNotListed",
            'a port with the name "web" (TCP), which no container of db',
        ),
        ({"app": "db"}, {"port": 80}, "PortNotListed", "port 80 leads to port 80 (TCP), which no container of db lists"),
        ({"app": "db"}, {"port": 5432, "protocol": "UDP"}, "PortNotListed", "port 5432 (UDP), which no container of db lists"),
    ],
)
def test_why_a_service_leads_nowhere(selector: dict[str, str], port: Obj, reason: str, message: str) -> None:
    written = service("s", selector, port)
    (found,) = (one for one in listed([DB], [written]) if one.name == "s")
    fault = fault_of(written, [DB for _ in found.selected])
    assert fault is not None
    assert fault.reason == reason
    assert message in fault.message


def test_a_service_without_a_fault() -> None:
    silent = workload("silent", labels={"app": "db"}, network="bridge")
    assert fault_of(service("s", {"app": "db"}, {"port": 80, "targetPort": "sql"}, {"port": 53, "protocol": "UDP"}), [DB]) is None
    assert fault_of(service("s", {"app": "db"}, {"port": 80}), [silent]) is None, "it is reached at any port"


@pytest.mark.parametrize(
    ("port", "kind", "is_fault"),
    [
        ({"port": 22}, "ClusterIP", False),
        ({"port": 22, "targetPort": "ssh"}, "ClusterIP", True),
        ({"port": 22}, "LoadBalancer", True),
    ],
    ids=["inside", "by a name that nothing lists", "from outside"],
)
def test_where_unlisted_ports_are_open_few_services_lead_nowhere(port: Obj, kind: str, is_fault: bool) -> None:
    written = service("s", {"app": "db"}, {"port": 22, **port})
    written["spec"]["type"] = kind
    assert fault_of(written, [DB])
    assert (fault_of(written, [DB], open_inside=True) is not None) == is_fault


def test_a_service_selects_a_single_pod_by_all_the_labels_that_it_shows() -> None:
    pod = workload("one", labels={"run": "one"}, identity="Name")
    pod["metadata"]["annotations"] = {TEMPLATE_GENERATION: "3"}
    exposed = service("one", new_instance(pod, 3, 0)["metadata"]["labels"], {"port": 80})
    assert listed([pod], [exposed])[0].selected == ("one",)
