"""Three fresh machines without internet install the package, found a cluster, update and remove it (`make test-package`)."""

import asyncio
import json
import os
import re
from collections.abc import Sequence

import pytest

from tests.organisations.founders import Founders
from tests.package.machines import LOAD_IMAGE, DebianMachine, founders_with
from tests.package.systems import OLDER, RELEASED_DEB, TAR, WITH_PIP
from tests.upgrade.released import LAST
from veil import __version__

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(2 * 3600)]

SERVICES = "systemctl show --value --property MainPID veil-chain veil-node"

FOOTPRINT = r"""
ps -eo comm= | grep -vE '^(systemd|\(sd-|bash|ps|grep|sort|.*getty)' | sort
findmnt --list --noheadings --output TARGET | grep -v ^/run/credentials | sort
ip -oneline link | cut -d: -f2; ip route; ip netns
iptables-save | grep -E '^(-A|:\S+ -)'; nft list tables | grep -vE ' (filter|nat)$'
ctr namespaces list --quiet
"""
"""Lists processes, mounts, links, firewall rules and containerd's contents, without any help from Veil."""

DATA = """
veil apply -f - <<END
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: notes }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 64Mi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: notes }
spec:
  selector: { matchLabels: { app: notes } }
  template:
    metadata: { labels: { app: notes } }
    spec:
      nodeSelector: { kubernetes.io/hostname: clinic }
      terminationGracePeriodSeconds: 1
      volumes: [{ name: notes, persistentVolumeClaim: { claimName: notes } }]
      containers:
        - { name: main, image: "busybox:1.36", command: [sleep, 1d], volumeMounts: [{ name: notes, mountPath: /notes }] }
        - { name: second, image: "busybox:1.36", command: [sleep, 1d] }
END
veil wait deployment/notes --for=condition=Available --timeout 5m
veil exec deployment/notes -c main -- sh -c 'echo kept > /notes/first'
"""
READ_DATA = "for _ in $(seq 100); do veil exec deployment/notes -c main -- cat /notes/first && break; sleep 3; done"

GUEST = """
veil apply -f - <<END
apiVersion: v1
kind: Pod
metadata: { name: guest }
spec:
  nodeSelector: { kubernetes.io/hostname: lab }
  terminationGracePeriodSeconds: 1
  containers: [{ name: main, image: "busybox:1.36", command: [sleep, 1d], resources: { limits: { cpu: 50m, memory: 48Mi } } }]
END
veil wait pod/guest --for=condition=Ready --timeout 5m
"""
GUESTS_MEMORY = "veil exec pod/guest -- free -m | awk '/^Mem/ { print $2 }'"
"""Busybox asks sysinfo(2) for it."""

CONFIG_MAP = """echo '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "%s"}}' | veil apply -f -"""


def test_debian_13_installs_founds_updates_and_removes() -> None:
    async def story(founders: Founders, servers: Sequence[DebianMachine]) -> None:
        clinic, lab, city = servers
        await _install(clinic, lab, by_tar=city)
        footprints = [server.says(FOOTPRINT) for server in servers]
        await founders.found_three()
        await clinic.run(f"{LOAD_IMAGE} -n clinic")
        await founders.types(clinic.operator, "5. Use it").ends()
        await clinic.run(DATA)
        await clinic.run(GUEST)
        assert await clinic.run(GUESTS_MEMORY) == "48"
        await _check_health(servers)

        drop_in = await lab.operator.follow("how-to/run-a-node-as-a-service.md", "Change a unit")
        await lab.run(OLDER)
        await _refuse_a_wrong_setting(lab)
        await _update(lab, "Update", servers)
        assert await clinic.run(GUESTS_MEMORY) == "48"
        assert lab.says("systemctl show --property RestartUSec veil-node") == drop_in.strip() == "RestartUSec=2s"
        await _update(city, "On another system", servers)
        await clinic.run("veil delete pod/guest")

        await _remove_and_return(founders, clinic, footprints[0])
        await lab.follow("Delete the data too")
        await lab.run("apt purge veil")
        assert lab.says("ls -A /var/lib/veil") == ""
        await city.run("/opt/veil/uninstall")
        for server, footprint in zip(servers[1:], footprints[1:], strict=True):
            _check_removed(server, footprint)

    with founders_with(["13"] * 3) as (founders, servers):
        asyncio.run(story(founders, servers))


def test_debian_12_with_the_last_release_is_updated_with_its_data() -> None:
    """The first machine has that release's package. On the others pip has installed it, and the package takes that over."""

    async def story(founders: Founders, servers: Sequence[DebianMachine]) -> None:
        clinic, lab, city = servers
        clinic.receive(RELEASED_DEB, "released.deb")
        await clinic.run("(cd /srv/veil; apt install -c offline.conf /root/released.deb)")
        assert [server.says("veil --version") for server in servers] == [f"veil {LAST}"] * 3
        await founders.found_three(has_tunnel=False)
        for server in servers:
            await server.run(LOAD_IMAGE)
        await founders.types(clinic.operator, "5. Use it").ends()
        await clinic.run(DATA)
        await lab.run("sed -i s/^RestartSec=5/RestartSec=2/ /etc/systemd/system/veil-chain.service; touch /opt/veil/notes.txt")

        for server in servers:
            await _update(server, "Without internet", servers, blocks_pause=True)
            assert server.says("veil --version") == f"veil {__version__}"
            assert server.says("ps -o user:16= -C geth,cometbft").split() == ["veil-chain"] * 2
            assert server.says("systemctl is-enabled veil-chain veil-node").split() == ["enabled"] * 2
        assert city.says("/usr/local/bin/veil --version") == f"veil {__version__}"
        assert city.says("ls /etc/systemd/system/veil-*") == ""
        assert (
            lab.says("systemctl show --value --property RestartUSec veil-chain; ls /opt/veil/*.txt") == "2s\n/opt/veil/notes.txt"
        )
        await _check_health(servers)
        await founders.types(lab.operator, "5. Use it").ends()
        clinic.cut_power()
        clinic.boot()
        assert await clinic.run(READ_DATA) == "kept"

    with founders_with(["12", WITH_PIP, WITH_PIP]) as (founders, servers):
        asyncio.run(story(founders, servers))


async def _install(*servers: DebianMachine, by_tar: DebianMachine) -> None:
    for server in servers:
        before = os.times()
        await server.install()
        after = os.times()
        print(f"apt took {after.children_user + after.children_system - before.children_user - before.children_system:.0f} CPU s")
        assert server.says("command -v go gcc cc git pip") == ""
    names = "containerd runc containernetworking-plugins nftables iptables iproute2 xfsprogs catatonit"
    await by_tar.run(f"(cd /srv/veil; apt install -c offline.conf {names})")
    by_tar.receive(TAR, "veil.tar.gz")
    await by_tar.follow("On another system")


async def _check_health(servers: Sequence[DebianMachine]) -> None:
    for server in servers:
        checks = {
            check["check"]: check for check in json.loads(await server.run("veil doctor --dir /var/lib/veil -o json"))["checks"]
        }
        assert "installed, and start confined" in str(checks["gitops"])
        assert (checks["evaluator"]["state"], checks["FheReady"]["state"]) == ("ok", "ok")


async def _refuse_a_wrong_setting(server: DebianMachine) -> None:
    processes, program = server.says(SERVICES), server.says("stat -Lc %i /opt/veil/bin/python")
    await server.run("echo VEIL_NODE_QUOTA=many >> /var/lib/veil/node.env")
    refused = await server.operator.types("apt install ./veil.deb 2>&1", timeout_s=600)
    print(refused.out)
    assert refused.code != 0
    assert re.search(r"node.env:\d+: VEIL_NODE_QUOTA", refused.out)
    assert (server.says(SERVICES), server.says("stat -Lc %i /opt/veil/bin/python")) == (processes, program)
    await server.run("sed -i /^VEIL_NODE_QUOTA=many/d /var/lib/veil/node.env")


async def _update(server: DebianMachine, heading: str, servers: Sequence[DebianMachine], *, blocks_pause: bool = False) -> None:
    """Another organisation writes all the while, and no container of any machine may stop.

    ``blocks_pause``: a write may answer that the chain stands, as the page on upgrading allows.
    """
    containers, processes = [other.containers() for other in servers], server.says(SERVICES).split()
    assert all(containers)
    writer = next(other for other in servers if other is not server)
    updating, writes = asyncio.create_task(server.follow(heading)), []
    while not updating.done():
        writes.append(await writer.operator.types(CONFIG_MAP % f"{server.operator.name}-{len(writes)}"))
        await asyncio.wait([updating], timeout=2)
    errors = [write.err for write in writes if write.code]
    print(await updating, f"{len(errors)} of another organisation's {len(writes)} writes failed meanwhile", sep="\n")
    assert [error for error in errors if not (blocks_pause and "the chain stands" in error)] == []
    await writer.run(CONFIG_MAP % f"after-{server.operator.name}")
    assert not set(server.says(SERVICES).split()) & {"0", *processes}
    assert await servers[0].run("veil exec workload/hello -- wget -qO- http://hello:8080/") == "hello"
    assert [other.containers() for other in servers] == containers


async def _remove_and_return(founders: Founders, server: DebianMachine, footprint: str) -> None:
    assert server.says(FOOTPRINT) != footprint
    print(output := await server.follow("Remove"))
    for need in ("validators", "shares of key epoch", "only home node"):
        assert need in output
    _check_removed(server, footprint)
    await server.follow("Install")
    await founders.types(server.operator, "1. Found").ends()
    assert await server.run(READ_DATA) == "kept"


def _check_removed(server: DebianMachine, footprint: str) -> None:
    assert server.says(FOOTPRINT) == footprint
    assert server.says("find /opt /usr /etc -xdev -name '*veil*' ! -name '*.service.d'") == ""
