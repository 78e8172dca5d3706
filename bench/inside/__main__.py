"""Probes Pods on a real Kubernetes and then on Veil, and writes the page of their differences: `make test-inside`."""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from functools import partial

from bench.inside.differences import compared, faults, page
from bench.inside.facts import Facts, Kubectl, probed
from bench.inside.later import happened
from bench.kubernetes.cluster import kubernetes, unavailable
from bench.kubernetes.image import CHECKOUT
from bench.kubernetes.machine import SEARCH_PATH
from bench.kubernetes.storage import add_storage
from bench.mesh.wires import wires
from tests.storms.machine import VEIL

PAGE = CHECKOUT / "docs/reference/inside-a-pod.md"
FACTS = CHECKOUT / ".artifacts/inside.json"


def facts_of(kubectl: Kubectl, seed: int) -> Facts:
    return probed(kubectl, seed) | happened(kubectl)


def on_veil(seed: int) -> Facts:
    with tempfile.TemporaryDirectory(prefix="veil-") as home:
        environment = os.environ | {"HOME": home, "PATH": SEARCH_PATH, "KUBECONFIG": f"{home}/dev/kubeconfig"}

        def run(*command: str) -> str:
            return subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True, check=True).stdout

        try:
            run(*VEIL, "dev", "up", "--nodes=2", f"--dir={home}/dev")
            return facts_of(partial(run, "kubectl"), seed)
        finally:
            run(*VEIL, "dev", "down", f"--dir={home}/dev")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.inside", description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="chooses the texts that are expanded")
    seed = parser.parse_args().seed
    if why := unavailable():
        parser.error(why)
    with wires() as network, kubernetes(network, nodes=1) as cluster:
        version = json.loads(cluster.kubectl("get", "--raw=/version"))
        add_storage(cluster)
        theirs = facts_of(cluster.kubectl, seed)
    comparisons = compared(theirs, on_veil(seed))
    FACTS.parent.mkdir(exist_ok=True)
    FACTS.write_text(json.dumps(comparisons, indent=1))
    if not (failed := faults(comparisons)):
        PAGE.write_text(page(comparisons, f"{version['major']}.{version['minor']}"))
    same = sum(not fact.differs for fact in comparisons)
    print(*failed, f"{FACTS} has all {len(comparisons)} values", f"{same} passed, {len(failed)} failed", sep="\n")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
