"""How much later a Pod starts on Veil than on the cluster's real node: `make bench-virtual-node`.

The time runs from the request that creates a Pod until a watch shows it ready. Each pair has one Pod on either node, one after
the other, in alternating order. A server is placed; a short Pod runs in the pool. The first pair of each is not counted.
"""

import argparse
import json
import os
import sys
import time
from contextlib import redirect_stdout
from statistics import median

from bench.virtual_node.clusters import NODE, ClusterPair, a_pod, cluster_pair, is_ready, unavailable
from bench.virtual_node.machines import REAL_NODE
from tests.kubernetes.stories.waiting import DEADLINE_S, until
from veil.base.types import Obj
from veil.client.kinds import PODS, WORKLOADS
from veil.features.virtual_node.kinds import remote_name

LATER_MAX_S = 1.5
POOL = {"enabled": True, "slot": {"cpu": "500m", "memory": "512Mi"}, "minSlots": 1, "maxSlots": 1}
RESTART_POLICIES = {"server": "Always", "short": "Never"}


def start_s(clusters: ClusterPair, namespace: str, pod: Obj, node: str) -> float:
    """Returns how long the Pod took to start on ``node``, once it is gone again."""
    name = pod["metadata"]["name"]
    with clusters.api() as api:
        began_s = time.monotonic()
        since = api.create(PODS, pod, namespace)["metadata"]["resourceVersion"]
        changes = api.watch(PODS, namespace, since=since, fields=f"metadata.name={name}", timeout_s=DEADLINE_S)
        ready = next(change.object for change in changes if is_ready(change.object))
        taken_s = time.monotonic() - began_s
        assert ready["spec"]["nodeName"] == node
        tasks = {one["metadata"]["name"] for one in clusters.in_veil(WORKLOADS) if "taskPool" in one.get("status", {})}
        assert (remote_name(ready["metadata"]["uid"]) in tasks) == (node == NODE and pod["spec"]["restartPolicy"] == "Never")
        api.delete(PODS, name, namespace)
        until(f"{name} is gone", lambda: not api.list(PODS, namespace)["items"])
    return taken_s


def measure(clusters: ClusterPair, pairs: int) -> Obj:
    """Returns all fields. Times are medians."""
    clusters.install({"pool": POOL})
    fields: Obj = {"pairs": pairs, "cores": len(os.sched_getaffinity(0)), "load_average": round(os.getloadavg()[0], 2)}
    with clusters.namespace() as namespace:
        for kind, policy in RESTART_POLICIES.items():
            times_s: dict[str, list[float]] = {NODE: [], REAL_NODE: []}
            for number in range(pairs + 1):
                for node in sorted(times_s, reverse=bool(number % 2)):
                    pod = a_pod(f"{kind}-{number}-{node}", on_veil=node == NODE, restartPolicy=policy)
                    times_s[node].append(start_s(clusters, namespace, pod, node))
            ours, theirs = times_s[NODE][1:], times_s[REAL_NODE][1:]
            later_s = [round(one - other, 2) for one, other in zip(ours, theirs, strict=True)]
            medians = {"veil": ours, "real": theirs, "later": later_s}
            fields |= {f"{kind}_{name}_s": round(median(values), 2) for name, values in medians.items()}
            fields[f"{kind}_later_s_by_pair"] = later_s
    return fields | {"missed": [kind for kind in RESTART_POLICIES if fields[f"{kind}_later_s"] > LATER_MAX_S]}


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.virtual_node", description=__doc__)
    parser.add_argument("--pairs", type=int, default=8, help="how many pairs of each kind")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    options = parser.parse_args()
    if why := unavailable() if options.pairs > 0 else "--pairs: at least 1":
        parser.error(why)
    with redirect_stdout(sys.stderr), cluster_pair() as clusters:
        fields = measure(clusters, options.pairs)
    print(json.dumps(fields) if options.json else "\n".join(f"{name:24}{value}" for name, value in fields.items()))
    return bool(fields["missed"])


if __name__ == "__main__":
    sys.exit(main())
