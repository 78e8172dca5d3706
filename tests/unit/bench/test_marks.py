"""The models of sealed marks, held against the circuits' clear reference and the coordinator's own offers."""

from collections import Counter, defaultdict
from itertools import combinations, product
from math import prod

import msgspec
import numpy as np
import pytest
from click.testing import CliRunner

from bench.leakage.bulk import ALL_PLACED, ONLY_MARKED, SOME_LEFT, Replicas
from bench.leakage.members import KnownPlaces
from bench.leakage.model import Rounds, entropy
from bench.leakage.sealed import SCORES, Offered, OwnMark
from bench.packing import several
from bench.packing.load import history
from bench.packing.marks import marked
from bench.packing.policies import Exact
from bench.packing.replicas import fill, simulate_replicas
from bench.packing.sim import simulate
from veil.base.types import PeerId
from veil.secrecy.fhe.circuits.clear import result_of
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.placement.coordinator.offers import Offers
from veil.secrecy.placement.rules.policies import FILL

LIKELY = np.array([0.1, 0.15, 0.2, 0.05, 0.2, 0.3])
"""How likely each score is of another node."""


def reference(scores: tuple[int, ...], marks: int) -> list[int]:
    """Returns the places that the circuit marks. A mark counts only if some node fits."""
    spec = CircuitSpec("default", "top" if marks > 1 else "choose", len(scores), marks)
    *bits, none_fits = result_of(spec, scores, [0] * len(scores))
    return [place for place, bit in enumerate(bits) if bit and not none_fits]


def drawings(places: list[int], seen: int) -> list[tuple[int, ...]]:
    return list(combinations(places, min(seen, len(places))))


@pytest.mark.parametrize("marks", [1, 2, 3, 4])
def test_the_marks_are_those_of_the_clear_circuits(marks: int) -> None:
    cases = list(product(SCORES, repeat=4))
    found = marked(np.array(cases), np.full(len(cases), marks))
    assert [np.flatnonzero(row).tolist() for row in found] == [reference(case, marks) for case in cases]


@pytest.mark.parametrize(("marks", "seen"), [(1, 1), (1, 4), (2, 2), (2, 4), (3, 3), (4, 4)])
def test_what_a_party_sees_is_a_drawing_of_the_circuits_marks(marks: int, seen: int) -> None:
    expected = np.zeros((len(SCORES), 2, 4))
    for scores in product(SCORES, repeat=4):
        for drawn in (ways := drawings(reference(scores, marks), seen)):
            expected[scores[0], int(0 not in drawn), len(set(drawn) - {0})] += prod(LIKELY[list(scores[1:])]) / len(ways)
    assert np.allclose(Offered(candidates=4, marks=marks, seen=seen).told(LIKELY), expected.reshape(len(SCORES), -1))


@pytest.mark.parametrize(("level", "shows"), list(product([0, 2, 4], [False, True])))
def test_a_candidate_also_sees_its_own_mark(level: int, shows: bool) -> None:
    expected = np.zeros((len(SCORES), 3, 2, 3))
    for target, *others in product(SCORES, repeat=3):
        places = reference((target, level, *others), 2)
        for drawn in (ways := drawings([place for place in places if shows or place != 1], 2)):
            own = (1 in places) + (1 in drawn)
            expected[target, own, int(0 not in drawn), len(set(drawn) - {0, 1})] += prod(LIKELY[others]) / len(ways)
    found = OwnMark(candidates=4, marks=2, seen=2).told_with(LIKELY, level, shows=shows)
    assert np.allclose(found, expected.reshape(len(SCORES), -1))


def information(told: np.ndarray) -> float:
    return float(entropy(LIKELY @ told) - LIKELY @ entropy(told))


@pytest.mark.parametrize("marks", [1, 2, 3])
def test_the_models_say_what_the_exact_circuits_reveal_with_and_without_the_places(marks: int) -> None:
    spec = CircuitSpec("default", "top" if marks > 1 else "choose", 4, marks, exact=True)
    outside, inside = np.zeros((len(SCORES), 2, 4)), defaultdict(lambda: np.zeros(len(SCORES)))
    for scores, drawn in product(product(SCORES, repeat=4), range(4)):
        *bits, none_fits = result_of(spec, scores, [], drawn)
        bits, likely = [bit * (1 - none_fits) for bit in bits], prod(LIKELY[list(scores)]) / 16
        for place, score in enumerate(scores):
            outside[score, 1 - bits[place], sum(bits) - bits[place]] += likely / LIKELY[score]
            inside[place, *bits][score] += likely / LIKELY[score]
    assert np.allclose(Offered(candidates=4, marks=marks, seen=marks).told(LIKELY), outside.reshape(len(SCORES), -1))
    known = information(np.stack(list(inside.values()), axis=1))
    if marks == 1:
        assert known < 1.01 * information(outside.reshape(len(SCORES), -1))
    else:
        assert known == pytest.approx(information(np.hstack(KnownPlaces(candidates=4, marks=marks, seen=marks).unmerged(LIKELY))))


def test_merged_outcomes_reveal_nearly_as_much() -> None:
    member = KnownPlaces(marks=3, seen=3)
    assert information(member.told(LIKELY)) > 0.995 * information(np.hstack(member.unmerged(LIKELY)))


def test_with_one_replica_a_member_sees_what_any_tenant_sees() -> None:
    member, tenant = Offered(marks=1, seen=1).told(LIKELY), Rounds().told(LIKELY)
    assert np.allclose(member[:, [0, 17, 16]], tenant, atol=1e-3)


def test_nodes_are_filled_as_the_coordinator_fills_them() -> None:
    rng = np.random.default_rng(7)
    keys = np.where(rng.random((200, 8)) < 0.8, rng.random((200, 8)), np.inf)
    fitting, left = rng.integers(0, 3, keys.shape), rng.integers(1, 9, len(keys))
    taken, _ = fill(keys, fitting, left)
    for row in range(len(keys)):
        order = [PeerId(bytes([node])) for node in np.argsort(keys[row]) if np.isfinite(keys[row, node])]
        offers, took = Offers(order, range(left[row]), FILL), Counter[int]()
        while not offers.is_over:
            for peer, replicas in offers.next():
                took[peer[0]] = min(len(replicas), fitting[row, peer[0]])
                offers.note_answer(peer, replicas[: took[peer[0]]])
        assert taken[row].tolist() == [took[node] for node in range(8)]


def test_the_model_follows_a_workload_up_to_the_targets_turn() -> None:
    scores = np.array([[3, 0, 5, 5], [3, 0, 5, 5], [5, 0, 5, 5], [0, 0, 5, 5]])
    fitting = np.array([[4, 3, 0, 0], [4, 4, 0, 0], [0, 3, 0, 0], [4, 4, 0, 0]])
    lots = np.tile([0.9, 0.1, 0.5, 0.6], (4, 1))
    offered_one = ONLY_MARKED + 1
    turn, decision, first = Replicas(replicas=4, candidates=4, sees="marks", exact=False).turns(scores, fitting, lots)
    assert turn.tolist() == [offered_one, ALL_PLACED, SOME_LEFT, ONLY_MARKED]
    assert (decision.tolist(), first.tolist()) == ([1, 0, 1, 0], [1, 1, 1, 2])
    turn, _, _ = Replicas(replicas=4, candidates=4, sees="marks").turns(scores, fitting, lots)
    assert turn[-1] == ALL_PLACED, "an exact mark has an offer"
    turn, _, _ = Replicas(replicas=4, candidates=4, exact=False).turns(scores, fitting, lots)
    assert turn[-1] == ALL_PLACED, "only the coordinator sees a mark without an offer"
    _, decision, _ = Replicas(replicas=4, candidates=4, sees="order").turns(scores, fitting, lots)
    assert decision[0] == 0


def test_single_replicas_are_placed_as_the_simulation_of_single_replicas_does() -> None:
    past = history(seeds=range(7, 8), nodes=8, jobs=200, resources=2)
    assert np.allclose(simulate_replicas(past, "best-fit", 7).accepted, simulate(past, Exact(past, "best-fit", 7)).accepted)


@pytest.mark.long
def test_thirty_replicas_take_few_decisions_and_pack_like_an_order() -> None:
    done = CliRunner().invoke(several.main, ["--seeds", "2", "--jobs", "200", "--replicas", "30", "--json"])
    assert done.exit_code == 0, done.output
    found = msgspec.json.decode(done.output)["30"]
    assert found["marks"]["mean_pct"] < found["order"]["mean_pct"] + 1
    assert found["order"]["decisions"] < found["marks"]["decisions"] < 5
    assert found["marks"]["decisions_p95"] <= 8
