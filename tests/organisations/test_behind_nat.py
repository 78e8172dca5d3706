"""Three organisations that others cannot simply dial have one cluster (`make test-nat`): what is placed, read and entered there.

One is behind a router that translates addresses, one listens on IPv6 alone, one has a firewall.
"""

import asyncio
import json
import re
from contextlib import AbstractContextManager

import pytest

from bench.mesh.nat_wires import NatWires, ipv6_of, lacks, nat_wires
from tests.storms.cluster import MESH_PORT, Cluster, found, machines
from tests.storms.machine import Machine
from veil.host.runtime.daemon import why_unavailable

WHY_NOT = why_unavailable() or lacks()
pytestmark = pytest.mark.skipif(bool(WHY_NOT), reason=f"needs machines of its own: {WHY_NOT}")

HOME, SIX, WALLED = NAMES = ("home", "six", "walled")
FOUND_S = 60.0
TRIED_S = 90.0
"""Until each has been told whether others reach it."""

HELLO = """
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: hello, namespace: default}
spec:
  replicas: 3
  placement: {policy: Spread}
  template:
    containers:
      - name: hello
        image: %s
        command:
          - /bin/sh
          - -c
          - |
            trap "exit 0" TERM
            mkdir -p /tmp/www && echo "$VEIL_NODE" > /tmp/www/index.html && httpd -p 8080 -h /tmp/www
            while true; do echo "hello from $VEIL_NODE"; sleep 1; done
        ports: [{containerPort: 8080}]
        resources: {requests: {cpu: 10m, memory: 16Mi}}
"""


def network() -> AbstractContextManager[NatWires]:
    return nat_wires("home", "open", "firewall")


@pytest.mark.timeout(900)
def test_each_is_a_full_member() -> None:
    with machines(NAMES, network) as cluster:
        asyncio.run(_live(cluster))


async def _live(cluster: Cluster) -> None:
    six = cluster.machines[1]
    six.service = ["env", f"VEIL_LIBP2P_LISTEN={_listens(six)}", "VEIL_SERVICES_LISTEN=[::]:4002", *six.service]
    await found(cluster, preset="lan")
    manifest = cluster.directory / "hello.yaml"
    manifest.write_text(HELLO % cluster.image)
    await _said(cluster.machines[2], "apply", "-f", str(manifest))
    for machine in reversed(cluster.machines):  # first where it was applied: others read the block a moment later
        await _said(machine, "wait", "workload/hello", "--for=condition=Available", "--timeout", "120s")
    instances = json.loads(await _said(six, "get", "instances", "-o", "json"))["items"]
    where = {one["metadata"]["name"]: one["status"]["node"] for one in instances}
    assert sorted(where.values()) == sorted(NAMES)
    for machine in cluster.machines:
        logs = await _said(machine, "logs", "workload/hello", "--tail", "1")
        assert set(re.findall(r"hello from (\w+)", logs)) == set(NAMES)
        for instance, node in where.items():
            assert await _said(machine, "exec", instance, "--", "sh", "-c", "echo in $VEIL_NODE") == f"in {node}\n"
    await _find_each_other(six, where)
    await _is_told(cluster)


async def _find_each_other(six: Machine, where: dict[str, str]) -> None:
    """By name: some are dialled, some called back, and two meet at the third."""
    for instance, node in where.items():
        found = set[str]()
        async with asyncio.timeout(FOUND_S):
            while found != set(NAMES):
                answer = await six.veil("exec", instance, "--", "wget", "-qO-", "http://hello:8080/", timeout_s=30)
                found |= {answer.out.strip()} - {""}
        print(f"from {node}: {sorted(found)}")


def _listens(six: Machine) -> str:
    return f"/ip6/{ipv6_of(six.cable.wire)}/tcp/{MESH_PORT}"


async def _is_told(cluster: Cluster) -> None:
    """`veil doctor` says who is reached by whom, at each of them."""
    home, six, walled = cluster.machines
    expected = {
        home: f"ByNobody: {SIX} tried to reach this node",
        six: f"ByPeers: peers reach this node at {_listens(six)}: {HOME} and {WALLED} tried",
        walled: f"ByNobody: {SIX} tried to reach this node",
    }
    for machine, words in expected.items():
        async with asyncio.timeout(TRIED_S):
            while words not in (said := await _said(machine, "doctor")):
                await asyncio.sleep(1)
        assert f"without {SIX} they lose each other" in said
        assert "0 failed" in said


async def _said(machine: Machine, *command: str) -> str:
    answer = await machine.veil(*command, timeout_s=150)
    assert answer.code == 0, f"{machine.name}: veil {' '.join(command)}: {answer}"
    return answer.out
