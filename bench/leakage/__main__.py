"""What decisions tell of a node, by who watches: ``python -m bench.leakage``.

Estimates by the model of :mod:`bench.leakage.model`: bits of what one node has free, told after some decisions, with and without
each defence; and the demand that packing loses for them.
"""

import sys
import time
from typing import Any

import click
import msgspec

from bench.leakage.bulk import bulk
from bench.leakage.model import AS_IT_IS, BEFORE, LEVELS, RESOURCES, Cluster, Rounds, learn
from bench.leakage.price import price
from veil.wire.policy import MIN_CANDIDATES

AFTER = (1, 8, 24)
"""Decisions."""

BULKS = (1, 8, 32)
"""Replicas of one workload that are asked for in one round."""

PINNED = Rounds(sees="fits", candidates=1)

PARTIES: dict[str, dict[str, Rounds | None]] = {
    "tenant, workload pinned to the node": {"with leave": PINNED, AS_IT_IS: None},
    "tenant, as few candidates as it may select": {AS_IT_IS: Rounds(candidates=MIN_CANDIDATES)},
    "tenant, 16 candidates": {AS_IT_IS: Rounds(), BEFORE: Rounds()},
    "tenant, 64 candidates": {AS_IT_IS: Rounds(candidates=64)},
    "tenant, 16 candidates, policy Spread": {AS_IT_IS: Rounds(policy="Spread")},
    "tenant, the node alone is cheapest, nearest or first": {AS_IT_IS: PINNED},
    "tenant in the committee, 16 candidates, several replicas each time": {AS_IT_IS: Rounds(sees="order")},
    "tenant in the committee, 16 candidates, one replica each time": {AS_IT_IS: Rounds(sees="marks")},
    "committee member alone, 16 candidates": {AS_IT_IS: Rounds(sees="order", own_demand=False)},
    "any member that hears who won, 16 candidates": {AS_IT_IS: Rounds(own_demand=False)},
}
"""By who watches and what is in force. None: the round is refused."""


def bits(cluster: Cluster, rounds: Rounds | None, targets: int) -> dict[str, dict[int, tuple[float, float]]]:
    """By resource and number of decisions: mean and standard error."""
    if rounds is None:
        return {name: dict.fromkeys(AFTER, (0.0, 0.0)) for name in RESOURCES}
    found = {}
    for about, name in enumerate(RESOURCES):
        learnt = learn(cluster, rounds, about, decisions=AFTER[-1], targets=targets)
        found[name] = {count: (learnt.bits[count], learnt.error[count]) for count in AFTER}
    return found


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@click.option("--seed", default=60, show_default=True, type=click.IntRange(min=0), help="The first of the seeds.")
@click.option("--targets", default=48, show_default=True, type=click.IntRange(2, 1000), help="Nodes that are asked about.")
@click.option("--json", "as_json", is_flag=True, help="One line of JSON instead of tables.")
def main(seed: int, targets: int, as_json: bool) -> None:
    """Simulate who learns how much of a node from decisions, and print it."""
    started_s = time.monotonic()
    clusters = {name: Cluster.simulated(seeds=range(seed, seed + 4), jobs=3000, levels=scale) for name, scale in LEVELS.items()}
    cluster = clusters[AS_IT_IS]
    entropy = {name: cluster.entropy(about) for about, name in enumerate(RESOURCES)}
    if not as_json:
        click.echo(f"seed {seed}, {targets} nodes. Before any decision, bits: " + _joined(entropy) + "\n")
        click.echo("| who watches | in force | " + " | ".join(f"{name} after {n}" for name in RESOURCES for n in AFTER) + " |")
        click.echo("|---" * (2 + len(RESOURCES) * len(AFTER)) + "|")
    told: list[dict[str, Any]] = []
    for party, defences in PARTIES.items():
        for defence, rounds in defences.items():
            found = bits(clusters.get(defence, cluster), rounds, targets)
            told.append({"party": party, "defences": defence, "bits": found})
            if not as_json:
                cells = [f"{mean:.2f} ± {error:.2f}" for by_count in found.values() for mean, error in by_count.values()]
                click.echo(f"| {party} | {defence if rounds else 'refused'} | " + " | ".join(cells) + " |")
    at_once = {count: {name: bulk(cluster, about, replicas=count) for about, name in enumerate(RESOURCES)} for count in BULKS}
    losses = price(seeds=range(seed, seed + 4), nodes=32)
    if as_json:
        result = {"seed": seed, "targets": targets, "entropy": entropy, "told": told, "at_once": at_once, "loss_pct": losses}
        sys.stdout.write(msgspec.json.encode(result | {"wall_s": time.monotonic() - started_s}).decode() + "\n")
        return
    click.echo("\n| one workload of so many replicas, 16 candidates | " + " | ".join(RESOURCES) + " |\n|---|---|---|")
    for count, by_name in at_once.items():
        click.echo(f"| {count} | " + " | ".join(f"{bits:.2f}" for bits in by_name.values()) + " |")
    click.echo("\n| accepted demand lost, % | mean of mixes | worst mix |\n|---|---|---|")
    for name, (mean, worst) in losses.items():
        click.echo(f"| {name} | {mean:.2f} | {worst:.2f} |")
    click.echo(f"\n{time.monotonic() - started_s:.0f} s")


def _joined(entropy: dict[str, float]) -> str:
    return ", ".join(f"{name} {bits:.2f}" for name, bits in entropy.items())


if __name__ == "__main__":
    main()
