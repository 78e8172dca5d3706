"""What a larger cluster does under load: ``python -m bench.scale --nodes 12 [--steps burst join] [--round-trip-ms 50] [--json]``.

All nodes are real and share this machine. They have production keys (``flooded``, 2 of 3, circuits of up to 16 places) and the
preset ``lan``; containers are plain processes. Counts and processor seconds hold elsewhere too. Times say how Veil behaves when
it lacks processors. A step that passes its time limit is a miss: its fields are null, and the command ends with 1.
"""

import argparse
import json
import os
import sys
from collections.abc import Sequence
from pathlib import Path

from bench.apply import interrupt_once
from bench.scale.cluster import MEMBERS, ScaleCluster, scale_cluster
from bench.scale.steps import STEPS, Fields, Trial, take
from veil.cli.dev_cluster.steps import Steps
from veil.errors import VeilError


def parse(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.scale", description="What a larger cluster does under load.")
    parser.add_argument("--nodes", type=int, default=12, help="the step join adds as many again")
    parser.add_argument("--steps", nargs="+", choices=STEPS, default=list(STEPS), help="default: all")
    parser.add_argument("--size", type=int, default=30, help="Deployments of the burst, and replicas of the rollout")
    parser.add_argument("--limit", type=float, default=300.0, metavar="SECONDS", help="for each step, and for its preparation")
    parser.add_argument("--rest", type=float, default=35.0, metavar="SECONDS", help="how long nodes are left alone for idle")
    parser.add_argument("--round-trip-ms", type=float, default=0.0, metavar="MS", help="added between any two nodes")
    parser.add_argument("--logs", type=Path, metavar="DIRECTORY", help="where the nodes' logs are kept afterwards")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    options = parser.parse_args(words)
    if options.nodes < MEMBERS:
        parser.error(f"--nodes: at least {MEMBERS}, which are the committee")
    if options.size < 1 or options.limit <= 0 or min(options.rest, options.round_trip_ms) < 0:
        parser.error("--size and --limit: more than 0; --rest and --round-trip-ms: at least 0")
    return options


def measure(cluster: ScaleCluster, options: argparse.Namespace) -> Fields:
    """Returns the fields of all steps, with each step's details in ``steps``. These go to stderr as soon as they are known."""
    fields: Fields = {}
    details: dict[str, Fields] = {}
    for name in (name for name in STEPS if name in options.steps):
        trial = Trial(name=name, cluster=cluster, size=options.size, limit_s=options.limit, rest_s=options.rest)
        fields |= take(trial, after=next(reversed(details), ""))
        details[name] = trial.details
        print(f"{name}: {json.dumps(trial.details)}", file=sys.stderr)
    missed = {name: one["missed"] for name, one in details.items() if "missed" in one}
    return fields | {"missed": missed, "steps": details}


def show(fields: Fields) -> None:
    for name, value in fields.items():
        if not isinstance(value, dict):
            print(f"{name:22} {'missed' if value is None else value}")
    for name, why in fields["missed"].items():
        print(f"{name} missed its limit: {why}")


def main() -> None:
    options, steps = parse(sys.argv[1:]), Steps()
    interrupt_once()
    fields: Fields = {"nodes": options.nodes, "round_trip_ms": options.round_trip_ms, "cores": len(os.sched_getaffinity(0))}
    fields["load_average"] = round(os.getloadavg()[0], 2)
    try:
        with scale_cluster(options.nodes, round_trip_s=options.round_trip_ms / 1000, logs=options.logs, steps=steps) as cluster:
            fields["up_s"] = round(steps.elapsed_s, 1)
            fields |= measure(cluster, options)
            if cluster.relays is not None:
                fields["relayed_connections"] = cluster.relays.connections
    except VeilError as error:
        sys.exit(f"{error.message}\n{error.hint}")
    if options.json:
        print(json.dumps(fields))
    else:
        show(fields)
    if fields["missed"]:
        sys.exit(1)


if __name__ == "__main__":
    main()
