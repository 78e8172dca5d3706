"""What programs are told of their own address and their node's. On the fake runtime, in virtual time."""

from typing import Any

import pytest

from veil.base.outbound.routes import LOOPBACK, address_of, own_address
from veil.base.types import Figures
from veil.host.agent.network.networks import RuntimeNetworks
from veil.host.agent.plan import resource_fields
from veil.host.agent.plan.addresses import LABEL
from veil.host.agent.plan.network_spec import NAMESPACE
from veil.host.agent.plan.references import in_place
from veil.model.wire.needs import ContainerResources

ASKS = [
    {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
    {"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}},
    {"name": "URL", "value": "http://$(POD_IP):80"},
]


def asking(host: Any, *, ports: bool = True, **template: Any) -> Any:
    container = {"name": "main", "image": "app:1", "command": ["serve"], "args": ["--listen=$(POD_IP)"], "env": ASKS}
    container |= {"ports": [{"containerPort": 80}]} if ports else {}
    return host.instance(**in_place({"containers": [container], **template}, {}))


def told(host: Any) -> tuple[str, str, str, tuple[str, ...]]:
    spec = host.machine.records[host.id()].spec
    return spec.env["POD_IP"], spec.env["NODE"], spec.env["URL"], spec.args


@pytest.mark.looptime
async def test_it_is_the_address_of_its_network(host: Any) -> None:
    host.want(asking(host))
    await host.until(lambda: host.status().ready)
    assert told(host) == ("10.0.0.2", "10.0.0.1", "http://10.0.0.2:80", ("--listen=10.0.0.2",))


@pytest.mark.looptime
async def test_one_that_has_another_after_a_power_cut_is_told_that(host: Any) -> None:
    host.want(asking(host))
    await host.until(lambda: host.status().ready)
    await host.agent.close()
    (home,) = host.log_dir.with_name("networks").iterdir()
    (home / NAMESPACE).unlink()
    host.links.attached = {"somebody": (), "else": ()}
    host.machine.finish(host.id(), 1)
    host.agent = host.new_agent()
    await host.agent.start()
    host.want(asking(host))
    await host.until(lambda: host.status().ready, 30)
    assert told(host)[0] == "10.0.0.4"
    assert host.status().restarts == 1
    made = host.count("create")
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().restarts == 2, 30)
    assert host.count("create") == made, "it is made anew for another address alone"


@pytest.mark.looptime
async def test_without_a_network_it_is_the_loopback(host: Any) -> None:
    host.want(asking(host, ports=False))
    await host.until(lambda: host.status().ready)
    assert told(host)[:2] == (LOOPBACK, LOOPBACK)


@pytest.mark.looptime
async def test_on_the_machines_network_it_is_the_machines(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.agent.executor.own_address", lambda table: "192.0.2.7")
    host.want(asking(host, hostNetwork=True))
    await host.until(lambda: host.status().ready)
    assert told(host)[:2] == ("192.0.2.7", "192.0.2.7")


@pytest.mark.looptime
async def test_a_runtime_that_says_it_too_late_is_named(host: Any) -> None:
    host.agent._executor._networks = RuntimeNetworks()
    wanted = asking(host)
    object.__setattr__(wanted, "own", True)
    host.want(wanted)
    await host.until(lambda: host.status().reason == "NetworkUnavailable")
    assert "assigns an address only after it creates a container" in host.status().message
    assert host.count("create") == 0


@pytest.mark.looptime
async def test_who_does_not_ask_is_not_bound_to_it(host: Any) -> None:
    host.want(host.instance())
    await host.until(lambda: host.status().ready)
    assert LABEL not in host.machine.records[host.id()].spec.labels


ROUTES = """\
Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
none9\t00000000\t010200C0\t0003\t0\t0\t600\t00000000\t0\t0\t0
lo\t00000000\t010200C0\t0003\t0\t0\t100\t00000000\t0\t0\t0
none9\t000200C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0
"""


def test_the_machines_address_is_that_of_its_best_way_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.base.outbound.routes.address_of", lambda interface: interface)
    assert own_address(ROUTES) == "lo"
    assert own_address(ROUTES.splitlines()[0]) == LOOPBACK


def test_addresses_of_interfaces() -> None:
    assert address_of("lo") == LOOPBACK
    assert address_of("no-such-one") == LOOPBACK


@pytest.mark.parametrize(
    ("asked", "told"),
    [
        ({"resource": "limits.memory", "divisor": "1Mi"}, "2"),
        ({"resource": "limits.memory"}, str((1 << 20) + 1)),
        ({"resource": "requests.cpu"}, "1"),
        ({"resource": "requests.cpu", "divisor": "1m"}, "50"),
        ({"resource": "limits.cpu", "divisor": "0", "containerName": "other"}, "3"),
        ({"resource": "limits.ephemeral-storage", "divisor": 1}, "0"),
    ],
)
def test_figures_that_a_program_asks_for(asked: dict[str, Any], told: str) -> None:
    figures = {"main": ContainerResources(cpu_milli=50, memory_bytes=(1 << 20) + 1), "other": ContainerResources(cpu_milli=2001)}
    reference = resource_fields.reference(asked)
    assert resource_fields.resolve([f"x {reference}"], "main", figures, limits=figures) == {reference[2:-1]: told}


def test_one_that_asked_for_nothing_is_told_what_the_machine_has() -> None:
    reference = resource_fields.reference({"resource": "limits.memory", "divisor": "1Gi"})
    (told,) = resource_fields.resolve([reference], "main", {}, limits={}).values()
    assert int(told) > 0


def test_a_guest_without_limits_is_told_the_share() -> None:
    share = Figures(cpu_milli=7300, memory_bytes=123, disk_bytes=456, gpu_count=0)
    references = [resource_fields.reference({"resource": f"limits.{name}"}) for name in ("cpu", "memory", "ephemeral-storage")]
    assert list(resource_fields.resolve(references, "main", {}, share, limits={}).values()) == ["8", "123", "456"]
