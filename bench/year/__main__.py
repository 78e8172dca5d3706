"""Extrapolates what a CronJob of every minute costs a founder in a year: ``python -m bench.year [--json]``.

The chain and the node's files are measured over real runs on ``veil dev up --founded`` (:mod:`bench.year.runs`), and the heap
over a longer churn in virtual time (:mod:`bench.year.churn`). Larger databases will catch up somewhat more slowly.
"""

import argparse
import asyncio
import json
from contextlib import ExitStack
from pathlib import Path

from bench.apply import interrupt_once
from bench.made_up import in_virtual_time
from bench.rounds import Cluster
from bench.year.churn import HeapGrowth, measure_growth
from bench.year.runs import catch_up_s, measure_runs
from veil.cli.dev_cluster.layout import Layout

YEAR_RUNS = 525_600


def heap_fields(growth: HeapGrowth) -> dict[str, float]:
    return {
        "heap_mb": round((growth.most_bytes + growth.run_bytes * YEAR_RUNS) / 1e6, 1),
        "heap_warm_up_mb": round(growth.most_bytes / 1e6, 1),
        "heap_bytes_per_run": round(growth.run_bytes, 1),
    }


def cluster_fields(layout: Layout, runs: int) -> dict[str, float]:
    each, blocks = asyncio.run(measure_runs(layout, runs))
    block_s = asyncio.run(catch_up_s(layout, blocks))
    return {
        "runs": runs,
        **{f"{name}_per_run": round(each[name], 2) for name in ("transactions", "events", "blocks")},
        "chain_gb": round(each["chain"] * YEAR_RUNS / 1e9, 1),
        "join_minutes": round(each["blocks"] * block_s * YEAR_RUNS / 60),
        **{f"{name}_mb": round(each[name] * YEAR_RUNS / 1e6) for name in ("store", "journal", "blobs")},
    }


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.year", description=__doc__)
    parser.add_argument("--runs", type=int, default=30, help="how many real runs are measured; 0 measures only the heap")
    parser.add_argument("--dir", type=Path, help="use this running founded cluster. The chain of its node city is fetched again")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    options = parser.parse_args()
    if options.runs < 0:
        parser.error("--runs: at least 0")
    if options.dir and not Layout(options.dir).has_members_chain:
        parser.error("--dir: give the directory of a cluster that `veil dev up --founded` has started")
    interrupt_once()
    fields: dict[str, float] = {}
    if options.runs:
        with ExitStack() as stack:
            directory = options.dir or stack.enter_context(Cluster("containerd", ["--founded"])).directory
            fields = cluster_fields(Layout(directory.resolve()), options.runs)
    fields |= heap_fields(in_virtual_time(measure_growth()))
    print(json.dumps(fields) if options.json else "\n".join(f"{name:24}{value:>10}" for name, value in fields.items()))


if __name__ == "__main__":
    main()
