"""Compares a timelock's delay with the time that an operator who disagrees with an upgrade needs to leave with the stake."""

DAY_S = 24 * 3600

NOTICE_S = 3 * DAY_S
"""How long an operator has to notice a scheduled change and start leaving."""

UNBOND_PERIOD_S = 7 * DAY_S
"""How long a stake in a new registry stays liable after its node left. It is the contract's own figure."""

RESOLVE_PERIOD_S = 3 * DAY_S
"""How long an arbiter of a new registry has, and so how long disputes can hold a leaver. It is the contract's own figure."""


def safe_delay_s(unbond_period_s: int, resolve_period_s: int) -> int:
    """Returns a delay that is long enough for these periods, with a day to collect the stake."""
    return NOTICE_S + unbond_period_s + resolve_period_s + DAY_S


DELAY_S = safe_delay_s(UNBOND_PERIOD_S, RESOLVE_PERIOD_S)
"""How long a new timelock waits."""


def too_short(delay_s: int, unbond_period_s: int, resolve_period_s: int) -> str:
    """Returns what is wrong with a timelock's delay, for people; empty if all is well."""
    if delay_s > NOTICE_S + unbond_period_s + resolve_period_s:
        return ""
    return (
        f"an upgrade takes effect after {_period_text(delay_s)}, so an operator that disagrees cannot leave before it: that "
        f"takes {_period_text(NOTICE_S)} to notice, {_period_text(unbond_period_s)} to unbond and "
        f"{_period_text(resolve_period_s)} for a dispute"
    )


def _period_text(period_s: int) -> str:
    days, rest_s = divmod(period_s, DAY_S)
    return f"{period_s:,} s" if rest_s or days < 2 else f"{days} days"
