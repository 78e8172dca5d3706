"""What is printed at the end of storms."""

from collections import Counter

import pytest

from tests.storms.judge import Stint, Twin
from tests.storms.kernel import Replica
from tests.storms.report import Held, Report

pytestmark = pytest.mark.unit

WEB = Replica("web", 1, 0, 7)


def test_every_figure_is_in_it() -> None:
    report = Report(
        storms=2,
        faults=Counter({"power cut": 3, "node killed": 1}),
        taken=60,
        taken_s=[41.2, 38.0],
        lost={"w02", "w01"},
        twins=[Twin(Stint(WEB, "a", 0, until_s), Stint(WEB, "b", 10, 60)) for until_s in (31, 22)],
        begin={"a": Held(300.4, 120, 60), "b": Held(310, 121, 60)},
        end={"a": Held(350, 130, 3600)},
    )
    assert [*report.lines()] == [
        "storms: 2",
        "faults: 4 (3 power cut, 1 node killed)",
        "new workloads taken: 60, all of a storm's within 41 s",
        "workloads lost: 2 (w01, w02)",
        "replicas that ran twice: 2, the longest for 21 s",
        "node a: 300 MB, 120 descriptors, 60 s old at the begin; 350 MB, 130 descriptors, 3600 s old at the end",
        "node b: 310 MB, 121 descriptors, 60 s old at the begin; not there at the end",
    ]


def test_a_storm_that_met_nothing() -> None:
    assert [*Report(storms=1).lines()] == [
        "storms: 1",
        "faults: 0",
        "new workloads taken: 0",
        "workloads lost: 0",
        "replicas that ran twice: 0",
    ]
