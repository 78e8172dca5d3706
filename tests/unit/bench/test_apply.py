"""The bench of `veil apply`: its figures have the names that are quoted, and running is what the kernel says runs."""

import json
import os
from dataclasses import replace
from itertools import count
from pathlib import Path
from unittest.mock import Mock

import pytest

from bench import running
from bench.apply import BURST, PEERS, ROLLOUT, ROWS, fields_of, in_turn, parse, show, time_row
from bench.at_rest import of_veil
from bench.footprint import Footprint
from bench.orchestrators import KubectlOrchestrator, Orchestrator
from bench.running import Programs

QUOTED = """three_s three_vs_swarm thirty_vs_swarm burst_20x3_s idle_cpu idle_rss_mb
three_vs_kubernetes thirty_vs_kubernetes burst_20x3_vs_kubernetes founded_three_vs_kubernetes
founded_rollout_vs_kubernetes"""


def node(*parts: str) -> dict[str, Footprint]:
    return dict.fromkeys(parts, Footprint(cpu_percent=1.0, rss_mb=100.0, pss_mb=50 * 1.048576))


def test_the_figures_have_their_names() -> None:
    names = {name for row in ROWS for name in fields_of(row, dict.fromkeys(("veil", *PEERS), (1.0,)))}
    assert set(QUOTED.split()) <= names | set(of_veil([node("node")], node("node")))


def test_a_ratio_is_that_of_the_medians() -> None:
    fields = fields_of("three", {"veil": [1.0, 9.0, 2.0], "kubernetes": [4.0, 1.0, 8.0]})
    assert fields == {"three_s": 2.0, "three_kubernetes_s": 4.0, "three_vs_kubernetes": 0.5}


def test_containerd_counts_where_memory_is_compared_with_kubernetes() -> None:
    fields = of_veil([node("node", "evald", "containerd")], node("node", "containerd"))
    assert (fields["idle_rss_mb"], fields["idle_pss_mib"], fields["idle_cpu"]) == (200, 150, 2.0)
    assert (fields["idle_outside_rss_mb"], fields["idle_outside_pss_mib"]) == (100, 100)


def test_the_table_shows_a_peer_only_where_there_was_one(capsys: pytest.CaptureFixture[str]) -> None:
    show({"runs": 5, "cores": 2, "load_average": 0.1} | fields_of("three", {"veil": [1.0], "swarm": [2.0]}))
    lines = capsys.readouterr().out.splitlines()
    assert [line.split()[2:] for line in lines if "replicas" in line] == [["1.00", "-", "-", "2.00", "0.50"]]


def orchestrator(name: str, kind: type[Orchestrator], **times_s: object) -> Mock:
    double = Mock(spec=kind, **{f"{method}.return_value": value for method, value in times_s.items()})
    double.name = name
    return double


def test_a_start_is_also_timed_until_ready_where_kubectl_can_wait(capsys: pytest.CaptureFixture[str]) -> None:
    everyone = [
        orchestrator("veil", KubectlOrchestrator, time_ready=(1.0, 6.0)),
        orchestrator("kubernetes", KubectlOrchestrator, time_ready=(2.0, 3.0)),
        orchestrator("swarm", Orchestrator, time_start=4.0),
    ]
    times = time_row("three", everyone, parse(["--runs=1"]))
    assert times == {
        "three": {"veil": [1.0], "kubernetes": [2.0], "swarm": [4.0]},
        "three_ready": {"veil": [6.0], "kubernetes": [3.0]},
    }
    fields = fields_of("three_ready", times["three_ready"])
    assert fields["three_ready_vs_kubernetes"] == 2.0
    show({"runs": 1, "cores": 2, "load_average": 0.1} | fields)
    assert capsys.readouterr().out.splitlines()[-1].split() == ["until", "ready", "6.00", "3.00", "2.00", "-", "-"]


def test_a_rollout_has_half_the_runs_and_no_swarm() -> None:
    everyone = [orchestrator("veil", KubectlOrchestrator, time_rollout=40.0), orchestrator("swarm", Orchestrator)]
    assert time_row("founded_rollout", everyone, parse(["--runs=4"])) == {"founded_rollout": {"veil": [40.0, 40.0]}}


def test_a_rollout_changes_the_template_of_the_same_deployment_one_replica_at_a_time() -> None:
    old, new = (json.loads(demand.manifests()) for demand in (ROLLOUT, replace(ROLLOUT, replaces=ROLLOUT.word)))
    assert old["spec"].pop("template") != new["spec"].pop("template")
    assert old == new
    assert new["spec"]["strategy"]["rollingUpdate"] == {"maxSurge": 1, "maxUnavailable": 0}


def test_works_take_turns() -> None:
    turns = count()
    assert in_turn(2, lambda: float(next(turns)), lambda: 10.0 * next(turns)) == [[0.0, 2.0], [10.0, 30.0]]


def test_each_request_has_programs_of_its_own() -> None:
    again = replace(BURST)
    assert again.word != BURST.word
    assert again.manifests().count(f'["sleep", "{again.word}"]') == 20


@pytest.mark.parametrize("arguments", ["--beside swarm kubernetes", "--beside swarm --beside kubernetes"])
def test_both_peers_can_be_named(arguments: str, monkeypatch: pytest.MonkeyPatch) -> None:
    for peer in PEERS:
        monkeypatch.setitem(PEERS, peer, lambda: None)
    assert parse(arguments.split()).beside == ["swarm", "kubernetes"]


@pytest.mark.parametrize(
    "wrong", ["--runs 0", "--load 0", "--rows four", "--dir /dev/null", "--beside kubernetes --kind Workload"]
)
def test_wrong_options_are_refused(wrong: str) -> None:
    with pytest.raises(SystemExit, match="2"):
        parse(wrong.split())


def test_only_programs_with_the_argument_in_these_cgroups_count(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(running, "cgroup_roots", lambda: [tmp_path / "none", tmp_path])
    for name, pid in (("pods/one", os.getpid()), ("gone", 2**30)):
        (tmp_path / "ours" / name).mkdir(parents=True)
        (tmp_path / "ours" / name / "cgroup.procs").write_text(f"{pid}\n")
    own = Path("/proc/self/cmdline").read_text().split("\0")[0]
    assert (Programs(["/ours"]).count(own), Programs(["/ours"]).count("100001"), Programs(["/theirs"]).count(own)) == (1, 0, 0)
    with pytest.raises(TimeoutError, match="1 programs run after 0 s, not 2"):
        Programs(["/ours"]).wait(own, 2, 0)
    with pytest.raises(TimeoutError, match="0 programs run after 0 s, not 1"):
        Programs(["/ours"]).wait(own, 1, 0, but=os.getpid())


def test_one_slow_look_does_not_count_as_the_time_of_a_start() -> None:
    assert [running.pause_after(look_s) for look_s in (0.0, 0.002, 1.0)] == [running.LOOK_S, 0.1, running.LOOK_MAX_S]
