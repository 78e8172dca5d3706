"""What a node says of its parts: the checks that have something to decide themselves."""

import inspect
from typing import Any
from unittest.mock import Mock

import pytest

from veil.node.conditions.checks import NodeConditions
from veil.node.conditions.health import Condition, ConditionVerdict


def condition(kind: str, **parts: Any) -> Condition:
    given = {name: Mock() for name in inspect.signature(NodeConditions).parameters} | parts
    return next(one for one in NodeConditions(**given).all() if one.kind == kind)


@pytest.mark.parametrize(("missing", "said"), [("", ""), ("finalized", "the chain has no finalized block")])
async def test_a_chain_whose_blocks_never_get_final_is_told(missing: str, said: str) -> None:
    found = await condition("BlocksFinal", missing_level=lambda: missing).check()
    assert isinstance(found, str)
    assert found.startswith(said)
    assert bool(found) == bool(missing)


async def test_no_ether_and_unforeseen_errors_are_conditions() -> None:
    assert await condition("Funded", funds=Mock(problem="no ether")).check() == "no ether"
    assert await condition("Working", faults=Mock(problem="KeyError in loop.py:7")).check() == "KeyError in loop.py:7"


async def test_a_node_that_signs_with_its_former_operator_s_key_is_told() -> None:
    row = Mock(operator="0xnew", status="Active", proven=True, down_incarnation=None)
    projection = Mock(node=Mock(return_value=row))
    found = await condition("Registered", projection=projection, operator="0xold").check()
    assert isinstance(found, ConditionVerdict)
    assert (found.well, found.reason) == (False, "OtherOperator")
    assert "0xnew" in found.message
    assert await condition("Registered", projection=projection, operator="0xnew").check() == ""
    row.info = None
    found = await condition("Registered", projection=projection, operator="0xnew").check()
    assert isinstance(found, ConditionVerdict)
    assert (found.well, found.reason) == (True, "NotPublished")


async def test_keys_are_ready_once_the_committee_holds_this_nodes_pads() -> None:
    for problem in ("this node's first pads are being made", ""):
        assert await condition("KeysReady", epochs=Mock(problem=""), pads_problem=Mock(return_value=problem)).check() == problem
    assert await condition("KeysReady", epochs=Mock(problem="no epoch"), pads_problem=lambda: "pads").check() == "no epoch"
