"""`veil scale`: the number changes, and nothing else does. `veil restart`: one replica begins anew."""

from pathlib import Path

import pytest
import yaml

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.unit.cli.invocation import Veil


async def test_the_number_alone_changes(veil: Veil, served: FakeNode, tmp_path: Path) -> None:
    (tmp_path / "hello.yaml").write_text(yaml.safe_dump(a_workload()))
    await veil("apply", "-f", str(tmp_path / "hello.yaml"))
    before = served.store.get("Workload", "default", "hello")["spec"]
    assert await veil("scale", "workload/hello", "--replicas", "5") == (0, "workload.veil.dev/hello scaled\n", "")
    assert served.store.get("Workload", "default", "hello")["spec"] == {**before, "replicas": 5}


@pytest.mark.parametrize("words", [("workload",), ("node/a",), ("hello",)])
async def test_what_has_no_replicas(veil: Veil, words: tuple[str, ...]) -> None:
    assert (await veil("scale", *words, "--replicas", "5")).code == 1


async def test_one_replica_restarts(veil: Veil, served: FakeNode) -> None:
    served.store.put(an_instance("hello-1-0"))
    served.store.put(an_instance("done-1-0", "Succeeded"))
    assert await veil("restart", "hello-1-0") == (0, "instance.veil.dev/hello-1-0 is restarting\n", "")
    ended, unknown = await veil("restart", "done-1-0"), await veil("restart", "none-1-0")
    assert (ended.code, "has finished permanently" in ended.err, unknown.code) == (1, True, 1)
    assert [one[0] for one in served.execs.restarted] == ["hello-1-0"]
