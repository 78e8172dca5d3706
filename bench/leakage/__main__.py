"""What decisions tell of a node, by who watches: ``python -m bench.leakage``.

``--party share`` measures nodes with a fixed share (:mod:`bench.leakage.owner_load`). All else is about nodes that lend whatever
is free.

Estimates by the model of :mod:`bench.leakage.model`: bits of what one node has free, told after some decisions, with and without
each defence; and the demand that packing loses for them.

Groups and questions (``--party search:``) run the same rounds as placements. But a tenant sees the nodes of a group only if it
starts, and of a question only the count and the number of rounds. The model lets a tenant delete each placement at once, so
giving places back is no advantage. A group that waits asks for the same size every time, and shows its coordinator 1.0 bits.
Where the load changes, each search shows it again.

With one replica for each organisation (``--party spreading:``), a coordinator sees further marks by a follow-up decision when
marked nodes share an organisation. The model leaves out ``maxSkew``, preferred rules and nodes that refuse.
"""

import sys
import time
from dataclasses import astuple, replace
from pathlib import Path
from typing import Any

import click
import msgspec

from bench.leakage.bulk import Replicas, bulk
from bench.leakage.counting import Counting
from bench.leakage.members import KnownPlaces
from bench.leakage.model import AS_IT_IS, BEFORE, LEVELS, RESOURCES, Cluster, Rounds, Watcher, learn
from bench.leakage.owner_load import load_summary, load_table, measure_owner_load
from bench.leakage.periods import measure_periods
from bench.leakage.plot import plot
from bench.leakage.price import price
from bench.leakage.reserves import UNBOUND, measure_reserves, summary, table
from bench.leakage.sealed import Offered, OwnMark
from bench.leakage.searches import Repeated, Search
from bench.leakage.spreading import EACH_NODE, Spreading
from bench.leakage.takeovers import Successor
from bench.packing.load import history
from veil.model.wire.policy import MIN_CANDIDATES
from veil.secrecy.fhe.encoding import CELLED
from veil.secrecy.placement.rules.decision import shown_max

AFTER = (1, 8, 24)
"""Workloads, one after the other. Each takes one decision, unless it fills nodes."""

BULKS = (1, 8, 32)
"""Replicas of one workload, with all the decisions that place them."""

WORST = "the worst party, with and without a reserve"

OWNER_LOAD = "the worst party, and an owner's load behind a share"

ROUNDING = "rounding in time"

COORDINATOR = "tenant that coordinates, 3 replicas apart"

TIES = "keys that mark ties"
"""Epochs of the releases 0.5 to 0.7."""

MEMBER = "in the committee"

PINNED = Rounds(sees="fits", candidates=1)

OLD = "keys without sealed marks"
"""Epochs of releases up to 0.4: the committee and the coordinator open the whole result."""

THREE = Offered(marks=3, seen=3)
"""Three replicas with anti-affinity. Where no node refuses, the nodes with an offer are the nodes that run them."""

ALL_MARKED = Offered(marks=3, seen=16)

PLACEMENT, GROUP, QUESTION = "a placement", "a group (`together`)", "a question (`veil fits`)"

ORGANISATIONS = {
    "a placement with anti-affinity": EACH_NODE,
    "organisations of 4, 4, 4 and 4 nodes": (4, 4, 4, 4),
    "alone beside organisations of 5, 5 and 5": (1, 5, 5, 5),
    "alone beside one of 15": (1, 15),
    "alone beside one of 8 and 7 that are alone": (1, 8, *(1,) * 7),
}
"""The nodes of each organisation, the target's first."""

ASKED_AGAIN = {"three organisations of 5": (5, 5, 5)}
"""The last of these is too small to be asked alone."""

FILLING = Replicas(replicas=3, sees="marks")


def _searches(replicas: int, *, apart: bool = False) -> dict[str, Watcher | None]:
    return {
        PLACEMENT: Search(replicas=replicas, apart=apart, of="placement"),
        GROUP: Search(replicas=replicas, apart=apart, of="group"),
        QUESTION: Search(replicas=replicas, apart=apart, of="question"),
    }


PARTIES: dict[str, dict[str, Watcher | None]] = {
    "tenant, workload pinned to the node": {"with permission": PINNED, AS_IT_IS: None},
    "tenant, as few candidates as it may select": {AS_IT_IS: Rounds(candidates=MIN_CANDIDATES)},
    "tenant, 16 candidates": {AS_IT_IS: Rounds(), BEFORE: Rounds()},
    "tenant, 64 candidates": {AS_IT_IS: Rounds(candidates=64)},
    "tenant, 16 candidates, policy Spread": {AS_IT_IS: Rounds(policy="Spread")},
    "tenant, the node alone is cheapest, nearest or first": {AS_IT_IS: PINNED},
    "tenant, 3 candidates": {AS_IT_IS: Rounds(candidates=3)},
    "tenant that coordinates, 3 candidates": {AS_IT_IS: Rounds(sees="marks", candidates=3)},
    "tenant that coordinates, 1 replica": {AS_IT_IS: Rounds(), TIES: Rounds(sees="marks")},
    "tenant, 3 replicas apart": {AS_IT_IS: THREE},
    COORDINATOR: {AS_IT_IS: THREE, MEMBER: KnownPlaces(marks=3, seen=3), TIES: ALL_MARKED, OLD: Rounds(sees="order")},
    "tenant in the committee, 3 replicas apart, every offer refused": {TIES: Offered(marks=3, seen=shown_max(3))},
    "tenant whose own node is a candidate, 3 replicas apart": {TIES: OwnMark(marks=3, seen=3)},
    "tenant, 3 replicas that fill nodes": {AS_IT_IS: Replicas(replicas=3)},
    "tenant that coordinates, 3 replicas that fill nodes": {AS_IT_IS: FILLING, TIES: replace(FILLING, exact=False)},
    "tenant, 16 replicas apart": {AS_IT_IS: Offered(marks=16, seen=16)},
    "tenant, 32 replicas that are spread": {AS_IT_IS: Counting(marks=16)},
    "tenant that coordinates, binds nothing and asks again": {"1 replica": Offered(marks=16, seen=16), "32 replicas": UNBOUND},
    "rules: tenant that coordinates, one round about 32 replicas": {
        "1 mark": Counting(marks=1, seen=1, policy="Spread"),
        f"1 mark, {TIES}": Counting(marks=1, policy="Spread"),
        "if a mark were good for one replica": Counting(marks=16, replicas=16),
        "if a round had 5 marks at most": Counting(marks=5, seen=5),
        "if a round had 3 marks at most": Counting(marks=3, seen=3),
        "if a round had 3 marks at most, each good for one replica": Counting(marks=3, seen=3, replicas=3),
    },
    "coordinator or committee member without workloads, 3 replicas apart": {
        AS_IT_IS: replace(THREE, own_demand=False),
        TIES: replace(ALL_MARKED, own_demand=False),
        OLD: Rounds(sees="order", own_demand=False),
    },
    "any member that hears who won, 16 candidates": {AS_IT_IS: Rounds(own_demand=False)},
    "search: tenant, 3 replicas that fill nodes": _searches(3),
    "search: tenant, 8 replicas apart": _searches(8, apart=True),
    "search: tenant that coordinates, 3 replicas that fill nodes": {
        "a placement, a group or a question: the same rounds": FILLING,
        "one group that waits, and searches again and again": Repeated(FILLING),
    },
    "takeover: tenant with a place on the node": {
        AS_IT_IS: Successor(),
        "if a place could grow into free room": Successor(grows=True),
    },
    "spreading: tenant, 3 replicas, one for each organisation": {
        name: Spreading(replicas=3, organisations=of) for name, of in (ORGANISATIONS | ASKED_AGAIN).items()
    },
    "spreading: tenant that coordinates, the same": {
        name: Spreading(replicas=3, organisations=of, sees="marks") for name, of in list(ORGANISATIONS.items())[:3]
    },
}
"""By who watches and what is in force; among 16 candidates unless it says otherwise. None: the round is refused."""

ONE_WORKLOAD = {
    **{f"tenant, in the committee or not, {count} that fill nodes": Replicas(replicas=count) for count in BULKS},
    "tenant that coordinates, 8 that fill nodes": Replicas(replicas=8, sees="marks"),
    f"tenant, 8 that fill nodes, {OLD}": Replicas(replicas=8, sees="order"),
    "tenant, in the committee or not, 8 apart": Replicas(replicas=8, apart=True),
    "tenant that coordinates, 8 apart": Replicas(replicas=8, apart=True, sees="marks"),
    f"tenant, 8 apart, {OLD}": Replicas(replicas=8, apart=True, sees="order"),
}
"""By who watches, and the replicas of the workload."""


def bits(cluster: Cluster, rounds: Watcher | None, targets: int) -> dict[str, dict[int, tuple[float, float]]]:
    """By resource and number of decisions: mean and standard error."""
    if rounds is None:
        return {name: dict.fromkeys(AFTER, (0.0, 0.0)) for name in RESOURCES}
    found = {}
    for about, name in enumerate(RESOURCES):
        learnt = learn(cluster, rounds, about, decisions=AFTER[-1], targets=targets, repeats=isinstance(rounds, Repeated))
        found[name] = {count: (learnt.bits[count], learnt.error[count]) for count in AFTER}
    return found


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@click.option("--seed", default=60, show_default=True, type=click.IntRange(min=0), help="The first of the seeds.")
@click.option("--targets", default=48, show_default=True, type=click.IntRange(2, 1000), help="Nodes that are asked about.")
@click.option("--party", "word", default="", help="Only the rows whose party contains this text.")
@click.option("--json", "as_json", is_flag=True, help="One line of JSON instead of tables.")
@click.option(
    "--plot", "picture", type=click.Path(dir_okay=False, path_type=Path), help="Draw the worst party into this SVG file."
)
def main(seed: int, targets: int, word: str, picture: Path | None, as_json: bool) -> None:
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
    for party in (party for party in PARTIES if word in party):
        for defence, rounds in PARTIES[party].items():
            found = bits(clusters.get(defence, cluster), rounds, targets)
            told.append({"party": party, "defences": defence, "bits": found})
            if not as_json:
                cells = [f"{mean:.2f} ± {error:.2f}" for by_count in found.values() for mean, error in by_count.values()]
                click.echo(f"| {party} | {defence if rounds else 'refused'} | " + " | ".join(cells) + " |")
    at_once = {
        party: dict(zip(RESOURCES, bulk(cluster, one), strict=True)) for party, one in ONE_WORKLOAD.items() if word in party
    }
    losses = price(seeds=range(seed, seed + 4), nodes=32)
    reserves = measure_reserves(cluster, seeds=range(seed, seed + 4), targets=targets) if word in WORST or picture else {}
    loads = measure_owner_load(range(seed, seed + 2)) if word in OWNER_LOAD else {}
    periods = {}
    if word in ROUNDING:
        periods = measure_periods(history(seeds=range(seed, seed + 4), nodes=32, jobs=3000, resources=CELLED))
    if picture:
        picture.write_text(plot(reserves, entropy["memory"]))
    if as_json:
        result = {"seed": seed, "targets": targets, "entropy": entropy, "told": told, "at_once": at_once, "loss_pct": losses}
        result |= (summary(reserves) if reserves else {}) | _coordinators(told) | {"by_period": periods}
        result |= load_summary(loads) if loads else {}
        sys.stdout.write(msgspec.json.encode(result | {"wall_s": time.monotonic() - started_s}).decode() + "\n")
        return
    click.echo("\n| one workload, 16 candidates: who watches, and its replicas | " + " | ".join(RESOURCES) + " |\n|---|---|---|")
    for party, by_name in at_once.items():
        click.echo(f"| {party} | " + " | ".join(f"{bits:.2f}" for bits in by_name.values()) + " |")
    click.echo("\n| accepted demand lost, % | mean of mixes | worst mix |\n|---|---|---|")
    for name, (mean, worst) in losses.items():
        click.echo(f"| {name} | {mean:.2f} | {worst:.2f} |")
    if periods:
        click.echo(f"\n| {ROUNDING}: ends in a period | starts seen, % | ends seen, % | less placed, % |\n|---|---|---|---|")
        click.echo("\n".join("| " + " | ".join(f"{each:.1f}" for each in astuple(one)) + " |" for one in periods.values()))
    if loads:
        click.echo("\n" + load_table(loads))
    if reserves:
        click.echo("\n" + table(reserves))
    click.echo(f"\n{time.monotonic() - started_s:.0f} s")


def _coordinators(told: list[dict[str, Any]]) -> dict[str, float]:
    """Returns the bits of free memory after 8 workloads of 3 replicas, for the top of the JSON."""
    names = {AS_IT_IS: "coordinator_after_8", MEMBER: "coordinator_in_committee_after_8"}
    rows = [row for row in told if row["party"] == COORDINATOR and row["defences"] in names]
    return {names[row["defences"]]: row["bits"]["memory"][8][0] for row in rows}


def _joined(entropy: dict[str, float]) -> str:
    return ", ".join(f"{name} {bits:.2f}" for name, bits in entropy.items())


if __name__ == "__main__":
    main()
