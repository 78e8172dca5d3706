"""A cluster goes through three key epochs with nobody at a keyboard, and places workloads all the while."""

import json
import os
import shutil
import signal
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster, chosen_runtime, restart_node
from tests.e2e.cluster.full_rounds import IN_A_ROUND
from tests.e2e.cluster.rotation import condition, key, own_status
from tests.waiting import eventually
from veil.secrecy.ceremony.unattended.process import COMMAND

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.plain,
    pytest.mark.timeout(1800),
    pytest.mark.skipif("VEIL_TEST_RENEWAL" not in os.environ, reason="it holds three ceremonies: `make test-renewal`"),
]

UP_TIMEOUT_S = 240.0
RENEWAL_TIMEOUT_S = 500.0


@pytest.fixture
def renewing() -> Iterator[Cluster]:
    """Three organisations with a standing consent, whose nodes accept no epoch on the chain's word. One has KEY_ADMIN."""
    directory = Path(tempfile.mkdtemp(prefix="veil-e2e-")) / "c"
    running, where = Cluster(directory, chosen_runtime()), ("--dir", str(directory))
    try:
        running.veil("dev", "up", "--nodes", "3", "--runtime", running.runtime, *where, timeout_s=UP_TIMEOUT_S)
        running.veil("dev", "stop", *where)
        for settings in directory.glob("nodes/*/node.env"):
            settings.write_text(settings.read_text().replace("VEIL_KEY_EPOCHS=any", "VEIL_KEY_EPOCHS=consented"))
        running.veil("dev", "start", *where, timeout_s=UP_TIMEOUT_S)
        administer(running, "registry", "role", "grant", "KEY_ADMIN", running.members["node-2"]["operator"])
        assert "RenewalOff" in running.veil("why", "keys").stdout
        for name in running.members:
            key(running, "renewal", "on", at=name)
        yield running
    finally:
        for log in sorted(directory.glob("nodes/*/node.log")):
            print(log.parent.name, *(line for line in log.read_text().splitlines() if ".renewal." in line), sep="\n")
        running.veil("dev", "down", *where, check=False)
        shutil.rmtree(directory.parent, ignore_errors=True)


def administer(cluster: Cluster, *command: str) -> None:
    cluster.veil(*command, "--dir", cluster.members["node-1"]["directory"], "--keystore", str(cluster.directory / "admin.key"))


def spend(cluster: Cluster, epoch: int) -> None:
    """Lowers the limit so that 80 % are used, until the renewal has begun: the real one takes 27,000 decisions."""
    shown = json.loads(key(cluster, "show", str(epoch), "-o", "json").stdout)
    used = shown["decisionsAllowed"] - shown["decisionsLeft"]
    assert {condition(cluster, name, "KeysRenewed") for name in cluster.members} == {"RenewalNotDue"}
    administer(cluster, "policy", "set", "--decisions-per-candidate", str(used * 5 // 4))
    eventually(lambda: list(cluster.directory.glob(f"nodes/*/sealing-keys/{epoch + 1}.key")), timeout_s=120, what="a report")
    administer(cluster, "policy", "set", "--decisions-per-candidate", "512")


def kill_dealer(cluster: Cluster, name: str) -> None:
    """Kills the node's dealer after it has signed its first steps."""
    node, attempt = psutil.Process(cluster.node(name)["pids"]["node"]), cluster.directory / "nodes" / name / "ceremony/attempt"
    eventually((attempt / "step-1").exists, timeout_s=180, what="a ceremony under way")
    (dealer,) = (child for child in node.children() if COMMAND[-1] in child.cmdline())
    dealer.send_signal(signal.SIGKILL)


def test_three_epochs_follow_each_other_while_workloads_are_placed(renewing: Cluster, manifest: Callable[..., Path]) -> None:
    took_s: list[float] = []

    def place() -> None:
        name, began_s = f"job-{len(took_s)}", time.monotonic()
        renewing.veil("apply", "-f", str(manifest(name, extra=f"{IN_A_ROUND}\n  confidential: true")))
        renewing.veil("rollout", "status", f"workload/{name}", "--timeout", PATIENCE)
        took_s.append(time.monotonic() - began_s)
        renewing.veil("delete", "workload", name, "--no-wait")

    def place_until(epoch: int) -> None:
        first, began_s = len(took_s), time.monotonic()
        while not all(own_status(renewing, name)["keyEpoch"].get("epoch") == epoch for name in renewing.members):
            assert time.monotonic() - began_s < RENEWAL_TIMEOUT_S, renewing.veil("why", "keys").stdout
            place()
        lasted_s = time.monotonic() - began_s
        for _ in range(4):
            place()
        print(f"epoch {epoch} after {lasted_s:.0f} s; seconds to place:", *(f"{one:.1f}" for one in took_s[first:]))

    renewing.veil("apply", "-f", str(manifest("lasting", extra=f"{IN_A_ROUND}\n  confidential: true")))
    renewing.veil("rollout", "status", "workload/lasting", "--timeout", PATIENCE)
    running = renewing.all_containers()
    place_until(1)

    loser = next(name for name in ("node-3", "node-2") if not running[name])
    node = psutil.Process(renewing.node(loser)["pids"]["node"])
    node.terminate()
    node.wait(UP_TIMEOUT_S)
    for path in (renewing.directory / "nodes" / loser).glob("journal.db*"):
        path.unlink()
    with restart_node(renewing, loser):  # the command waits for a share, which only the next epoch brings
        eventually((renewing.directory / "nodes" / loser / "sealing-keys/2.key").exists, timeout_s=120, what="a report")
        place_until(2)
    assert condition(renewing, loser, "FheReady") == "InClass"

    spend(renewing, 2)
    kill_dealer(renewing, "node-3")
    place_until(3)
    assert "the dealer's process ended with code -9" in (renewing.directory / "nodes/node-3/node.log").read_text()

    spend(renewing, 3)
    place_until(4)
    assert all(containers <= renewing.containers(name) for name, containers in running.items())
    renewing.veil("scale", "workload/lasting", "--replicas", "3")
    renewing.veil("rollout", "status", "workload/lasting", "--timeout", PATIENCE)
    shown = json.loads(key(renewing, "show", "4", "-o", "json").stdout)
    assert (shown["madeBy"], shown["threshold"], shown["organisationsToDecrypt"]) == ("SeveralDealers", 2, 2)
