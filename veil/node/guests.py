"""Applies the node's terms of lending to a workload. No answer depends on the owner's load."""

from collections.abc import Callable
from dataclasses import dataclass

from veil.base.types import Clock, Figures, ObjectId, namespace_of
from veil.cluster.chain.records import organisation_role, role_address
from veil.host.lending.guest_book import GuestBook
from veil.host.lending.hours import closes_at_s
from veil.host.lending.stored import Lending
from veil.model.store.envelopes import envelope_of
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS
from veil.secrecy.access.access import Access

UNKNOWN = "unknown"
"""Stands for the organisation of a namespace that is gone, or whose owner has not accepted it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Guests:
    """Says which organisation owns a workload, and what the current terms allow it."""

    lending: Lending
    book: GuestBook
    projection: Projection
    access: Access
    owns: Callable[[ObjectId], bool]
    clock: Clock

    def organisation(self, workload: ObjectId) -> str:
        """Returns the id of the organisation that owns the workload's namespace, or an owning account that belongs to none.

        A namespace that several organisations own counts for the oldest of them.
        """
        owners = set(map(self.projection.organisation_of, self.access.confirmed_owners(namespace_of(workload))))
        for row in self.projection.organisations():
            if row.id in owners or role_address(organisation_role(row.id)) in owners:
                return row.id
        return min(owners, default=UNKNOWN)

    def name_of(self, organisation: str) -> str:
        """Returns what people call the organisation with this id."""
        return next((row.display_name for row in self.projection.organisations() if row.id == organisation), organisation)

    def admits(self, workload: ObjectId) -> bool:
        """True if the workload may get a place here now, room permitting."""
        if self.owns(workload):
            return True
        terms = self.lending.terms
        stay = self.book.stays.get(self.stay_name(workload)) if terms.longest_stay_s else None
        if stay is not None and stay.is_ending(terms, int(self.clock.now_s())):
            return False
        return terms.lends_to(self.organisation(workload)) and self.is_open()

    def is_open(self) -> bool:
        """True if the hours of lending go on for longer than the notice that a new guest is owed."""
        terms = self.lending.terms
        return closes_at_s(terms.hours, self.clock.now_s(), within_s=terms.notice_s) is None

    def admission(self) -> object:
        """Returns a value that changes whenever a refused workload may be admitted, so that waiting replicas hear of it."""
        terms = self.lending.terms
        now_s = int(self.clock.now_s())
        return terms, self.is_open(), {name for name, stay in self.book.stays.items() if stay.is_ending(terms, now_s)}

    def stay_name(self, workload: ObjectId) -> str:
        """Returns the key under which the node records how long the workload has been here, its *stay*.

        A new workload under an old name has another key.
        """
        row = self.projection.object(KINDS["Workload"], workload)
        envelope = envelope_of(row) if row is not None else None
        return (workload + (envelope.uid if envelope is not None else b"")).hex()

    def may_keep_data(self, workload: ObjectId) -> bool:
        """True if the terms let the workload have claims here."""
        return self.owns(workload) or self.lending.terms.keeps_data_of(self.organisation(workload))

    def quota(self, organisation: str) -> Figures | None:
        """Returns the most that the organisation may hold; a resource without a limit has ``UNLIMITED``."""
        return self.lending.terms.quotas.get(organisation)
