"""What workloads of several replicas lose, and how many decisions they take: ``python -m bench.packing.several``.

It compares sealed marks and their follow-up decisions with the order that older key epochs open, on cpu and memory.
"""

import sys
from dataclasses import dataclass

import click
import msgspec
import numpy as np

from bench.packing.load import History, history
from bench.packing.replicas import Naming, simulate_replicas
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX
from veil.secrecy.fhe.encoding import CELLED


@dataclass(frozen=True, slots=True)
class ReplicasLoss:
    """Holds the loss against exact best-fit in percent, and the decisions of the workloads that were placed whole."""

    mean_pct: float
    error_pct: float
    """The standard error over seeds."""
    decisions: float
    decisions_p95: int
    decisions_max: int


NAMINGS: tuple[Naming, ...] = ("order", "marks")


def measure_replicas(past: History, seed: int) -> dict[Naming, ReplicasLoss]:
    """Returns what workloads of several replicas lose, over all mixes and loads. Needs at least two seeds."""
    exact, seeds = simulate_replicas(past, "best-fit", seed).accepted, np.array([lane.seed for lane in past.lanes])
    found = {}
    for naming in NAMINGS:
        placed = simulate_replicas(past, naming, seed)
        loss = 100 * (1 - placed.accepted / exact)
        by_seed = np.array([loss[seeds == one].mean() for one in np.unique(seeds)])
        error = float(by_seed.std(ddof=1) / np.sqrt(len(by_seed)))
        usual, most = map(int, np.percentile(placed.decisions, [95, 100], method="higher"))
        found[naming] = ReplicasLoss(float(by_seed.mean()), error, float(placed.decisions.mean()), usual, most)
    return found


def replicas_table(found: dict[int, dict[Naming, ReplicasLoss]]) -> str:
    """Markdown: a line for each number of replicas and each kind of decision."""
    lines = ["| replicas | a decision gives | loss in % | decisions: mean | 95th percentile | most |", "|---" * 6 + "|"]
    for replicas, by_naming in found.items():
        for naming, one in by_naming.items():
            loss = f"{one.mean_pct:.2f} ± {one.error_pct:.2f}"
            lines.append(f"| {replicas} | {naming} | {loss} | {one.decisions:.2f} | {one.decisions_p95} | {one.decisions_max} |")
    return "\n".join(lines)


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@click.option("--seed", default=21, show_default=True, type=click.IntRange(min=0), help="The first of the seeds.")
@click.option("--seeds", default=8, show_default=True, type=click.IntRange(min=2), help="Histories for each mix and load.")
@click.option("--nodes", default=32, show_default=True, type=click.IntRange(2, 64), help="Nodes of a cluster.")
@click.option("--jobs", default=1500, show_default=True, type=click.IntRange(min=100), help="Workloads that arrive in a history.")
@click.option("--alike", is_flag=True, help="Nodes of one size (32 cores, 128 GiB) instead of a mixture.")
@click.option(
    "--replicas",
    "counts",
    type=click.IntRange(1, REPLICAS_PER_ROUND_MAX),
    multiple=True,
    default=(3, 8, 30),
    help="Of a workload; repeatable.",
)
@click.option("--json", "as_json", is_flag=True, help="One line of JSON instead of a table.")
def main(seed: int, seeds: int, nodes: int, jobs: int, alike: bool, counts: tuple[int, ...], as_json: bool) -> None:
    """Simulate workloads of several replicas under BinPack, and print their loss and their decisions."""
    found = {}
    for count in counts:
        past = history(seeds=range(seed, seed + seeds), nodes=nodes, jobs=jobs, resources=CELLED, alike=alike, replicas=count)
        found[count] = measure_replicas(past, seed)
    if as_json:
        sys.stdout.write(msgspec.json.encode(found).decode() + "\n")
        return
    click.echo(f"seeds {seed} to {seed + seeds - 1}, {nodes} {'alike' if alike else 'mixed'} nodes, {jobs} workloads a history\n")
    click.echo(replicas_table(found))


if __name__ == "__main__":
    main()
