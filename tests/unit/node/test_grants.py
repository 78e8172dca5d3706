"""What a machine has for whom, and that a replica's needs reach the node that is offered it."""

from pathlib import Path
from typing import Any

import pytest

from veil.agent.machine.consent import Consent
from veil.agent.volumes.nfs import NfsMounts
from veil.manifest.machine_needs import ENTRIES_MAX, needs_of, port_of, with_needs
from veil.node.grants import Grants
from veil.types import ObjectId
from veil.wire.codec import decode, encode
from veil.wire.objects import ContainerResources, Resources

OWN, OTHERS = ObjectId(bytes(32)), ObjectId(bytes([1]) * 32)
FILMS = "nfs 192.0.2.10:/films"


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
    found = with_needs(Resources(containers=main), template)
    assert needs_of(decode(encode(found), Resources)) == {"8080/TCP", "53/UDP", "/srv", FILMS, "hostPID"}
    assert found.total().memory_bytes == (64 << 20) + 5
    assert [port_of(need) for need in ("8080/TCP", "/TCP", FILMS, "hostPID")] == [8080, 0, 0, 0]
    assert with_needs(Resources(containers=main), asking()) == Resources(containers=main)


def test_more_needs_than_there_is_room_for_are_found_out_on_the_node() -> None:
    volumes = [{"hostPath": {"path": f"/srv/{number}"}} for number in range(40)]
    assert len(with_needs(Resources(containers={}), asking(volumes=volumes)).containers) == ENTRIES_MAX


@pytest.mark.parametrize(
    ("need", "own", "others"),
    [
        ("/srv", True, True),
        ("/srv/other", False, False),
        (FILMS, True, False),
        ("nfs 192.0.2.10:/books", False, False),
        ("80/TCP", True, False),
        ("8080/TCP", True, True),
        ("hostNetwork", True, True),
        ("hostPID", True, False),
    ],
)
def test_who_has_what(need: str, own: bool, others: bool) -> None:
    consent = Consent(network=True, ports=(range(8000, 9000),))
    nfs = NfsMounts([("192.0.2.10:/films", Path("/mnt/films"))])
    given = Grants(consent, paths=(Path("/srv"),), nfs=nfs, owns=lambda of: of == OWN)
    assert (given.has(OWN, need), given.has(OTHERS, need)) == (own, others)
