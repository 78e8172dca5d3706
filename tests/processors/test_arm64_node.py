"""An emulated arm64 machine joins a cluster of x86-64 nodes, takes a seat in its committee, and wins a replica.

Its replica is a plain process: under this emulation, runc cannot start programs for arm64. The machine has to be idle:
an emulated evaluation that shares its core takes longer than a round waits.
"""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.ports import free_port
from tests.e2e.cluster import rotation
from tests.e2e.cluster.dev_cluster import Cluster, new_cluster
from tests.processors import arm64
from tests.upgrade.user import apply, instances, wait_for, workload
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(3000)]

NAME = "arm"
EMULATED_S = 300.0
"""The emulated node has this long for a step. It computes some twenty times slower."""

SHARED_SETTINGS = ("VEIL_CHAIN_RPC", "VEIL_CONTRACT_", "VEIL_PRESET", "VEIL_KEY_EPOCHS", "VEIL_FINALITY", "VEIL_SERVICES_LISTEN")


@dataclass(frozen=True)
class ArmMachine:
    directory: Path

    def veil(self, *words: str) -> str:
        done = arm64.on_arm64("-m", "veil", *words, "--dir", str(self.directory))
        assert done.returncode == 0, done.stderr
        return done.stdout

    def ask(self, cluster: Cluster, *words: str) -> Any:
        """Returns what its API answers to the faster command of x86-64; None while it does not."""
        done = cluster.veil(
            "--kubeconfig", str(self.directory / "api/kubeconfig"), *words, "-o", "json", check=False, timeout_s=600
        )
        return json.loads(done.stdout) if done.stdout else None

    def conditions(self, cluster: Cluster) -> dict[str, dict[str, str]]:
        node = self.ask(cluster, "get", "node", NAME) or {}
        return {entry["type"]: entry for entry in node.get("status", {}).get("conditions", ())}

    @contextmanager
    def running(self) -> Iterator[None]:
        command = [arm64.PYTHON, "-m", "veil", "node", "run", "--dir", self.directory]
        with (self.directory / "output.log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as node:
            try:
                yield
            finally:
                node.terminate()
                print(*Path(log.name).read_text().splitlines()[-40:], sep="\n")


def join(cluster: Cluster, folder: Path) -> ArmMachine:
    """Takes the steps of docs/how-to/run-a-node.md."""
    lines = (Path(cluster.members["node-1"]["directory"]) / "node.env").read_text().splitlines()
    own = ["VEIL_RUNTIME=process", "VEIL_API_LISTEN=127.0.0.1:0"]
    (folder / "node.env").write_text("\n".join([*(line for line in lines if line.startswith(SHARED_SETTINGS)), *own]) + "\n")
    machine = ArmMachine(folder / NAME)
    assert arm64.on_arm64("-m", "veil", "evaluator", "install").returncode == 0
    made = json.loads(
        machine.veil("node", "init", "--registry", str(folder / "node.env"), "--name", NAME, "--lend", "50%", "-o", "json")
    )
    # The node names its address itself, because QEMU lacks the call by which it would find it.
    settings, address = machine.directory / "node.env", f"/ip4/127.0.0.1/tcp/{free_port()}"
    kept = [line for line in settings.read_text().splitlines() if not line.startswith("VEIL_LIBP2P_")]
    settings.write_text("\n".join([*kept, f"VEIL_LIBP2P_LISTEN={address}", f"VEIL_LIBP2P_ANNOUNCE={address}"]) + "\n")
    cluster.ask_chain("anvil_setBalance", made["account"], hex(10**20))
    machine.veil("node", "register")
    cluster.govern("node", "approve", made["peer"])
    return machine


def give_seat(cluster: Cluster, machine: ArmMachine, folder: Path) -> None:
    """Replaces node-3 in the committee."""
    entries = [rotation.key(cluster, "classes", *rotation.PLAIN, at=name).stdout for name in ("node-1", "node-2")]
    (folder / "committee.yaml").write_text(rotation.HEAD + "".join(entries) + machine.veil("key", "classes", *rotation.PLAIN))
    dealt = rotation.hold(cluster, folder / "committee.yaml")
    rotation.as_admin(cluster, "publish", dealt["directory"])
    eventually(lambda: machine.conditions(cluster)["NextKeysReady"]["reason"] == "Prepared", timeout_s=EMULATED_S, every_s=5)
    eventually(
        lambda: all(rotation.condition(cluster, name, "NextKeysReady") == "Prepared" for name in cluster.members), timeout_s=120
    )
    rotation.as_admin(cluster, "activate", str(dealt["epoch"]))
    eventually(lambda: machine.conditions(cluster)["FheReady"]["reason"] == "InClass", timeout_s=EMULATED_S, every_s=5)


def test_it_joins_takes_a_seat_and_wins_a_replica() -> None:
    with new_cluster() as cluster:
        folder = cluster.directory.parent
        machine = join(cluster, folder)
        with machine.running():
            eventually(lambda: "NextKeysReady" in machine.conditions(cluster), timeout_s=EMULATED_S, every_s=5)
            give_seat(cluster, machine, folder)
            assert machine.conditions(cluster)["FheReady"]["message"].startswith("the kernel for NEON evaluates")

            cluster.dev("stop", "node-2")  # every decision now needs the bytes and the share of arm64
            apply(cluster, workload("greeter", placement={"nodeSelector": {"kubernetes.io/arch": "arm64"}}))
            eventually(
                lambda: [status.get("node") for status in instances(cluster, "greeter").values()] == [NAME],
                timeout_s=EMULATED_S,
                every_s=5,
            )
            wait_for(cluster, "greeter")
            (instance,) = instances(cluster, "greeter")
            audit = cluster.veil("audit", instance, at="node-1", check=False).stdout
            print(audit)
            assert "bit for bit what 2 of 3 members signed" in audit
            cluster.veil("delete", "workload", "greeter")
