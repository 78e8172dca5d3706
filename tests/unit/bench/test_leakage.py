"""What a decision tells may not grow: the meter on a small cluster, with this release's encoding.

The bounds are what it says today, and a little. `python -m bench.leakage` has the long run.
"""

from functools import partial

import numpy as np
import pytest

from bench.leakage.__main__ import ALL_MARKED, ORGANISATIONS, PINNED, THREE
from bench.leakage.bulk import Replicas, bulk
from bench.leakage.counting import Counting
from bench.leakage.model import Cluster, Rounds, Watcher, learn
from bench.leakage.periods import measure_periods
from bench.leakage.plot import BOTTOM, LEFT, RIGHT, TOP, plot
from bench.leakage.reserves import PERCENTS, WORKLOADS, ReserveFigures, hidden, hidden_for_good, summary, table
from bench.leakage.sealed import OwnMark
from bench.leakage.searches import Search
from bench.leakage.spreading import EACH_NODE, Spreading
from bench.leakage.takeovers import Successor
from bench.packing.load import Floats, Ints, history
from bench.packing.replicas import by_marks
from veil.base.types import PeerId
from veil.model.wire.placement_rules import Apart
from veil.model.wire.policy import ClusterPolicy
from veil.secrecy.placement.coordinator.offers import OffersApart
from veil.secrecy.placement.rules.apart import DomainRule, Tally
from veil.secrecy.placement.rules.policies import APART

ONE, EIGHT = 0.25, (1.20, 1.35)
"""Bits of free cpu and memory, of some 5, that a tenant learns among 16 nodes after one decision and after eight."""

BULK = 1.0
"""Bits of free memory from one workload of eight replicas."""

EVERY = 16
"""The slower models try only every sixteenth size."""


@pytest.fixture(scope="module")
def cluster() -> Cluster:
    return Cluster.simulated(seeds=range(60, 61), jobs=1500)


def told(cluster: Cluster, rounds: Watcher, about: int, decisions: int = 8) -> list[float]:
    return list(learn(cluster, rounds, about, decisions=decisions, targets=24).bits)


@pytest.mark.long(in_ci=True)
def test_the_figures_have_something_to_tell(cluster: Cluster) -> None:
    assert min(cluster.entropy(0), cluster.entropy(1)) > 4.5


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("about", [0, 1], ids=["cpu", "memory"])
@pytest.mark.simulation
def test_a_tenant_among_sixteen_nodes_learns_no_more_than_it_did(cluster: Cluster, about: int) -> None:
    found = told(cluster, Rounds(), about)
    assert found[1] <= ONE
    assert found[8] <= EIGHT[about]


@pytest.mark.long(in_ci=True)
def test_the_bound_would_notice_a_question_to_one_node(cluster: Cluster) -> None:
    assert told(cluster, PINNED, 1, decisions=1)[1] > 2 * ONE
    assert told(cluster, Rounds(candidates=4), 1, decisions=1)[1] > 1.3 * ONE


@pytest.mark.long
def test_the_bound_would_notice_levels_of_what_is_left_over_alone() -> None:
    """As in epochs of earlier versions."""
    earlier = Cluster.simulated(seeds=range(60, 61), jobs=1500, levels="left-over")
    assert told(earlier, Rounds(), 1)[8] > EIGHT[1]


@pytest.mark.long
def test_a_committee_member_that_asks_sees_more_than_who_won(cluster: Cluster) -> None:
    """Of one decision: who won, who is among the best, all in their order."""
    found = [told(cluster, Rounds(sees=sees), 1, decisions=1)[1] for sees in ("winner", "marks", "order")]
    assert found == sorted(found)
    assert found[2] > 3 * found[0]


@pytest.mark.long(in_ci=True)
def test_one_workload_of_eight_replicas_tells_less_than_eight_workloads(cluster: Cluster) -> None:
    """So a new workload takes more from a namespace's hour than another replica."""
    assert ONE < bulk(cluster, Replicas(replicas=8), every=EVERY)[1] <= BULK


@pytest.mark.long
def test_a_node_that_accepts_only_its_share_does_not_count_its_room_out(cluster: Cluster) -> None:
    limited, unlimited = (bulk(cluster, Counting(marks=16, limited=one), every=EVERY)[1] for one in (True, False))
    assert 1.5 * limited < unlimited


@pytest.mark.long
def test_a_takeover_tells_nothing_because_a_place_cannot_grow(cluster: Cluster) -> None:
    assert bulk(cluster, Successor(), every=EVERY) == pytest.approx((0, 0), abs=1e-9)
    assert max(bulk(cluster, Successor(grows=True), every=EVERY)) > 0.5


@pytest.mark.long(in_ci=True)
def test_sealed_marks_reveal_less_than_an_order_and_most_to_the_coordinator(cluster: Cluster) -> None:
    """Of one decision about three replicas: a committee member, a candidate, the coordinator, a member of an older epoch."""
    found = [bulk(cluster, one, every=EVERY)[1] for one in (THREE, OwnMark(marks=3, seen=3), ALL_MARKED, Rounds(sees="order"))]
    assert found[0] < min(found[1:3])
    assert max(found[1:3]) < found[3]


def test_who_asks_alone_needs_leave_in_every_cluster_that_says_nothing_of_it() -> None:
    assert ClusterPolicy().min_candidates >= 8
    assert 0 < ClusterPolicy().replicas_per_hour <= 8


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("apart", [False, True], ids=["filling", "apart"])
@pytest.mark.simulation
def test_a_group_and_a_question_tell_a_tenant_less_than_a_placement(cluster: Cluster, apart: bool) -> None:
    placement, group, question = (
        bulk(cluster, Search(replicas=3, apart=apart, of=of), every=EVERY)[1] for of in ("placement", "group", "question")
    )
    assert 0 < question < group <= placement
    assert question < placement / 2


@pytest.mark.long(in_ci=True)
def test_a_group_that_waits_tells_less_than_new_workloads(cluster: Cluster) -> None:
    """It asks for the same size each time."""
    assert learn(cluster, PINNED, 1, decisions=4, targets=8, repeats=True).bits[4] < 1 < told(cluster, PINNED, 1, 4)[4]


class SeekingOut(Spreading):
    """Offers a replica to a marked node of each organisation, wherever the lot has put it."""

    def offered(self, keys: Floats, left: Ints) -> Ints:
        return super().offered(np.where(np.isfinite(keys) & (np.arange(keys.shape[1]) == 0), -1.0, keys), left)


@pytest.mark.long
def test_spreading_tells_no_more_than_anti_affinity(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    def bits(kind: type[Spreading], *organisations: int) -> float:
        return bulk(cluster, kind(replicas=3, organisations=organisations), every=EVERY)[1]

    most = 1.05 * bits(Spreading, *EACH_NODE)
    for organisations in ORGANISATIONS.values():
        assert bits(Spreading, *organisations) <= most, organisations
    monkeypatch.setattr("bench.leakage.spreading.by_marks", partial(by_marks, exact=False))
    assert bits(SeekingOut, 1, 15) > most, "the bound would notice offers that seek out a node that is alone"


@pytest.mark.parametrize("organisations", [(4, 4, 4, 4), (1, 5, 5, 5), (1, 15), (2, 9, 2, 1, 1, 1)])
def test_the_model_of_spreading_makes_the_offers_that_the_coordinator_makes(organisations: tuple[int, ...]) -> None:
    rng, nodes = np.random.default_rng(7), [PeerId(bytes([number])) for number in range(16)]
    domains = dict(zip(nodes, map(str, np.repeat(range(len(organisations)), organisations)), strict=True))
    tally = Tally([DomainRule(Apart("Organisation"), domains, {})], strangers=frozenset(nodes))
    keys = np.where(rng.random((50, 16)) < 0.5, rng.random((50, 16)), np.inf)
    modelled = Spreading(replicas=3, organisations=organisations).offered(keys, np.full(50, 3))
    for lots, offered in zip(keys, modelled, strict=True):
        order = [nodes[number] for number in lots.argsort() if np.isfinite(lots[number])]
        made = OffersApart(order, [0, 1, 2], APART, (), tally).next()
        assert {peer for peer, _ in made} == {nodes[number] for number in np.flatnonzero(offered)}


@pytest.mark.long(in_ci=True)
@pytest.mark.simulation
def test_questions_come_close_to_a_reserve_and_not_past_it(cluster: Cluster) -> None:
    plain, reserved = (hidden(cluster, percent, Counting(marks=16), targets=12) for percent in (0, 10))
    assert hidden_for_good(cluster, 0) < 0.01 < plain[-1] < 1
    assert reserved[-1] == pytest.approx(hidden_for_good(cluster, 10), abs=0.4)
    assert reserved[0] - 1 > reserved[-1] > 1.8


def test_json_table_and_plot_show_each_reserve() -> None:
    known = {count: count / 200 for count in WORKLOADS}
    reserves = {one: ReserveFigures(known_bits=known, hidden_for_good_bits=one / 10, less_placed_pct=2) for one in (0, *PERCENTS)}
    assert summary(reserves).items() >= {"worst_after_8": 0.04, "worst_after_1000": 5, "hidden_for_good_bits": 1}.items()
    assert "| up to 10 % | 0.0 | 0.1 | 5.0 | 1.0 | 2.0 % |" in table(reserves)
    picture = plot(reserves, 5)
    assert picture.count(f'"{LEFT},{BOTTOM} ') == picture.count(f' {RIGHT},{TOP}"') == len(reserves)


@pytest.mark.long(in_ci=True)
def test_rounding_in_time_hides_some_changes_at_a_price() -> None:
    never, seldom = measure_periods(history(seeds=range(7, 8), nodes=8, jobs=400, resources=2), (1, 64), settled=100).values()
    assert (never.starts_seen_pct, never.ends_seen_pct, never.less_placed_pct) == (100, 100, 0)
    assert 0 < seldom.ends_seen_pct < seldom.starts_seen_pct < 100
    assert seldom.less_placed_pct > 0
