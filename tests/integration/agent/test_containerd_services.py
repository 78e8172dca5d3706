"""Real containers find each other by their workload's name, through the process that serves them."""

import asyncio
import shutil
import time
from collections.abc import AsyncIterator, Iterable
from ipaddress import IPv4Address

import pytest

from tests.integration.agent.containerd_machine import PLUGINS, Machine, serving
from tests.waiting import ENOUGH_S
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.host.agent.network.firewall import Attached, gateway_of
from veil.host.agent.network.networks import networks_in
from veil.host.services.addresses import POOL
from veil.host.services.state import Replica, ServedInstance, Service, ServiceBackend, Space
from veil.host.services.supervisor import CarrierSupervisor
from veil.host.services.tickets import issue_ticket
from veil.model.wire.codec import encode

CLUSTER = ClusterId(b"c" * 32)

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]


@pytest.fixture
async def services(machine: Machine) -> AsyncIterator[CarrierSupervisor]:
    """Of the machine's agent, which is begun anew with it."""
    Identity.generate().save(machine.directory / "peer.key")
    address = str(gateway_of(machine.subnet))
    running = CarrierSupervisor(
        machine.directory, address=address, listen="127.0.0.1:0", cgroup=f"{machine.private.cgroup_parent}/services"
    )

    def tell(attached: Iterable[Attached]) -> None:
        running.tell(
            ServedInstance(
                address=str(one.address),
                namespace=one.namespace,
                names=one.names,
                own=one.own,
                instance=one.instance,
                ports=one.listens,
            )
            for one in attached
        )

    await machine.agent.close()
    machine.networks = networks_in(machine.directory / "networks", subnet=machine.subnet, plugins=PLUGINS, tell=tell)
    machine.agent = machine.new_agent()
    await machine.agent.start()
    yield running
    running.tell([])
    await running.close()


async def test_a_container_finds_a_workload_by_its_name(machine: Machine, services: CarrierSupervisor) -> None:
    wanted = serving(1) | serving(2)
    first, second = wanted
    machine.agent.set_desired(wanted)
    await machine.until(lambda pids: len(pids) == 4)
    await services.sync()
    peer = Identity.load(machine.directory / "peer.key")
    services.learn(
        cluster=CLUSTER,
        members=[peer.peer_id],
        spaces=[
            Space(
                name="shop",
                id=second.object_id[:16],
                homes=(peer.peer_id,),
                ticket=encode(issue_ticket(peer, CLUSTER, second.object_id[:16], peer.peer_id, time.time())),
            )
        ],
        services=[
            Service(
                namespace="shop",
                name="w2",
                ports=(8080,),
                workloads=(
                    ServiceBackend(
                        name="w2",
                        object_id=second.object_id,
                        targets=(8080,),
                        ready=(Replica(peer.peer_id, second.generation, second.replica),),
                    ),
                ),
            )
        ],
        peer_addresses=[],
    )

    async def said(command: str) -> str:
        """Once it says something: the process has just begun. busybox' other programs find names only where there is a libc."""
        async with asyncio.timeout(ENOUGH_S):
            while True:
                done = await machine.runtime.exec(f"{first.text}-main", ["sh", "-c", command])
                if words := done.output.decode().split():
                    return " ".join(words)

    for name in ("w2", "w2.shop", "w2.shop.veil.internal", "w2-0.w2.shop"):
        address = (await said(f"nslookup -type=a {name} 2>/dev/null | grep -A1 Name:")).split()[-1]
        assert IPv4Address(address) in POOL
        assert await said(f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc {address} 8080 | tail -1") == "I am 2"
    await services.sync()
    assert services.problem == ""
