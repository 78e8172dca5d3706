"""What a node says of its parts: the checks that have something to decide themselves."""

from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from tests.unit.node.conditions.table import health_of, verdict
from veil.base.identity import Identity, peer_id_text
from veil.errors import RuntimeUnavailable
from veil.node.conditions.health import ConditionVerdict


@pytest.mark.parametrize(("missing", "said"), [("safe", ""), ("finalized", "the chain has no finalized block")])
async def test_a_chain_whose_blocks_never_get_final_is_told(missing: str, said: str) -> None:
    base, state = MagicMock(), MagicMock()
    base.chain.missing_levels, base.settings.finality = {missing}, "finalized"
    state.view.policy.return_value.finality = ""
    found = await verdict("BlocksFinal", health_of(local=base, state=state))
    assert found.message.startswith(said)
    assert found.is_ok == (not said)


async def test_no_ether_and_unforeseen_errors_are_conditions() -> None:
    health = health_of(local=MagicMock(faults=Mock(problem="KeyError in loop.py:7")))
    health.funds.problem = "no ether"
    assert await verdict("Funded", health) == (False, "NoEther", "no ether")
    assert await verdict("Working", health) == (False, "UnexpectedError", "KeyError in loop.py:7")


@pytest.mark.parametrize(("status", "is_member"), [("Cordoned", True), ("Leaving", False), ("Gone", False), (None, False)])
async def test_a_key_holder_that_has_left_is_named(status: str | None, is_member: bool) -> None:
    stays, other = Identity.generate().peer_id, Identity.generate().peer_id
    keys, rows = MagicMock(), {stays: Mock(status="Active"), other: Mock(status=status) if status else None}
    keys.epochs.parts.key_epoch.committee = (stays, other)
    found = await verdict("KeyHolders", health_of(keys=keys, state=Mock(projection=Mock(node=rows.get))))
    said = f"1 of 2 members that hold a share of the key have left: {peer_id_text(other)}"
    assert found == ((True, "AllMembers", "") if is_member else (False, "HolderLeft", said))


async def test_a_runtime_that_does_not_answer_is_told() -> None:
    runtime = AsyncMock()
    health = health_of(local=MagicMock(runtime=runtime))
    assert await verdict("RuntimeReady", health) == (True, "Answers", "")
    runtime.version.side_effect = RuntimeUnavailable("no socket")
    assert await verdict("RuntimeReady", health) == (False, "Away", "RuntimeUnavailable: no socket")


async def test_a_node_that_signs_with_its_former_operator_s_key_is_told() -> None:
    row = Mock(operator="0xnew", status="Active", proven=True, down_incarnation=None)
    state = Mock(projection=Mock(node=Mock(return_value=row)))

    async def registered(operator: str) -> ConditionVerdict:
        return await verdict("Registered", health_of(local=MagicMock(chain=Mock(operator=operator)), state=state))

    found = await registered("0xold")
    assert (found.is_ok, found.reason) == (False, "OtherOperator")
    assert "0xnew" in found.message
    assert await registered("0xnew") == (True, "Active", "")
    row.info = None
    found = await registered("0xnew")
    assert (found.is_ok, found.reason) == (True, "NotPublished")


@pytest.mark.parametrize(
    ("epoch", "pads", "said"), [("", "first pads", "first pads"), ("", "", ""), ("no epoch", "first pads", "no epoch")]
)
async def test_keys_are_ready_once_the_committee_holds_this_nodes_pads(epoch: str, pads: str, said: str) -> None:
    health = health_of(
        keys=Mock(epochs=Mock(problem=epoch, refusal=None, error=None)), replicas=MagicMock(placement=Mock(pads_problem=pads))
    )
    assert (await verdict("KeysReady", health)).message == said
