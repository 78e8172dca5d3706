"""`veil label` and `veil annotate`: what is there is not replaced unasked, and of several objects all change or none."""

import pytest

from tests.doubles.api import FakeNode, a_workload
from tests.unit.cli.invocation import Veil
from veil.client.kinds import WORKLOADS


@pytest.fixture(autouse=True)
async def workloads(served: FakeNode) -> None:
    async with served.client() as client:
        for name in ("hello", "other"):
            await client.create(WORKLOADS, a_workload(name), "default")


def labels(served: FakeNode, name: str) -> dict[str, str]:
    return served.store.get("Workload", "default", name)["metadata"].get("labels") or {}


async def test_labels_are_set_and_taken_away(veil: Veil, served: FakeNode) -> None:
    assert await veil("label", "workload/hello", "tier=front", "app-") == (0, "workload.veil.dev/hello labeled\n", "")
    assert labels(served, "hello") == {"tier": "front"}
    assert (await veil("label", "workload/hello", "tier=front")).out == "workload.veil.dev/hello unchanged\n"
    assert (await veil("label", "wl", "hello", "other", "a.example/b=c")).out.count("labeled") == 2
    assert labels(served, "other") == {"app": "other", "a.example/b": "c"}


async def test_another_value_is_replaced_only_when_it_is_said(veil: Veil, served: FakeNode) -> None:
    code, out, err = await veil("label", "wl", "hello", "other", "app=hello")
    assert (code, out, "other has app=other" in err, "--overwrite" in err) == (1, "", True, True)
    assert (labels(served, "hello"), labels(served, "other")) == ({"app": "hello"}, {"app": "other"})
    assert (await veil("label", "--overwrite", "wl", "other", "app=hello")).code == 0
    assert labels(served, "other") == {"app": "hello"}


async def test_annotations_stay_off_the_chain(veil: Veil, served: FakeNode) -> None:
    before = len(served.writer.applied)
    assert (await veil("annotate", "workload/hello", "owner=ann, of the shop")).out == "workload.veil.dev/hello annotated\n"
    assert served.store.get("Workload", "default", "hello")["metadata"]["annotations"]["owner"] == "ann, of the shop"
    assert len(served.writer.applied) == before


@pytest.mark.parametrize("words", [("none", "a=b"), ("workload", "a=b"), ("workload/hello",), ("a=b",), ("workload/none", "a=b")])
async def test_words_that_say_too_little(veil: Veil, served: FakeNode, words: tuple[str, ...]) -> None:
    before = len(served.writer.applied)
    assert (await veil("label", *words)).code == 1
    assert len(served.writer.applied) == before
