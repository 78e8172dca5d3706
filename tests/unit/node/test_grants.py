"""What a machine has for whom, and that a replica's needs reach the node that is offered it."""

from pathlib import Path
from typing import Any

import pytest

from veil.base.types import ObjectId
from veil.host.agent.machine.consent import Consent
from veil.host.agent.volumes.nfs import NfsMounts
from veil.model.manifest.machine_needs import needs_of
from veil.model.released.resources import ENTRIES_MAX
from veil.model.wire.codec import decode
from veil.model.wire.forms import write_resources
from veil.model.wire.needs import ContainerResources, MachineNeeds
from veil.model.wire.objects import Resources
from veil.node.grants import Grants

OWN, OTHERS = ObjectId(bytes(32)), ObjectId(bytes([1]) * 32)
FILMS = "192.0.2.10:/films"


def asking(**template: Any) -> dict[str, Any]:
    return {"containers": [{"name": "main"}], **template}


def test_needs_travel_with_the_figures() -> None:
    ports = [
        {"containerPort": 80, "hostPort": 8080},
        {"containerPort": 53, "hostPort": 53, "protocol": "UDP"},
        {"containerPort": 1},
    ]
    volumes = [{"hostPath": {"path": "/srv"}}, {"nfs": {"server": "192.0.2.10", "path": "/films"}}, {"emptyDir": {}}]
    template = asking(containers=[{"name": "main", "ports": ports}], volumes=volumes, hostPID=True, hostNetwork=False)
    main = {"main": ContainerResources(cpu_milli=100, memory_bytes=64 << 20)}
    needs = MachineNeeds(ports=((53, "UDP"), (8080, "TCP")), directories=("/srv",), nfs=(FILMS,), shared=("hostPID",))
    for extensible, surplus_bytes in ((True, 0), (False, 5)):
        found = decode(write_resources(Resources(containers=main, needs=needs_of(template)), extensible=extensible), Resources)
        assert (found.containers, found.needs) == (main, needs)
        assert found.total().memory_bytes == (64 << 20) + surplus_bytes
    assert needs_of(asking()) == MachineNeeds()


@pytest.mark.parametrize(("extensible", "carried"), [(True, 40), (False, ENTRIES_MAX - 1)])
def test_needs_without_room_in_the_released_form_are_found_out_on_the_node(extensible: bool, carried: int) -> None:
    needs = needs_of(asking(volumes=[{"hostPath": {"path": f"/srv/{number}"}} for number in range(40)]))
    written = write_resources(Resources(containers={}, needs=needs), extensible=extensible)
    assert len(decode(written, Resources).needs.directories) == carried


@pytest.mark.parametrize(
    ("need", "own", "others"),
    [
        (MachineNeeds(), True, True),
        (MachineNeeds(directories=("/srv",)), True, True),
        (MachineNeeds(directories=("/srv", "/srv/other")), False, False),
        (MachineNeeds(nfs=(FILMS,)), True, False),
        (MachineNeeds(nfs=("192.0.2.10:/books",)), False, False),
        (MachineNeeds(ports=((80, "TCP"), (8080, "TCP"))), True, False),
        (MachineNeeds(ports=((8080, "TCP"),)), True, True),
        (MachineNeeds(shared=("hostNetwork",)), True, True),
        (MachineNeeds(shared=("hostPID",)), True, False),
    ],
)
def test_who_has_what(need: MachineNeeds, own: bool, others: bool) -> None:
    consent = Consent(network=True, ports=(range(8000, 9000),))
    nfs = NfsMounts([("192.0.2.10:/films", Path("/mnt/films"))])
    given = Grants(consent, paths=(Path("/srv"),), nfs=nfs, owns=lambda of: of == OWN)
    assert (given.has(OWN, need), given.has(OTHERS, need)) == (own, others)
