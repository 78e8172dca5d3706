"""The bench of `veil apply`: its figures have the names that are quoted, and running is what the kernel says runs."""

import os
from itertools import count
from pathlib import Path

import pytest

from bench import running
from bench.apply import Figure, in_turn, show
from bench.running import Programs

QUOTED = "three_s, three_vs_swarm, thirty_vs_swarm, burst_20x3_s, idle_cpu, idle_rss_mb"


def test_the_figures_have_their_names() -> None:
    assert set(QUOTED.split(", ")) <= set(Figure.__struct_fields__)


def test_the_table_shows_a_peer_only_where_there_was_one(capsys: pytest.CaptureFixture[str]) -> None:
    alone = Figure(three_s=1.0, thirty_s=4.0, burst_20x3_s=15.0, idle_cpu=1.5, idle_rss_mb=400, runs=5, cores=2, load_average=0.1)
    show(alone)
    lines = capsys.readouterr().out.splitlines()
    assert [line.split()[2:] for line in lines if line.startswith("3 replicas")] == [["1.00", "-", "-"]]


def test_works_take_turns_and_the_first_turn_does_not_count() -> None:
    turns = count()
    assert in_turn(3, lambda: float(next(turns)), lambda: 10.0 * next(turns)) == [4.0, 50.0]


def test_only_programs_with_the_argument_in_these_cgroups_count(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(running, "cgroup_roots", lambda: [tmp_path / "none", tmp_path])
    for name, pid in (("one", os.getpid()), ("gone", 2**30)):
        (tmp_path / "ours" / name).mkdir(parents=True)
        (tmp_path / "ours" / name / "cgroup.procs").write_text(f"{pid}\n")
    own = Path("/proc/self/cmdline").read_text().split("\0")[0]
    assert (Programs(["/ours"]).count(own), Programs(["/ours"]).count("100001"), Programs(["/theirs"]).count(own)) == (1, 0, 0)
    with pytest.raises(TimeoutError, match="1 programs run after 0 s, not 2"):
        Programs(["/ours"]).wait(own, 2, 0)
