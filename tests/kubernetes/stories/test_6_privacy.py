"""After all those stories, no other member has learned anything about the cluster's machines.

Each search has to find a planted trace, of a machine that does not exist, and nothing else.
"""

import json
from pathlib import Path

from bench.kubernetes.daemons import PODS
from tests.kubernetes.stories.member import NAME, ClusterOperator
from tests.kubernetes.stories.tenant import Tenant, on, workload
from tests.kubernetes.stories.traces import inner_packets, packets, traces_in
from tests.kubernetes.stories.waiting import until
from tests.storms.cluster import MESH_PORT

PLANTED = {"node-9", str(PODS[-2]), "0/9 nodes"}
PLANTED_TEXT = " ".join(sorted(PLANTED))
FILE_MAX_BYTES = 16 << 20
"""Larger files are evaluation keys, which the plain machines made before the cluster joined."""


def test_nothing_that_left_the_router_tells_of_machines(member: ClusterOperator) -> None:
    grounds = member.grounds
    call = {"jsonrpc": "2.0", "id": 1, "method": "web3_sha3", "params": [f"0x{PLANTED_TEXT.encode().hex()}"]}
    post = ["--header=Content-Type: application/json", f"--post-data={json.dumps(call)}", grounds.plain.chain.url]
    member.kubernetes.nodes[0].run("busybox", "wget", "-qO-", *post)

    found = until("the capture has a trace", lambda: (seen := traces_in(grounds.capture.read_bytes())) >= PLANTED and seen)
    assert found == PLANTED
    assert packets(grounds.capture, f"tcp port {MESH_PORT}")
    assert not inner_packets(grounds.capture)


def test_nothing_that_other_members_hold_tells_of_machines(member: ClusterOperator, tenant: Tenant) -> None:
    """The mesh is encrypted, so the capture cannot show what arrives: their answers, logs and files do."""
    tenant.apply(workload("planted", on(NAME), script=f"echo {' '.join(map(split, PLANTED))}; sleep 3600"))
    tenant.until_ready("planted", NAME)
    until("its output has arrived", lambda: "node-9" in tenant.veil("logs", "workload/planted"))
    tenant.look_around()

    found: dict[str, Path] = {}
    for machine in member.grounds.plain.machines:
        for file in (tenant.told, machine.log_file, *machine.node_directory.rglob("*")):
            found |= dict.fromkeys(traces_in(content(file)), file)
    assert found == dict.fromkeys(PLANTED, tenant.told)


def split(trace: str) -> str:
    """Returns it for a shell, in a form that is no trace: only what the pod prints is one."""
    return f"'{trace[:2]}''{trace[2:]}'"


def content(file: Path) -> bytes:
    try:
        return file.read_bytes() if file.is_file() and file.stat().st_size <= FILE_MAX_BYTES else b""
    except OSError:  # a running node removes files, and some are namespaces
        return b""
