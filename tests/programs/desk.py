"""Runs programs as a researcher does: in a home directory whose kubeconfig names one namespace."""

import os
import shutil
import subprocess
from pathlib import Path

from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster


class Desk:
    def __init__(self, cluster: Cluster, home: Path, namespace: str) -> None:
        self.home, self.namespace = home, namespace
        (home / ".kube").mkdir()
        kubeconfig = shutil.copy(cluster.directory / "kubeconfig", home / ".kube" / "config")
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(home), "KUBECONFIG": str(kubeconfig)}
        self.run("kubectl", "create", "namespace", namespace)
        self.run("kubectl", "config", "set-context", "--current", "--namespace", namespace)

    def start(self, *words: str | Path) -> subprocess.Popen[str]:
        """Both of its streams go to one pipe."""
        return subprocess.Popen(
            words, cwd=self.home, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def run(self, *words: str | Path, code: int = 0) -> str:
        """Returns all that the program printed, once it has ended with ``code``."""
        with self.start(*words) as program:
            try:
                said = program.communicate(timeout=PATIENCE_S)[0]
            except subprocess.TimeoutExpired:
                program.kill()
                said = program.communicate()[0]
        assert program.returncode == code, said
        return said
