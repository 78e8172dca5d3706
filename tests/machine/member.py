"""Makes the guest the fourth member of a cluster, by the manual. Chain and committee run outside, and take no workloads."""

import asyncio
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from tests.machine.disk import GUEST, HOST, typed
from tests.machine.guest import PATIENCE_S, Guest, lend_port
from tests.slowness import SLOWDOWN
from tests.waiting import eventually
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.settings import DevPlan
from veil.cli.dev_cluster.steps import Steps
from veil.cli.dev_cluster.up import up
from veil.cluster.chain.devchain import DevChain

OUTSIDE = {"VEIL_PRESET": "wan", "VEIL_LIBP2P_LISTEN": f"/ip4/{HOST}/tcp/0", "VEIL_NODE_TAINTS": "committee=only"}

CLAIMS = "/var/lib/veil/claims"
EXPORT, MOUNTED = "/srv/films", "/mnt/films"
COPIES, REPOSITORIES = "/srv/copies", "/srv/git"

SETTINGS = f"""
VEIL_PRESET=wan
VEIL_FINALITY=latest
VEIL_API_LISTEN=0.0.0.0:6443
VEIL_API_NAMES={GUEST}
VEIL_HOST_PORTS=8080
VEIL_NODE_LABELS=veil.dev/ask-freely=yes
VEIL_BACKUP_FOLDERS={COPIES}
VEIL_GIT_PATHS={REPOSITORIES}
VEIL_NFS_MOUNTS={GUEST}:{EXPORT}={MOUNTED}
"""

DISKS = f"""
mkdir -p {CLAIMS} {EXPORT} {MOUNTED} {COPIES} {REPOSITORIES}
echo '/dev/vdb {CLAIMS} ext4 nofail,x-systemd.device-timeout=0 0 0' >> /etc/fstab
fallocate -l 256M /swap; chmod 600 /swap; mkswap -q /swap; echo '/swap none swap sw 0 0' >> /etc/fstab
systemctl daemon-reload; mount -a; swapon -a
"""


def soon(check: Callable[[], Any], what: str) -> Any:
    return eventually(check, timeout_s=PATIENCE_S, what=what, every_s=2)


@dataclass(frozen=True, slots=True)
class User:
    """Works in a namespace through one node's API, from outside the guest."""

    kubeconfig: Path
    namespace: str

    def attempt(self, *arguments: str, given: str = "") -> subprocess.CompletedProcess[str]:
        verb, rest = (arguments[:2], arguments[2:]) if arguments[0] == "backup" else (arguments[:1], arguments[1:])
        return _veil(*verb, "-n", self.namespace, *rest, given=given, VEIL_KUBECONFIG=str(self.kubeconfig))

    def veil(self, *arguments: str, given: str = "") -> str:
        return _printed(self.attempt(*arguments, given=given))

    def apply(self, *objects: dict[str, Any]) -> None:
        self.veil("apply", "-f", "-", given="\n---\n".join(map(json.dumps, objects)))

    def shell(self, name: str, script: str) -> str:
        return self.veil("exec", f"workload/{name}", "--", "/bin/sh", "-c", script)

    def get(self, *what: str) -> Any:
        return json.loads(self.veil("get", *what, "-o", "json"))


class Member:
    """The guest as a node. ``stranger`` is another organisation, and ``operator`` has a namespace whose home is the guest."""

    def __init__(self, directory: Path) -> None:
        self.layout = Layout(directory / "c")
        self.guest = Guest(directory)
        self.stranger = User(self.layout.root / "kubeconfig", "default")
        self.operator = User(directory / "kubeconfig", "own")

    def found_cluster(self) -> None:
        asyncio.run(up(self.layout, DevPlan(nodes=3, runtime="process", settings=lambda _: OUTSIDE), Steps()))

    def join(self) -> None:
        record, guest = self.layout.existing(), self.guest
        lend_port(port := urlsplit(record.rpc_url).port)
        guest.write("node.env", f"VEIL_CHAIN_RPC=http://{HOST}:{port}\nVEIL_CONTRACT_ADDRESS={record.contract}\n{SETTINGS}")
        made = typed("run-a-node", "1. Make its directory").replace("~/node", "/var/lib/veil")
        made = made.replace("veil node init", "veil node init --lend whatever-is-free")  # test_share.py lends a share
        printed = guest.run(f"NAME=guest ADDRESS={GUEST}\n{made}")
        peer, account = (re.search(pattern, printed)[0] for pattern in (r"12D3KooW\w+", r"0x\w{40}"))
        asyncio.run(DevChain(self.layout.chain).fund(account))
        guest.run(DISKS + typed("run-a-node", "2. Register it"))
        self._administer("node", "approve", peer)
        guest.run(typed("run-a-node", "As a service"))
        self.wait_until_ready()
        guest.run(typed("run-a-node", "4. Check it"))
        self.operator.kubeconfig.write_text(guest.run("cat $VEIL_DIR/api/kubeconfig"))
        own = {"metadata": {"name": self.operator.namespace}, "spec": {"homePeers": [peer]}}
        self.operator.apply({"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", **own})

    def wait_until_ready(self) -> None:
        soon(lambda: self.guest.succeeds("curl -sf --unix-socket $VEIL_DIR/api.sock http://node/readyz"), "the node is ready")

    def restart(self) -> None:
        self.guest.run("systemctl restart veil-node")
        self.wait_until_ready()

    def doctor(self) -> dict[str, dict[str, str]]:
        return {one["check"]: one for one in json.loads(self.guest.attempt("veil doctor -o json").stdout)["checks"]}

    def unmet(self) -> dict[str, str]:
        """Returns the reason and message of each condition that the node reports as false."""
        conditions = self.operator.get("node", "guest")["status"]["conditions"]
        return {one["type"]: f"{one['reason']}: {one['message']}" for one in conditions if one["status"] != "True"}

    def _administer(self, *arguments: str) -> str:
        return _printed(_veil(*arguments, f"--dir={self.layout.node('node-1')}", f"--keystore={self.layout.root}/admin.key"))


def _veil(*arguments: str, given: str = "", **more: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "veil", *arguments]
    return subprocess.run(
        command, input=given, capture_output=True, text=True, timeout=PATIENCE_S * SLOWDOWN, env=os.environ | more
    )


def _printed(done: subprocess.CompletedProcess[str]) -> str:
    assert done.returncode == 0, f"{done.args[2:]} ended with {done.returncode}\n{done.stdout}\n{done.stderr}"
    return done.stdout.strip()
