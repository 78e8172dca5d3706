"""What may hold a node that leaves, and for how long: pauses, disputes, new terms."""

from dataclasses import replace
from typing import Any

import pytest

from tests.integration.chain.conformance.setting import TERMS, Bench, digest, join
from veil.base.types import PeerId, Shard
from veil.cluster.chain.administration import TERMS_NOTICE_S
from veil.cluster.chain.ports import NodeStatus
from veil.errors import Conflict, Forbidden, InvalidInput, Refused

ABOUT: dict[str, Any] = {"evidence": digest("evidence"), "bond_wei": TERMS.dispute_bond_wei}


async def staked(bench: Bench) -> PeerId:
    """Account 1 operates a member with a stake of 100 wei, and has appended to shard 7."""
    node = await join(bench, 1)
    admin, operator = await bench.client(0), await bench.client(1)
    await admin.set_stake_terms(TERMS)
    await operator.stake(node, 100)
    await operator.append_placements(Shard(7), 1, digest("root"), 3, digest("data"))
    return node


async def a_guardian_holds_no_leaver(bench: Bench) -> None:
    """Nor does its pause free one: accusers and arbiters go on."""
    node = await staked(bench)
    admin, operator, guardian, payee = [await bench.client(index) for index in range(4)]
    await operator.set_payee(node, payee.operator)
    with pytest.raises(Forbidden):
        await payee.set_node_status(node, NodeStatus.CORDONED)
    await admin.grant_role("GUARDIAN", guardian.operator)
    await guardian.set_paused(True)
    with pytest.raises(Refused, match="paused"):
        await operator.set_node_status(node, NodeStatus.CORDONED)
    await payee.set_node_status(node, NodeStatus.LEAVING)
    dispute = await guardian.dispute_append(Shard(7), 1, accused=node, **ABOUT)
    await guardian.add_evidence(dispute, digest("more"))
    await admin.resolve_dispute(dispute, upheld=True, slash_wei=30, reason=digest("why"))
    await admin.slash(node, 10, digest("why"))
    await bench.advance(TERMS.unbond_period_s + 1)
    await payee.set_node_status(node, NodeStatus.GONE)
    assert await admin.credit_of(payee.operator) == 60
    await payee.withdraw(payee.operator)


async def an_administrator_pauses_everything(bench: Bench) -> None:
    """Also during a guardian's pause."""
    node = await staked(bench)
    admin, operator, guardian = await bench.client(0), await bench.client(1), await bench.client(2)
    await admin.grant_role("GUARDIAN", guardian.operator)
    await guardian.set_paused(True)
    await admin.set_paused(True)
    with pytest.raises(Refused, match="paused"):
        await operator.set_node_status(node, NodeStatus.LEAVING)
    with pytest.raises(Refused, match="paused"):
        await guardian.dispute_append(Shard(7), 1, accused=node, **ABOUT)


async def disputes_hold_a_leaver_for_one_resolve_period(bench: Bench) -> None:
    """That is the period under which it left, though a longer one applies by the time of the dispute."""
    long = replace(TERMS, unbond_period_s=TERMS_NOTICE_S)
    admin, operator, other = await bench.client(0), await bench.client(1), await bench.client(2)
    node = await staked(bench)
    await admin.set_stake_terms(long)
    await bench.advance(TERMS_NOTICE_S + 1)
    await admin.set_stake_terms(replace(long, resolve_period_s=10 * TERMS_NOTICE_S))
    await bench.advance(TERMS_NOTICE_S // 2)
    await operator.set_node_status(node, NodeStatus.LEAVING)
    await bench.advance(TERMS_NOTICE_S * 3 // 4)
    dispute = await other.dispute_append(Shard(7), 1, accused=node, **ABOUT)
    assert (await other.get_dispute(dispute)).deadline_s == (await other.stake_of(node)).unbond_at_s + long.resolve_period_s
    await bench.advance(TERMS_NOTICE_S // 4 + 1)
    with pytest.raises(Conflict):
        await operator.lapse_dispute(dispute)
    await bench.advance(long.resolve_period_s)
    await operator.lapse_dispute(dispute)
    await operator.set_node_status(node, NodeStatus.GONE)


async def harder_terms_wait(bench: Bench) -> None:
    """A higher bond waits like the periods, and a longer period for a week at least. A lower bond applies at once."""
    node = await staked(bench)
    admin, other = await bench.client(0), await bench.client(2)
    await admin.set_stake_terms(replace(TERMS, dispute_bond_wei=500, resolve_period_s=TERMS.resolve_period_s + 1))
    await bench.advance(TERMS.unbond_period_s + 1)
    assert await other.dispute_bond() == TERMS.dispute_bond_wei
    dispute = await other.dispute_append(Shard(7), 1, accused=node, **ABOUT)
    await bench.advance(TERMS_NOTICE_S)
    await other.lapse_dispute(dispute)
    assert await other.dispute_bond() == 500
    with pytest.raises(InvalidInput):
        await other.dispute_append(Shard(7), 1, accused=node, **ABOUT)
    await admin.set_stake_terms(replace(TERMS, dispute_bond_wei=3))
    assert await other.dispute_bond() == 3
