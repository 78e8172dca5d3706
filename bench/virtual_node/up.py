"""Keeps both clusters running until Ctrl-C: `VEIL_TEST_CLUSTERS=FOLDER python -m bench.virtual_node.up`, as root.

Tests, the conformance suite and the measurement use them when they have that variable. FOLDER must be new, and gets the commands
`kubectl`, `helm` and `veil`. With `--code`, a second call gives the running clusters this checkout's present code.
"""

import argparse
import os
import shlex
import shutil
import tempfile
from contextlib import suppress
from pathlib import Path

from bench.kubernetes.image import CHECKOUT
from bench.virtual_node.clusters import KEPT, ClusterPair, unavailable
from bench.virtual_node.kept import attach, serve
from bench.virtual_node.machines import HOME, HOSTS, REAL_NODE, started
from tests.guardian.runs import begin
from tests.storms.machine import VEIL


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.virtual_node.up", description=__doc__)
    parser.add_argument("--hosts", type=int, choices=range(1, len(HOSTS) + 1), default=1, help="machines of other organisations")
    parser.add_argument(
        "--code", nargs="+", choices=["nodes", "chart"], help="restart Veil's nodes; install or upgrade the chart"
    )
    options = parser.parse_args()
    if why := unavailable() if os.environ.get(KEPT) else f"{KEPT} must name a folder":
        parser.error(why)
    directory = Path(os.environ[KEPT])
    if options.code:
        _replace_code(ClusterPair(attach(directory)), options.code)
    elif directory.exists():
        parser.error(f"{directory} exists already")
    else:
        _keep(directory, options.hosts)


def _keep(directory: Path, hosts: int) -> None:
    directory.mkdir(mode=0o700)
    try:
        with suppress(KeyboardInterrupt), tempfile.TemporaryDirectory() as nothing:
            begin(Path(nothing))
            with started(hosts) as machines:
                _write_commands(ClusterPair(machines), directory)
                print(f"==> both clusters run: see {directory}", flush=True)
                serve(machines, directory)
    finally:
        shutil.rmtree(directory)


def _write_commands(clusters: ClusterPair, directory: Path) -> None:
    facts = clusters.facts
    environment = clusters.environment | {"VEIL_KUBECONFIG": str(facts.veil / HOME / "node/api/kubeconfig")}
    entering = ["nsenter", f"--net=/run/netns/{facts.wires[REAL_NODE].namespace}", "env", *map("=".join, environment.items())]
    for name, program in (("kubectl", ["kubectl"]), ("helm", ["helm"]), ("veil", VEIL), ("inside", [])):
        (directory / name).write_text(f'#!/bin/sh\nexec {shlex.join([*entering, *program])} "$@"\n')
        (directory / name).chmod(0o700)
    (directory / "kubernetes").symlink_to(facts.kubernetes)
    (directory / "machines").symlink_to(facts.veil)


def _replace_code(clusters: ClusterPair, parts: list[str]) -> None:
    if "nodes" in parts:
        for name in clusters.accounts:
            clusters.machines.stop_node(name)
        clusters.machines.start(*clusters.accounts, checkout=CHECKOUT)
    if "chart" in parts:
        clusters.machines.load_code(CHECKOUT)
        clusters.install((clusters.installed() or {}) | {"image": clusters.machines.image()})


if __name__ == "__main__":
    main()
