"""Networks on the fake runtime, in virtual time; the plugins only remember."""

import asyncio
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from veil.errors import ContainerFailed, NotFound, VeilError
from veil.host.agent.network.isolation import RefusedConnection
from veil.host.agent.network.networks import Networks
from veil.host.agent.status import PORT_TAKEN
from veil.host.runtime.ports import Mount, PortMapping

pytestmark = pytest.mark.looptime


def listening(host: Any, number: int = 1, **port: Any) -> Any:
    container = {"name": "main", "image": "app:1", "command": ["serve"], "ports": [{"containerPort": 80, **port}]}
    return host.instance(number, containers=[container])


def home(host: Any, number: int = 1) -> Path:
    return host.log_dir.with_name("networks") / host.key(number).text


def hosts(host: Any, number: int = 1) -> list[str]:
    return (home(host, number) / "hosts").read_text().split()


async def test_what_a_container_gets(host: Any) -> None:
    host.want(listening(host, hostPort=8080, protocol="UDP"))
    await host.until(lambda: host.status().phase == "Running")
    spec = host.machine.records[host.id()].spec
    assert spec.network == str(home(host) / "netns")
    assert spec.mounts == (
        Mount(source=home(host) / "hosts", destination="/etc/hosts", read_only=True),
        Mount(source=home(host) / "resolv.conf", destination="/etc/resolv.conf", read_only=True),
    )
    assert host.links.attached == {
        host.key().text: (PortMapping(host_port=8080, container_port=80, protocol="udp"),),
    }


@pytest.mark.parametrize(
    ("template", "network"),
    [({}, "none"), ({"network": "none"}, "none"), ({"hostNetwork": True}, "host"), ({"network": "bridge"}, "bridge")],
)
async def test_a_network_is_what_was_asked_for(host: Any, template: dict[str, Any], network: str) -> None:
    host.want(host.instance(1, **template))
    await host.until(lambda: host.status().phase == "Running")
    assert host.machine.records[host.id()].spec.network == (network if network != "bridge" else str(home(host) / "netns"))
    assert len(host.links.attached) == (network == "bridge")


async def test_neighbours_of_a_namespace_know_each_other_and_nobody_else(host: Any) -> None:
    other = listening(host, 3)
    object.__setattr__(other, "namespace", "elsewhere")
    host.want(listening(host, 1), listening(host, 2), other)
    await host.until(lambda: len(host.running()) == 3)
    assert hosts(host, 1) == hosts(host, 2)
    assert {"w1-1-0", "w2-1-0"} <= set(hosts(host, 1))
    assert not {"w1", "w2"} & set(hosts(host, 1)), "the node is asked, and knows other nodes' as well"
    assert "w3-1-0" in hosts(host, 3)
    assert not {"w1-1-0", "w2-1-0"} & set(hosts(host, 3))
    host.want(listening(host, 1), other)
    await host.until(lambda: len(host.running()) == 2)
    await host.until(lambda: "w2-1-0" not in hosts(host, 1))


async def test_a_port_is_one_instances(host: Any) -> None:
    """The second waits, says why, and gets it when the first is gone."""
    host.want(listening(host, 1, hostPort=8080))
    await host.until(lambda: host.status(1).phase == "Running")
    host.want(listening(host, 1, hostPort=8080), listening(host, 2, hostPort=8080))
    await host.until(lambda: host.status(2).reason == PORT_TAKEN)
    assert "another Pod uses port 8080/tcp of this node" in host.status(2).message
    host.want(listening(host, 2, hostPort=8080))
    await host.until(lambda: host.status(2).phase == "Running", 3)
    assert list(host.links.attached) == [host.key(2).text]


@pytest.mark.parametrize("error", [NotFound("no plugin"), ContainerFailed("bridge ADD: no more addresses")])
async def test_what_cannot_be_had_is_said(host: Any, error: VeilError) -> None:
    host.links.fails = error
    host.want(listening(host))
    await host.until(lambda: host.status().reason == "NetworkUnavailable")
    assert error.message in host.status().message
    assert not home(host).exists()
    host.links.fails = None
    await host.until(lambda: host.status().phase == "Running", 30)


async def test_it_outlives_restarts_and_agents_and_goes_with_its_instance(host: Any) -> None:
    host.want(listening(host))
    await host.until(lambda: host.status().phase == "Running")
    before = dict(host.links.attached)
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().restarts == 1)
    await host.restart_agent()
    host.want(listening(host), listening(host, 2))
    await host.until(lambda: len(host.running()) == 2)
    assert host.links.attached.items() >= before.items()
    assert "w1-1-0" in hosts(host, 2), "what an agent before this one attached"
    host.want()
    await host.until(lambda: not host.machine.records and not host.links.attached)
    assert not home(host).exists()


async def test_after_the_machine_was_restarted_it_is_made_anew(host: Any) -> None:
    host.want(listening(host))
    await host.until(lambda: host.status().phase == "Running")
    (home(host) / "netns").unlink()
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().restarts == 1)
    assert (home(host) / "netns").exists()
    assert list(host.links.attached) == [host.key().text]


async def test_whom_it_did_not_reach_is_said_of_an_instance_that_runs(host: Any) -> None:
    host.want(listening(host), listening(host, 2))
    await host.until(lambda: host.status(1).ready and host.status(2).ready)
    assert host.status().message == ""
    address = json.loads((home(host) / "network.json").read_text())["address"]
    host.isolation.refusals = [RefusedConnection(address, f"10.0.0.{number}", "tcp", 5432) for number in (9, 5, 7, 8, 6)]
    host.isolation.removed.set()
    await host.until(lambda: host.status().message, 60)
    assert host.status().message.startswith("refused: 10.0.0.5:5432, 10.0.0.6:5432, 10.0.0.7:5432 and 2 others. ")
    assert (host.status().ready, host.status(2).message) == (True, "")


async def test_rules_know_an_instance_before_it_runs_and_forget_it_after(host: Any) -> None:
    host.want(listening(host, hostPort=8080))
    await host.until(lambda: host.status().phase == "Running")
    (attached,) = host.isolation.attached
    assert (attached.interface, attached.namespace, attached.own) == ("veth1", "shop", False)
    assert attached.ports == (PortMapping(host_port=8080, container_port=80),)
    await host.restart_agent()
    host.want(listening(host), listening(host, 2))
    await host.until(lambda: len(host.running()) == 2)
    assert len(host.isolation.attached) == 2, "what an agent before this one attached"
    host.want()
    await host.until(lambda: not host.isolation.attached)


@pytest.mark.parametrize("own", [True, False])
async def test_without_rules_the_operators_instances_share_a_bridge_and_others_wait(host: Any, own: bool) -> None:
    host.isolation.problem = NotFound("this machine has no nft")
    one = listening(host)
    object.__setattr__(one, "own", own)
    host.want(one)
    await host.until(lambda: host.status().phase == "Running" if own else host.status().reason == "NetworkUnavailable")
    assert (len(host.bridge.attached), len(host.links.attached)) == (own, 0)
    assert host.agent.warnings.not_apart() == (["shop/w1-1-0"] if own else [])
    host.isolation.problem = None
    await host.until(lambda: host.status().phase == "Running", 30)
    assert len(host.links.attached) == (not own), "who has a network keeps it"


async def test_one_of_an_earlier_version_stays_on_its_bridge_until_it_goes(host: Any) -> None:
    """Its record has no owner; its neighbours with links know it."""
    (home(host) / "netns").parent.mkdir(parents=True)
    (home(host) / "netns").touch()
    (home(host) / "hosts").touch()
    record = {
        "namespace": "shop",
        "names": ["w1"],
        "ports": [],
        "address": "10.0.0.9",
        "result": {"interfaces": [{"name": "veil0"}]},
    }
    (home(host) / "network.json").write_text(json.dumps(record))
    host.bridge.attached[host.key().text] = ()
    await host.restart_agent()
    host.want(listening(host), listening(host, 2))
    await host.until(lambda: len(host.running()) == 2)
    assert host.agent.warnings.not_apart() == ["shop/w1-1-0"]
    assert {(one.interface, str(one.address)) for one in host.isolation.attached} == {("", "10.0.0.9"), ("veth1", "10.0.0.2")}
    assert "w1" in hosts(host, 2)
    host.want(listening(host, 2))
    await host.until(lambda: not host.bridge.attached)


async def test_those_that_begin_together_do_not_wait_for_each_other(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Plugins take a moment, and so does the firewall, which takes all of them at once."""
    attach, put, loaded = host.links.attach, host.isolation.put, []

    async def slowly(*arguments: Any, own: bool) -> Any:
        await asyncio.sleep(1)
        return await attach(*arguments, own=own)

    async def load(attached: Any, policies: Any) -> bool:
        loaded.append(len(attached))
        await asyncio.sleep(1)
        return bool(await put(attached, policies))

    monkeypatch.setattr(host.links, "attach", slowly)
    monkeypatch.setattr(host.isolation, "put", load)
    host.want(*(listening(host, number) for number in range(1, 11)))
    assert await host.until(lambda: len(host.running()) == 10, 30) < 6
    assert max(loaded) == 10
    host.want()
    assert await host.until(lambda: not host.links.attached, 30) < 6
    assert host.isolation.attached == []


async def test_rules_that_somebody_removed_are_put_back(host: Any) -> None:
    host.want(listening(host))
    await host.until(lambda: host.status().phase == "Running")
    passes, host.isolation.attached = host.isolation.passes, []
    host.isolation.removed.set()
    await host.until(lambda: len(host.isolation.attached) == 1)
    await host.until(lambda: host.isolation.passes == passes + 1)


async def test_a_workload_with_udp_ports_is_asked_of_the_node_as_any_other(host: Any) -> None:
    host.want(listening(host), listening(host, 2, protocol="UDP"))
    await host.until(lambda: len(host.running()) == 2)
    assert not {"w1", "w2"} & {*hosts(host, 1), *hosts(host, 2)}


async def test_names_that_its_template_gives_stay_when_neighbours_come(host: Any) -> None:
    aliases = [{"ip": "192.0.2.7", "hostnames": ["db", "db.example"]}]
    own = listening(host)
    own.spec.update(hostAliases=aliases, dnsConfig={"searches": ["a.example"]})
    alone = host.instance(2, hostAliases=aliases)
    host.want(own, alone, listening(host, 3))
    await host.until(lambda: len(host.running()) == 3)
    line = "192.0.2.7\tdb\tdb.example\n"
    assert (home(host) / "hosts").read_text().endswith(line)
    assert "w3-1-0" in hosts(host)
    assert (home(host) / "resolv.conf").read_text().endswith("a.example\n")
    without = host.log_dir.with_name("volumes") / host.key(2).text / "hosts"
    assert without.read_text().endswith(line)


async def test_a_replica_that_is_known_by_its_number_finds_its_full_name(host: Any) -> None:
    own = listening(host)
    own.spec["identity"] = "Number"
    host.want(own, listening(host, 2))
    await host.until(lambda: len(host.running()) == 2)
    full = "w1-0.w1.shop.svc.cluster.local"
    assert f"\t{full} w1-0\n" in (home(host) / "hosts").read_text()
    assert "w1-0" in hosts(host, 2)
    assert full not in hosts(host, 2)


async def test_those_that_begin_together_share_an_update_of_the_hosts_files(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """The rules are held back until all ten are attached."""
    put, write, written = host.isolation.put, Networks._write_hosts, []

    async def load(attached: Any, policies: Any) -> bool:
        if attached:
            await all_attached.wait()
        return bool(await put(attached, policies))

    def counted(networks: Networks, neighbours: Any) -> None:
        written.append(len(neighbours))
        write(networks, neighbours)

    all_attached = asyncio.Event()
    networks = host.agent._networks
    monkeypatch.setattr(host.isolation, "put", load)
    monkeypatch.setattr(Networks, "_write_hosts", counted)
    host.want(*(listening(host, number) for number in range(1, 11)))
    await host.until(lambda: len(networks._records) == 10, 30)
    all_attached.set()
    await host.until(lambda: len(host.running()) == 10, 30)
    assert written == [10]
    assert "w10-1-0" in hosts(host, 1)


async def test_a_container_is_created_while_the_rules_load_and_starts_after_them(
    host: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    put, loading, go_on = host.isolation.put, [], asyncio.Event()

    async def held(attached: Any, policies: Any) -> bool:
        if attached:
            loading.append(bool(host.machine.records))
            await go_on.wait()
        return bool(await put(attached, policies))

    monkeypatch.setattr(host.isolation, "put", held)
    monkeypatch.setattr(host.runtime, "create", _after(lambda: bool(loading), host, host.runtime.create))
    host.want(listening(host))
    await host.until(lambda: host.count("create") == 1)
    await asyncio.sleep(5)
    assert (loading, host.count("start")) == ([False], 0)
    go_on.set()
    await host.until(lambda: host.status().phase == "Running")


def _after(condition: Callable[[], bool], host: Any, call: Any) -> Any:
    async def later(*arguments: Any) -> Any:
        await host.until(condition)
        return await call(*arguments)

    return later


async def test_those_that_are_attached_together_share_one_load_of_the_rules(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Their links are made one after the other, and all are there before the first container is."""
    attach, put, loaded, in_turn = host.links.attach, host.isolation.put, [], asyncio.Lock()

    async def slowly(*arguments: Any, own: bool) -> Any:
        async with in_turn:
            await asyncio.sleep(0.1)
            return await attach(*arguments, own=own)

    async def load(attached: Any, policies: Any) -> bool:
        loaded.append(len(attached))
        return bool(await put(attached, policies))

    monkeypatch.setattr(host.links, "attach", slowly)
    monkeypatch.setattr(host.isolation, "put", load)
    monkeypatch.setattr(host.runtime, "create", _after(lambda: len(host.links.attached) == 5, host, host.runtime.create))
    host.want(*(listening(host, number) for number in range(1, 6)))
    await host.until(lambda: len(host.running()) == 5, 30)
    assert [count for count in loaded if count] == [5]


async def test_a_new_link_goes_when_its_rules_cannot_be_loaded_and_one_in_use_stays(
    host: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def refuse(attached: Any, policies: Any) -> bool:
        raise ContainerFailed("nft: out of memory")

    host.want(listening(host))
    await host.until(lambda: host.status().phase == "Running")
    await host.restart_agent()
    with monkeypatch.context() as broken:
        broken.setattr(host.isolation, "put", refuse)
        host.machine.finish(host.id(), 1)
        host.want(listening(host), listening(host, 2))
        await host.until(lambda: host.status(1).reason == host.status(2).reason == "NetworkUnavailable")
        assert (list(host.links.attached), host.running()) == ([host.key().text], set())
    await host.until(lambda: len(host.running()) == 2, 30)
    assert len(host.isolation.attached) == 2
