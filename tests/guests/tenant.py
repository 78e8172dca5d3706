"""Acts as the tenant whose programs run at the lenders."""

from pathlib import Path

from tests.e2e.cluster.dev_cluster import PATIENCE, PATIENCE_S, Cluster
from tests.waiting import blocking_until

MANIFESTS = Path(__file__).with_name("manifests")


class Tenant:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._applied: list[str] = []

    def apply(self, name: str) -> None:
        """Applies a file of `manifests/`, which has to need no warning."""
        self._applied.append(file := str(MANIFESTS / f"{name}.yaml"))
        said = self.cluster.veil("apply", "-f", file).stderr
        assert "warning" not in said.lower(), said

    def remove_all(self) -> None:
        for file in reversed(self._applied):
            self.cluster.veil("delete", "-f", file, "--ignore-not-found")

    def roll_out(self, workload: str) -> None:
        self.cluster.veil("rollout", "status", workload, "--timeout", PATIENCE)

    def run(self, pod: str, script: str, *options: str) -> str:
        return self.cluster.veil("exec", pod, *options, "--", "bash", "-ec", script).stdout.strip()

    def until_it_prints(self, wanted: str, pod: str, script: str, *options: str) -> None:
        blocking_until(lambda: wanted in self.run(pod, f"({script}) 2>&1 || true", *options), PATIENCE_S, every_s=1)

    def log_at_the_end(self, pod: str, phase: str = "Succeeded") -> str:
        """Waits for the end of a single Pod, and returns its log."""
        ends = ("Succeeded", "Failed")
        blocking_until(lambda: self.cluster.get("pod", pod)["status"]["phase"] in ends, 2 * PATIENCE_S, every_s=1)
        log = self.cluster.veil("logs", pod).stdout
        assert self.cluster.get("pod", pod)["status"]["phase"] == phase, log
        return log

    def address_of(self, pod: str) -> str:
        return str(self.cluster.get("pod", pod)["status"]["podIP"])
