"""What strangers get of a machine's network: what its operator gives. In virtual time, on the fake runtime."""

from dataclasses import replace
from typing import Any

import pytest

from veil.host.agent.machine.consent import Consent

pytestmark = pytest.mark.looptime

SOME_PORTS = Consent(ports=(range(8080, 8081), range(30000, 30010)))


def wanting(host: Any, number: int = 1, *, port: int = 0, own: bool = False) -> Any:
    ports = [{"containerPort": 80, "hostPort": port}] if port else []
    containers = [{"name": "main", "image": "app:1", "command": ["serve"], "ports": ports}]
    return replace(host.instance(number, containers=containers, hostNetwork=not port), own=own)


async def restarted_with(host: Any, consent: Consent) -> None:
    host.consent = consent
    await host.restart_agent()


@pytest.mark.parametrize(("port", "given"), [(0, False), (22, False), (8081, False), (8080, True), (30009, True), (30010, False)])
async def test_strangers_have_what_the_operator_gives(host: Any, port: int, given: bool) -> None:
    await restarted_with(host, SOME_PORTS)
    host.want(wanting(host, port=port))
    await host.until(lambda: host.status().phase == "Running" if given else host.status().reason == "NetworkForbidden")
    assert (host.count("create") > 0) is given
    assert (str(port) in host.status().message) is (port > 0 and not given)


@pytest.mark.parametrize("port", [0, 22])
async def test_the_operators_own_namespaces_have_all(host: Any, port: int) -> None:
    await restarted_with(host, Consent())
    host.want(wanting(host, port=port, own=True))
    await host.until(lambda: host.status().phase == "Running")


async def test_what_runs_goes_on_until_it_is_started_anew(host: Any) -> None:
    host.want(wanting(host, port=22), wanting(host, 2, port=8080))
    await host.until(lambda: len(host.running()) == 2)
    await restarted_with(host, SOME_PORTS)
    host.want(wanting(host, port=22), wanting(host, 2, port=8080))
    await host.until(lambda: host.agent.warnings.forbidden() == ["shop/w1-1-0"])
    assert len(host.running()) == 2
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().reason == "NetworkForbidden", 30)
    assert host.running() == {host.id(2)}


async def test_who_has_a_path_that_is_not_listed_any_more_is_named(host: Any) -> None:
    """Before it loses it: it goes on until it is started anew."""
    shared = host.log_dir.with_name("shared")
    shared.mkdir()
    wanted = host.instance(volumes=[{"name": "data", "hostPath": {"path": str(shared)}}])
    wanted.spec["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    host.want(wanted, host.instance(2))
    await host.until(lambda: len(host.running()) == 2)
    assert host.agent.warnings.without_place() == []
    host.agent._volumes._host_paths = frozenset()
    assert host.agent.warnings.without_place() == ["shop/w1-1-0"]
    assert host.agent.warnings.forbidden() == []
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().reason == "VolumeUnavailable", 30)


@pytest.mark.parametrize(("field", "flag"), [("hostPID", "pid"), ("hostIPC", "ipc")])
async def test_the_machines_processes_are_the_operators_to_show(host: Any, field: str, flag: str) -> None:
    await restarted_with(host, Consent(network=True))
    stranger, own = host.instance(**{field: True}), replace(host.instance(2, **{field: True}), own=True)
    host.want(stranger, own)
    await host.until(lambda: host.status().reason == "HostForbidden" and host.status(2).phase == "Running")
    await restarted_with(host, Consent(**{flag: True}))
    host.want(stranger, own)
    await host.until(lambda: len(host.running()) == 2, 30)
    spec = host.machine.records[host.id()].spec
    assert (spec.host_pid, spec.host_ipc) == (flag == "pid", flag == "ipc")
    await restarted_with(host, Consent())
    host.want(stranger, own)
    await host.until(lambda: host.agent.warnings.without_place() == ["shop/w1-1-0"])
    assert len(host.running()) == 2, "what runs goes on"
