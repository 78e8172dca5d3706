"""The checks that come before a command's write stop only what they are meant to stop."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from veil.cli.nodes import before_leave
from veil.cli.nodes.node import _empty
from veil.cli.registry.policy import _check_periods
from veil.cli.registry.registry import _warn_of_superseded
from veil.cluster.chain.governance import upgrades
from veil.cluster.chain.governance.time_to_leave import DAY_S
from veil.cluster.chain.ports import NodeStatus
from veil.cluster.chain.records import StakeTerms
from veil.errors import ConfigInvalid, Conflict

TERMS = StakeTerms(min_stake_wei=0, dispute_bond_wei=0, unbond_period_s=7 * DAY_S, resolve_period_s=3 * DAY_S)


def a_chain(operator: str = "operator", **answers: Any) -> Any:
    """A registry whose functions return ``answers``."""
    return SimpleNamespace(operator=operator, **{name: AsyncMock(return_value=value) for name, value in answers.items()})


@pytest.mark.parametrize(
    ("signer", "paused", "drains"),
    [("operator", False, True), ("admin", False, True), ("payee", False, False), ("operator", True, False)],
)
async def test_a_leaving_node_is_drained_by_the_accounts_that_may_cordon_it(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, signer: str, paused: bool, drains: bool
) -> None:
    monkeypatch.setattr(before_leave, "is_running", lambda _: True)
    monkeypatch.setattr(before_leave, "wait_until_empty", lambda *_: None)
    chain = a_chain(signer, read=paused, has_role=signer == "admin", set_node_status=None)
    row: Any = SimpleNamespace(status="Active", operator="operator", peer=b"peer", name="node-1")
    if drains:
        await _empty(chain, row, tmp_path, 1.0)
        chain.set_node_status.assert_awaited_once_with(b"peer", NodeStatus.CORDONED)
    else:
        with pytest.raises(Conflict, match="can drain the node"):
            await _empty(chain, row, tmp_path, 1.0)


async def test_periods_that_do_not_fit_are_refused_only_if_they_grow(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Released registries have a delay of ten days, which their own terms do not fit."""
    monkeypatch.setattr(upgrades, "timelock_delay_s", AsyncMock(return_value=10 * DAY_S))
    chain = a_chain(stake_terms=TERMS)
    for days in (5, 7):
        await _check_periods(chain, replace(TERMS, unbond_period_s=days * DAY_S), False)
        assert "cannot leave before it" in capsys.readouterr().err
    with pytest.raises(ConfigInvalid, match="cannot leave before it"):
        await _check_periods(chain, replace(TERMS, unbond_period_s=8 * DAY_S), False)


async def test_a_policy_that_cannot_be_read_stops_no_upgrade(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(upgrades, "governing_of", AsyncMock(return_value=None))
    await _warn_of_superseded(a_chain(get_policy=b"another program's policy"), 0)
    assert "warning: cannot check" in capsys.readouterr().err
