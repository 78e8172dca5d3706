"""Networks of Instances: real containers, namespaces, plugins and rules, counted on the machine."""

import asyncio
import os
import shutil
import signal
import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.ports import free_port
from tests.integration.agent.containerd_machine import PLUGINS, Machine, serving
from tests.waiting import ENOUGH_S, until
from veil.base.types import ReplicaKey
from veil.host.agent.network.networks import networks_in
from veil.host.agent.plan.network_spec import network_of

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]


async def get(address: str, port: int) -> str:
    """The last line of what it serves, once it does."""
    async with asyncio.timeout(ENOUGH_S):
        while True:
            try:
                reader, writer = await asyncio.open_connection(address, port)
                writer.write(b"GET / HTTP/1.0\r\n\r\n")
                answer = await reader.read()
                writer.close()
                return answer.decode().splitlines()[-1]
            except OSError:
                await asyncio.sleep(0.05)


def rules() -> str:
    """Those of nftables; iptables shows those that it made better itself."""
    commands = (["nft", "list", "ruleset"], ["iptables-save"])
    return "".join(subprocess.run(command, capture_output=True, text=True, check=True).stdout for command in commands)


def address_in(machine: Machine, key: ReplicaKey) -> str:
    hosts = Path(machine.networks.home(key.text), "hosts").read_text()
    (address,) = {line.split()[0] for line in hosts.splitlines() if line.endswith(f"w{int.from_bytes(key.object_id, 'big')}-1-0")}
    return address


async def test_instances_reach_each_other_by_address_and_the_node_by_its_published_port(machine: Machine) -> None:
    port = free_port()
    wanted = serving(1, port) | serving(2)
    first, second = wanted
    machine.agent.set_desired(wanted)
    await machine.until(lambda pids: len(pids) == 4)
    assert await get("127.0.0.1", port) == "I am 1"
    assert await get(address_in(machine, second), 8080) == "I am 2"
    ask = "printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc {0} {1} | tail -1"

    async def asked(of: ReplicaKey, address: str, at: int) -> str:
        done = await machine.runtime.exec(f"{of.text}-main", ["sh", "-c", ask.format(address, at)])
        return done.output.decode().strip()

    assert await asked(first, address_in(machine, second), 8080) == "I am 2"
    assert await asked(first, "127.0.0.1", 8081) == "I am beside"
    names = (await machine.runtime.exec(f"{first.text}-main", ["cat", "/etc/hosts"])).output.decode().split()
    assert {"localhost", "w1-1-0", "w2-1-0"} <= set(names)

    machine.agent.set_desired(serving(1, port))
    await machine.until(lambda pids: len(pids) == 2)
    async with asyncio.timeout(ENOUGH_S):
        while "w2-1-0" in (await machine.runtime.exec(f"{first.text}-main", ["cat", "/etc/hosts"])).output.decode():
            await asyncio.sleep(0.05)


async def test_an_address_outlives_its_containers_and_an_agent(machine: Machine) -> None:
    port = free_port()
    (key,) = wanted = serving(1, port)
    machine.agent.set_desired(wanted)
    await machine.until(lambda pids: len(pids) == 2)
    address, before = address_in(machine, key), await machine.pids()
    assert await get("127.0.0.1", port) == "I am 1"
    os.kill(before[f"{key.text}-main"], signal.SIGKILL)
    await machine.until(lambda pids: pids.get(f"{key.text}-main", 0) not in (0, before[f"{key.text}-main"]))
    assert (await get("127.0.0.1", port), await get(address, 8080)) == ("I am 1", "I am 1")

    await machine.agent.close()
    machine.networks = networks_in(machine.directory / "networks", subnet=machine.subnet, plugins=PLUGINS)
    machine.agent = machine.new_agent()
    await machine.agent.start()
    machine.agent.set_desired(wanted | serving(2))
    await machine.until(lambda pids: len(pids) == 4)
    (second,) = serving(2)
    assert address_in(machine, key) == address != address_in(machine, second)
    assert await get("127.0.0.1", port) == "I am 1"


async def test_nothing_is_left_of_a_network(machine: Machine) -> None:
    port = free_port()
    (key,) = wanted = serving(1, port)
    machine.agent.set_desired(wanted)
    await machine.until(lambda pids: len(pids) == 2)
    address = address_in(machine, key)
    assert f" {port} : {address} " in rules()
    machine.agent.set_desired({})
    await until(lambda: not machine.networks.instances(), every_s=0.05)
    assert address not in rules()
    assert str(machine.directory) not in Path("/proc/self/mountinfo").read_text()
    left = [path.name for path in (machine.directory / "networks" / "addresses").rglob("10.*")]
    assert left == []


@pytest.mark.parametrize("program", ["nft", "no-nft"])
async def test_a_network_that_was_begun_is_made_anew(machine: Machine, monkeypatch: pytest.MonkeyPatch, program: str) -> None:
    """A node was killed before it wrote down what it had attached, by a link or to the bridge of machines without nftables."""
    monkeypatch.setattr("veil.host.runtime.machine.nft.PROGRAM", program)
    port = free_port()
    wanted = {key: replace(one, own=True) for key, one in serving(1, port).items()}
    (key,) = wanted

    def killed(*_: Any) -> None:
        raise asyncio.CancelledError

    network = network_of(wanted[key].spec, machine.networks.home(key.text), "shop", ("w1",), own=True)
    assert network is not None
    with monkeypatch.context() as patch:
        patch.setattr("veil.host.agent.network.networks._write", killed)
        patch.setattr("veil.host.agent.network.networks.Networks._give_up", killed)
        with pytest.raises(asyncio.CancelledError):
            await machine.networks.prepare(network)
    (begun,) = (path.name for path in (machine.directory / "networks" / "addresses").rglob("10.*"))
    assert (f"{begun}:8080" in rules()) == (program != "nft"), "the plugins publish ports where there is no nftables"
    machine.agent.set_desired(wanted)
    await machine.until(lambda pids: len(pids) == 2)
    assert await get("127.0.0.1", port) == "I am 1"
    assert address_in(machine, key) != begun
    assert begun not in rules()
    assert len(list((machine.directory / "networks" / "addresses").rglob("10.*"))) == 1
