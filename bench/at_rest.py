"""What a node holds at rest with one workload placed, in a committee and outside of one, and what Kubernetes' machines hold.

``python -m bench.at_rest RELEASE`` compares the members of this tree with those of a release, which rest beside them. With
``--founded`` it compares founders and their chains (:mod:`bench.chain.founders_at_rest`).

A fourth node joins a development cluster after its ceremony. One Deployment puts a replica on every node, then all are left
alone. RSS is of Veil's own processes and counts a shared page for each of them. PSS shares such pages out and includes
containerd, for Veil and for Kubernetes. Containers and their shims count for neither.

A node gains web3 when it first writes an object or reads a view, for example to mark a member down (``bench.chain.libraries``).
"""

import argparse
import asyncio
import json
import os
import statistics
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest.mock import patch

from bench.chain.founders_at_rest import compare_founders
from bench.footprint import Footprint, all_processes_of, footprints_by_name
from bench.joiner import add_node
from bench.orchestrators import Demand, KubernetesOrchestrator, VeilOrchestrator
from bench.rounds import PRODUCTION_KEYS, Cluster
from tests.upgrade.released import RELEASES, check_out
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.status import status_of

COUNTED_S = 20.0
"""For how long processor time is counted after the rest. Memory is read at the end."""

MIB_PER_MB = 1e6 / 2**20

Machine = Mapping[str, Footprint]
"""By process."""


def measure(rest_s: float, peer: KubernetesOrchestrator | None) -> dict[str, Any]:
    """Returns the fields that begin with ``idle_``."""
    with Cluster("containerd") as cluster:
        layout = Layout(cluster.directory)
        outsider = asyncio.run(add_node(layout))
        VeilOrchestrator(layout).start(Demand(replicas=len(layout.existing().nodes), cpu_milli=100, apart=True))
        theirs = Demand(replicas=len(peer.cluster.nodes) if peer else 0, cpu_milli=100, apart=True)
        if peer:
            peer.start(theirs)
        time.sleep(rest_s)
        nodes = {node["name"]: node for node in status_of(layout)["nodes"]}
        pids = {name: all_processes_of(node) | {"containerd": node["pids"]["containerd"]} for name, node in nodes.items()}
        machines = [peer.cluster.control, *peer.cluster.nodes] if peer else []
        found = footprints_by_name(pids | {f"kubernetes/{one.name}": one.pids() for one in machines}, COUNTED_S)
    fields = of_veil([found[name] for name in nodes if name != outsider], found[outsider])
    if peer:
        peer.remove(theirs)
        control, *others = (found[f"kubernetes/{one.name}"] for one in machines)
        fields |= {"idle_kubernetes_node_pss_mib": _pss_mib(others), "idle_kubernetes_control_pss_mib": _pss_mib([control])}
    by_process = {name: {part: _pss_mib([{part: one}]) for part, one in parts.items()} for name, parts in found.items()}
    return fields | {"idle_pss_mib_by_process": by_process, "idle_after_s": rest_s + COUNTED_S}


def of_veil(members: Sequence[Machine], outsider: Machine) -> dict[str, Any]:
    """Returns the means of the committee's ``members``, and the figures of the node outside of it."""
    return {
        "idle_cpu": _cpu_percent(members),
        "idle_rss_mb": _rss_mb(members),
        "idle_pss_mib": _pss_mib(members),
        "idle_outside_rss_mb": _rss_mb([outsider]),
        "idle_outside_pss_mib": _pss_mib([outsider]),
    }


def _own(node: Machine) -> list[Footprint]:
    return [one for name, one in node.items() if name != "containerd"]


def _cpu_percent(nodes: Sequence[Machine]) -> float:
    return round(statistics.mean(sum(one.cpu_percent for one in _own(node)) for node in nodes), 2)


def _rss_mb(nodes: Sequence[Machine]) -> int:
    return round(statistics.mean(sum(one.rss_mb for one in _own(node)) for node in nodes))


def _pss_mib(machines: Sequence[Machine]) -> int:
    """RSS stands in where PSS is hidden, so that the figure is never too small."""
    sums_mb = [sum(one.rss_mb if one.pss_mb is None else one.pss_mb for one in machine.values()) for machine in machines]
    return round(statistics.mean(sums_mb) * MIB_PER_MB)


def compare(ours: Layout, released: Layout, rest_s: float) -> dict[str, Any]:
    """Returns the means of both clusters' members, counted in the same seconds."""
    pids: dict[str, dict[str, int]] = {}
    for side, layout in (("ours", ours), ("released", released)):
        VeilOrchestrator(layout).start(Demand(replicas=len(layout.existing().nodes), cpu_milli=100, apart=True))
        pids |= {f"{side}/{node['name']}": all_processes_of(node) for node in status_of(layout)["nodes"]}
    time.sleep(rest_s)
    found = footprints_by_name(pids, COUNTED_S)
    our_members, theirs = ([found[name] for name in found if name.startswith(side)] for side in ("ours", "released"))
    return {
        "idle_cpu": _cpu_percent(our_members),
        "idle_released_cpu": _cpu_percent(theirs),
        "idle_cpu_vs_released": round(_cpu_percent(our_members) / _cpu_percent(theirs), 2),
        "idle_rss_mb": _rss_mb(our_members),
        "idle_released_rss_mb": _rss_mb(theirs),
    }


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.at_rest", description="A member at rest, beside one of a release.")
    parser.add_argument("release", choices=RELEASES, help="without --founded, only this tree's cluster has production keys")
    parser.add_argument("--founded", action="store_true", help="compare founders with their chains: processor time and traffic")
    parser.add_argument("--released-programs", metavar="PATH", help="VEIL_CHAIN_PROGRAMS for the release, if it has other builds")
    parser.add_argument("--rest", type=float, default=25.0, metavar="SECONDS", help="how long nodes are left alone first")
    options = parser.parse_args()
    if options.rest < 0:
        parser.error("--rest: at least 0")
    with ExitStack() as stack:
        source = check_out(options.release, Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="veil-release-"))))
        founded = ["--founded"] if options.founded else []
        with patch.dict(os.environ, {"VEIL_CHAIN_PROGRAMS": options.released_programs} if options.released_programs else {}):
            released = stack.enter_context(Cluster("containerd", founded, source=source))
        ours = stack.enter_context(Cluster("containerd", founded or PRODUCTION_KEYS))
        figures = compare_founders if options.founded else compare
        print(json.dumps(figures(Layout(ours.directory), Layout(released.directory), options.rest)))


if __name__ == "__main__":
    main()
