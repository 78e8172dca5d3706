"""The terms say what a node lends, to whom and when. They are the operator's own, and never go on the chain."""

from dataclasses import astuple
from typing import Annotated

from msgspec import Meta, Struct

from veil.base.types import NOTHING, Figures
from veil.host.lending.hours import WeeklySpan

NOTICE_S = 300
"""How long a guest has to move, unless the operator chooses another time."""

DURATION_MAX_S = 366 * 86400

UNLIMITED = 1 << 62
"""A quota has this amount for a resource that the operator has not limited."""

_Duration = Annotated[int, Meta(ge=0, le=DURATION_MAX_S)]


class Terms(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Holds what the operator has chosen. Organisations are named by their ids, which outlast a change of name."""

    share: Figures | None
    """What all guests together may hold; None to lend whatever is free."""
    borrowers: frozenset[str] | None = None
    """The organisations that may run work here; None for all."""
    data_keepers: frozenset[str] | None = None
    """The borrowers that may keep claims here; None for all."""
    quotas: dict[str, Figures] = {}
    hours: tuple[WeeklySpan, ...] = ()
    """When guests may run; empty for always."""
    longest_stay_s: _Duration = 0
    """How long one guest may run; 0 for no limit."""
    notice_s: _Duration = NOTICE_S

    def __post_init__(self) -> None:
        for figures in (self.share or NOTHING, *self.quotas.values()):
            if min(astuple(figures)) < 0:
                raise ValueError("an amount is negative")

    def lends_to(self, organisation: str) -> bool:
        """True if the organisation may run work here during the hours."""
        return self.share != NOTHING and (self.borrowers is None or organisation in self.borrowers)

    def keeps_data_of(self, organisation: str) -> bool:
        """True if the organisation may keep claims here."""
        return self.data_keepers is None or organisation in self.data_keepers


WHATEVER_IS_FREE = Terms(share=None)
"""The terms of a node whose operator has chosen none."""
