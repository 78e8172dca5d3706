"""Gives members' accounts their gas, through a block's withdrawals. One gwei buys one unit of gas.

The allowance comes by the minute, so an account that was drained can send again soon. A member that outbids the others has to
fill whole blocks, whose base fee then grows by an eighth each time: that burns a year's allowance within minutes.
"""

from collections.abc import Mapping
from typing import NamedTuple

from veil.cluster.members_chain.rules.blocks import Grant

# All validators have to agree on these figures: a change needs a new tag in genesis.py.
MINUTE_GWEI = 1_500_000
FULL_GWEI = 5 * 10**9
"""An account gets MINUTE_GWEI for each minute, until it has this."""

WELCOME_GWEI = 10**9
"""A new account gets this at once: its *welcome*."""

WELCOMES_FIRST = 100
WELCOME_EVERY_S = 12 * 3600
"""The chain welcomes WELCOMES_FIRST accounts, and one more in each such period: a member can replace its accounts at will."""

METER = bytes.fromhex("ee" * 20)
"""This account has no key and gets each welcome too, so that its balance counts them."""


class AccountState(NamedTuple):
    gwei: int
    nonce: int

    @property
    def is_new(self) -> bool:
        """True until the account has had its welcome or has sent a transaction, and never again."""
        return self.nonce == 0 and self.gwei < WELCOME_GWEI


def grants(accounts: Mapping[bytes, AccountState], *, minutes: int, metered_gwei: int, age_s: int) -> tuple[Grant, ...]:
    """Returns what a block gives, if ``minutes`` minutes have begun since its parent and the chain is ``age_s`` old."""
    welcomes_left = max(0, WELCOMES_FIRST + age_s // WELCOME_EVERY_S - metered_gwei // WELCOME_GWEI)
    welcomed = sorted(account for account, state in accounts.items() if state.is_new)[:welcomes_left]
    amounts = {account: min(minutes * MINUTE_GWEI, FULL_GWEI - state.gwei) for account, state in accounts.items()}
    amounts |= dict.fromkeys(welcomed, WELCOME_GWEI) | {METER: len(welcomed) * WELCOME_GWEI}
    return tuple(sorted((account, gwei) for account, gwei in amounts.items() if gwei > 0))
