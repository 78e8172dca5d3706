"""What privacy costs a write: ``python -m bench.chain.writes [--pairs 30] [--dir DIR] [--json]``.

A founded cluster gets the same objects in two namespaces: sealed under hidden names, and with public names and templates. The
two take turns in going first. A time is that of one request to the owner's node, which answers once it has read the write back
from the chain. The chain is anvil, so no wait for a block hides a difference. Gas is that of all transactions with an event of
the namespace. Workloads have no replicas, so that no placement disturbs the next write. A time's ratio is the median over pairs.
"""

import argparse
import json
import os
import secrets
import statistics
import sys
import time
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

from web3 import HTTPProvider, Web3

from bench.apply import interrupt_once
from bench.rounds import Cluster
from veil.base.types import Obj
from veil.cli.dev_cluster.layout import ORGANISATIONS, Layout
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kinds import CORE_SECRETS, DEPLOYMENTS, NAMESPACES, WORKLOADS, Resource
from veil.model.wire.objects import namespace_id

SIDES = HIDDEN, PUBLIC = "Hidden", "Public"


class Cost(NamedTuple):
    time_s: float
    gas: int


def manifest(resource: Resource, metadata: Obj, version: str, *, sealed: bool) -> Obj:
    """Another ``version`` changes a variable of the template, or the Secret's value."""
    head = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata}
    container = {"name": "main", "image": "veil.dev/busybox:1", "env": [{"name": "VERSION", "value": version}]}
    pod = {"containers": [container | {"resources": {"requests": {"cpu": "50m", "memory": "32Mi"}}}]}
    if resource == CORE_SECRETS:
        return head | {"stringData": {"password": version}}
    if resource == WORKLOADS:
        return head | {"spec": {"replicas": 0, "confidential": sealed, "template": pod}}
    labels = {"app.kubernetes.io/name": metadata["name"], "app.kubernetes.io/part-of": "shop"}
    return head | {
        "metadata": metadata | {"labels": labels, "annotations": {"veil.dev/confidential": str(sealed).lower()}},
        "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
    }


def cost_of(client: BlockingClient, chain: Web3, resource: Resource, obj: Obj) -> Cost:
    first, began_s = chain.eth.block_number + 1, time.perf_counter()
    client.apply(resource, obj, manager="bench")
    time_s = time.perf_counter() - began_s
    namespace, logs = namespace_id(obj["metadata"]["namespace"]), chain.eth.get_logs({"fromBlock": first})
    transactions = {log["transactionHash"] for log in logs if bytes(namespace) in b"".join((*log["topics"], log["data"]))}
    assert transactions, "the write has no transaction: use a cluster without a state channel"
    return Cost(time_s, sum(chain.eth.get_transaction_receipt(digest)["gasUsed"] for digest in transactions))


def row_of(hidden: list[Cost], public: list[Cost]) -> dict[str, float]:
    row: dict[str, float] = {}
    for side, costs in (("public", public), ("hidden", hidden)):
        row[f"{side}_ms"] = round(1000 * statistics.median(cost.time_s for cost in costs), 1)
        row[f"{side}_gas"] = statistics.median_low(cost.gas for cost in costs)
    ratio = statistics.median(one.time_s / other.time_s for one, other in zip(hidden, public, strict=True))
    return row | {"time_ratio": round(ratio, 3), "gas_ratio": round(row["hidden_gas"] / row["public_gas"], 3)}


def measure(layout: Layout, pairs: int) -> dict[str, dict[str, float]]:
    """Returns the rows. A first pair warms the node up, and does not count."""
    chain = Web3(HTTPProvider(f"http://127.0.0.1:{json.loads((layout.chain / 'chain.json').read_text())['port']}"))
    namespaces = {side: f"writes-{secrets.token_hex(2)}" for side in SIDES}
    costs: dict[tuple[str, str], list[Cost]] = defaultdict(list)
    with BlockingClient(unix_config(layout.node(ORGANISATIONS[0] if layout.is_founded else "node-1") / "api.sock")) as client:
        for side, namespace in namespaces.items():
            client.create(NAMESPACES, {"metadata": {"name": namespace}, "spec": {"names": side}})
        for pair in range(pairs + 1):
            print(f"pair {pair} of {pairs}", file=sys.stderr)
            for resource in (WORKLOADS, DEPLOYMENTS, CORE_SECRETS):
                name = f"{resource.kind.lower()}-{pair}"
                for verb in ("create", "update"):
                    for side in SIDES[:: 1 if pair % 2 else -1]:
                        obj = manifest(resource, {"name": name, "namespace": namespaces[side]}, verb, sealed=side == HIDDEN)
                        costs[f"{verb} {resource.kind}", side].append(cost_of(client, chain, resource, obj))
                for namespace in namespaces.values():
                    client.delete(resource, name, namespace)
        for namespace in namespaces.values():
            client.delete(NAMESPACES, namespace)
    return {write: row_of(costs[write, HIDDEN][1:], costs[write, PUBLIC][1:]) for write, _ in costs}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.chain.writes", description="What privacy costs a write.")
    parser.add_argument("--pairs", type=int, default=30, help="of each write")
    parser.add_argument("--dir", type=Path, help="use this running cluster on anvil instead of founding one")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    options = parser.parse_args()
    if options.pairs < 1:
        parser.error("--pairs: at least 1")
    if options.dir and not (Layout(options.dir).chain / "chain.json").exists():
        parser.error("--dir: give the directory of a cluster that `veil dev up` has started on anvil")
    interrupt_once()
    with ExitStack() as stack:
        directory = options.dir or stack.enter_context(Cluster("containerd", ["--founded", "--chain", "anvil"])).directory
        rows = measure(Layout(directory), options.pairs)
    fields: dict[str, Any] = {"pairs": options.pairs, "load_average": round(os.getloadavg()[0], 1), "writes": rows}
    if options.json:
        print(json.dumps(fields))
        return
    print("medians of {pairs} pairs, load {load_average}".format_map(fields))
    print(f"{'':18}" + "".join(f"{column:>12}" for column in next(iter(rows.values()))))
    for write, row in rows.items():
        print(f"{write:18}" + "".join(f"{figure:12}" for figure in row.values()))


if __name__ == "__main__":
    main()
