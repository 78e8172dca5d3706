"""Who writes what nodes of an earlier release misread is told so."""

from typing import Any

import pytest

from tests.doubles.api import a_node
from veil.base.types import Obj
from veil.model.manifest.earlier_releases import warning


def node(name: str, version: str = "", **status: Any) -> Obj:
    made = a_node(name)
    return {**made, "status": {**made["status"], **({"version": version} if version else {}), **status}}


OLD, NEW = node("node-1"), node("node-2", "0.2.0")


@pytest.mark.parametrize(
    ("spec", "nodes", "said"),
    [
        ({"ordered": True}, [NEW, OLD], "node-1 run an earlier release, whose nodes replace its replicas without an order"),
        ({"everyNode": True}, [OLD], "do not count nodes"),
        ({"parallelism": 1}, [OLD], "without their numbers"),
        ({"ordered": True, "template": {"volumes": [{"claim": {"size": "1Gi"}}]}}, [OLD], "do not find its data"),
        ({"replicas": 3, "ordered": False}, [OLD], ""),
        ({"ordered": True}, [NEW], ""),
        ({"ordered": True}, [node("node-1", phase="Cordoned"), node("node-3", conditions=[])], ""),
    ],
)
def test_the_warning_names_the_nodes_and_what_they_do(spec: Obj, nodes: list[Obj], said: str) -> None:
    text = warning(spec, nodes)
    assert said in text
    assert bool(said) == bool(text)
