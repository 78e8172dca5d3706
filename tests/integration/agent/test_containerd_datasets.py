"""A real container reads a dataset and cannot write it, and the firewall and the carrier let it reach only a named workload."""

import asyncio
import json
import shutil
import time
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from tests.integration.agent.containerd_machine import PLUGINS, Machine, serving
from tests.waiting import until
from veil.base.identity import Identity
from veil.base.types import ClusterId, SystemClock
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.network.firewall import gateway_of
from veil.host.agent.network.networks import networks_in
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.datasets.admission import DatasetAdmission, WorkloadFacts
from veil.host.datasets.images import DatasetImages
from veil.host.datasets.site import DatasetFiles, DatasetSite
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.machine.mounts import mount_tmpfs, unmount
from veil.host.services.state import Replica, Service, ServiceBackend, Space
from veil.host.services.supervisor import CarrierSupervisor
from veil.host.services.tickets import issue_ticket
from veil.host.signatures.verifier import SignatureVerifier
from veil.model.wire.codec import encode
from veil.model.wire.objects import object_id
from veil.node.runtimes import _to_served_instance

CLUSTER = ClusterId(b"c" * 32)
OWNER = "0x" + "ab" * 20

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]


@pytest.fixture
def folder(tmp_path: Path) -> Iterator[Path]:
    """A dataset with another file system mounted in it."""
    below = tmp_path / "heart" / "scans"
    below.mkdir(parents=True)
    mount_tmpfs(below, 1 << 20)
    (below / "rows").write_text("patient 7\n")
    yield below.parent
    unmount(below)


@pytest.fixture
async def services(machine: Machine) -> AsyncIterator[CarrierSupervisor]:
    Identity.generate().save(machine.directory / "peer.key")
    cgroup = f"{machine.private.cgroup_parent}/services"
    running = CarrierSupervisor(machine.directory, address=str(gateway_of(machine.subnet)), listen="127.0.0.1:0", cgroup=cgroup)
    yield running
    running.tell([])
    await running.close()


def server(number: int) -> DesiredInstance:
    (one,) = serving(number).values()
    main = one.spec["containers"][0]
    return replace(one, key=one.key._replace(object_id=object_id("shop", one.workload)), spec={**one.spec, "containers": [main]})


def announce(services: CarrierSupervisor, peer: Identity, instances: list[DesiredInstance]) -> None:
    space = instances[0].key.object_id[:16]
    ticket = encode(issue_ticket(peer, CLUSTER, space, peer.peer_id, time.time()))
    backends = [
        ServiceBackend(name=one.workload, object_id=one.key.object_id, targets=(8080,), ready=(Replica(peer.peer_id, 1, 0),))
        for one in instances
    ]
    services.learn(
        cluster=CLUSTER,
        members=[peer.peer_id],
        spaces=[Space(name="shop", id=space, homes=(peer.peer_id,), ticket=ticket)],
        services=[Service(namespace="shop", name=one.name, ports=(8080,), workloads=(one,)) for one in backends],
        peer_addresses=[],
    )


async def test_a_program_on_a_dataset(machine: Machine, services: CarrierSupervisor, folder: Path) -> None:
    clock, files = SystemClock(), DatasetFiles(machine.directory, None)
    site = DatasetSite(files, clock)
    images = DatasetImages(machine.runtime, SignatureVerifier(machine.directory / "verified", Registries(), clock))
    facts = WorkloadFacts(owners=lambda workload: {OWNER}, called=lambda workload: "shop/w1", is_own=lambda workload: False)
    digest = await images.loaded(BUSYBOX_IMAGE, own=False)

    async def rules(**fields: object) -> None:
        heart = {"path": str(folder), "contact": "office", "owners": [OWNER], "images": [digest], "connectTo": ["shop/w2"]}
        files.rules.write_text(json.dumps({"datasets": {"heart": heart | fields}}))
        await site.sync()
        machine.agent.review_datasets()

    await rules(allow=["command"])
    await machine.agent.close()
    machine.networks = networks_in(
        machine.directory / "networks",
        subnet=machine.subnet,
        plugins=PLUGINS,
        tell=lambda all: services.tell(map(_to_served_instance, all)),
    )
    machine.datasets = DatasetGuard(DatasetAdmission(site, facts, images, clock, lambda dataset: ""), clock)
    machine.agent = machine.new_agent()
    await machine.agent.start()

    study, collector, other = server(1), server(2), server(3)
    main = {**study.spec["containers"][0], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    study = replace(study, spec={**study.spec, "containers": [main], "volumes": [{"name": "data", "dataset": {"name": "heart"}}]})
    machine.agent.set_desired({one.key: one for one in (study, collector, other)})
    await machine.until(lambda pids: len(pids) == 3, 120)
    await services.sync()
    announce(services, Identity.load(machine.directory / "peer.key"), [study, collector, other])

    async def run(inside: DesiredInstance, command: str) -> str:
        return (await machine.runtime.exec(f"{inside.key.text}-main", ["sh", "-c", command])).output.decode()

    async def reaches(source: DesiredInstance, address: str, wait_s: int = 1) -> bool:
        return "I am" in await run(source, f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w {wait_s} {address} 8080")

    async def until_reached(source: DesiredInstance, *addresses: str) -> None:
        deadline_s = time.monotonic() + 120
        for address in addresses:
            await until(partial(reaches, source, address, 5), deadline_s - time.monotonic(), every_s=0.1)

    def ways_to(one: DesiredInstance) -> tuple[str, str]:
        """Its link's address, which the firewall judges, and its service's, which the carrier does."""
        return machine.networks.addresses(one.key.text).own, services.addresses[f"shop/{one.workload}"]

    assert await run(study, "cat /data/scans/rows") == "patient 7\n"
    assert (await run(study, "touch /data/x /data/scans/x 2>&1")).count("Read-only") == 2

    await until_reached(study, "127.0.0.1", *ways_to(collector))
    await until_reached(collector, *ways_to(other))
    assert [await reaches(study, address) for address in ways_to(other)] == [False, False]
    assert [await reaches(collector, address) for address in ways_to(study)] == [False, False]
    with pytest.raises(OSError):  # noqa: PT011 - a timeout or a reset
        await asyncio.wait_for(asyncio.open_connection(ways_to(study)[0], 8080), 1)

    await rules(allow=["command", "incoming"])
    await until_reached(collector, *ways_to(study))
    assert [await reaches(other, address) for address in ways_to(study)] == [False, False]

    await rules(images=[])
    await machine.until(lambda pids: len(pids) == 2, 120)
    machine.agent.set_desired({})
    await machine.until(lambda pids: not machine.agent.statuses(), 120)
    assert (folder / "scans" / "rows").read_text() == "patient 7\n"
    assert [one.event.value for one in files.record.entries() if one.run] == ["start", "end"]
