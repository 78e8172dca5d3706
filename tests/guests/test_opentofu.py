"""OpenTofu with the provider for Kubernetes converges."""

import os
import shutil
import subprocess
from pathlib import Path

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.guests.tenant import MANIFESTS

PROGRAMS = ROOT / ".setup/opentofu"


def test_a_second_plan_is_empty(cluster: Cluster, tmp_path: Path) -> None:
    shutil.copy(MANIFESTS / "main.tf", tmp_path)
    environment = os.environ | {"KUBE_CONFIG_PATH": str(cluster.directory / "kubeconfig"), "TF_CLI_CONFIG_FILE": os.devnull}

    def tofu(*arguments: str) -> None:
        command = [str(PROGRAMS / "bin/tofu"), *arguments, "-no-color"]
        done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr

    tofu("init", f"-plugin-dir={PROGRAMS}/plugins")
    try:
        for version in ("first", "second"):
            tofu("apply", "-auto-approve", f"-var=word={version}")
            tofu("plan", "-detailed-exitcode", f"-var=word={version}")
            assert cluster.veil("exec", "tofu-set-0", "--", "printenv", "WORD").stdout == f"{version}\n"
    finally:
        tofu("destroy", "-auto-approve", "-var=word=none")
