"""The allowance and the pace of blocks fit the rest of Veil, and bound what one member can do."""

from veil.cluster.chain.later_blocks import STILL_S
from veil.cluster.members_chain.rules import allowance
from veil.cluster.members_chain.rules.allowance import FULL_GWEI, METER, MINUTE_GWEI, WELCOME_GWEI, AccountState, grants
from veil.cluster.members_chain.rules.blocks import AHEAD_MAX_S, FRESH_S, GAS_LIMIT, TIP_WEI
from veil.cluster.members_chain.watch.empty_blocks import SHORT_PAUSE_S
from veil.node.chain_follower import CLOCK_OFF_MAX_S, SILENCE_MAX_S

MISSED_ROUND_S = 6


def test_an_idle_chain_does_not_look_stopped_to_release_0_8_0() -> None:
    assert min(STILL_S, FRESH_S, SILENCE_MAX_S - AHEAD_MAX_S) > SHORT_PAUSE_S + MISSED_ROUND_S
    assert AHEAD_MAX_S < CLOCK_OFF_MAX_S


def test_accounts_fill_by_the_minute_up_to_the_brim() -> None:
    accounts = {b"drained": AccountState(0, 1), b"nearly": AccountState(FULL_GWEI - 1, 0), b"rich": AccountState(2**70, 0)}
    assert grants(accounts, minutes=0, metered_gwei=0, age_s=0) == ()
    assert grants(accounts, minutes=2, metered_gwei=0, age_s=0) == ((b"drained", 2 * MINUTE_GWEI), (b"nearly", 1))


def test_replacing_accounts_gains_only_the_welcomes_that_are_left() -> None:
    accounts, used = dict.fromkeys((b"a", b"b"), AccountState(1, 0)), allowance.WELCOMES_FIRST * WELCOME_GWEI
    assert grants(accounts, minutes=0, metered_gwei=2 * used, age_s=0) == ()
    later = grants(accounts, minutes=1, metered_gwei=used, age_s=allowance.WELCOME_EVERY_S)
    assert dict(later) == {b"a": WELCOME_GWEI, b"b": MINUTE_GWEI, METER: WELCOME_GWEI}


def test_a_years_allowance_fills_blocks_for_minutes() -> None:
    wei, base_fee_wei, blocks = 365 * 24 * 60 * MINUTE_GWEI * 10**9, 7, 0
    while (wei := wei - GAS_LIMIT * (base_fee_wei + TIP_WEI)) > 0:
        base_fee_wei, blocks = base_fee_wei + max(1, base_fee_wei // 8), blocks + 1
    assert blocks < 300
