"""Shows and changes the node's terms of lending, for `veil lend`."""

import asyncio
import time
from collections.abc import Callable, Iterator

from msgspec import structs

from veil.base.settings.node import NodeSettings
from veil.base.types import NOTHING, Figures, Obj, rfc3339, together
from veil.errors import NodeUnavailable
from veil.host.lending.changes import TermsChange, changed_terms
from veil.host.lending.hours import hours_text, is_open_longer_than
from veil.host.lending.notices import WORDS
from veil.host.lending.shares import FREE, LendableMachine, amounts_of, check_room
from veil.host.lending.terms import Terms
from veil.host.runtime.containerd.isolation.views import view_warnings
from veil.model.rollout.names import instance_name
from veil.model.store.journal import Binding
from veil.node.guests import Guests
from veil.node.lending.exposure import exposures
from veil.node.lending.machine import check_disk, lendable_machine, lendable_quota
from veil.node.lending.reclaiming import Reclaiming
from veil.node.parts.viewpoint import Viewpoint
from veil.secrecy.placement.promises import organisation_in

OWN_MEMORY_BYTES = 1 << 30


class LendingDesk:
    """Implements the API's LendingSource. Only a Kubernetes member has ``quota``, which takes the place of its machine."""

    def __init__(
        self,
        settings: NodeSettings,
        viewpoint: Viewpoint,
        guests: Guests,
        reclaiming: Reclaiming,
        has_read_chain: Callable[[], bool],
        *,
        quota: Callable[[], Figures] | None = None,
    ) -> None:
        self._quota = quota
        self._settings = settings
        self._viewpoint = viewpoint
        self._guests = guests
        self._reclaiming = reclaiming
        self._has_read_chain = has_read_chain

    async def show(self) -> Obj:
        return self._report(await self._machine(), *await self._view_warnings())

    async def change(self, change: TermsChange) -> Obj:
        if not self._has_read_chain():
            raise NodeUnavailable("the node has not read the chain yet", hint="try again; `veil doctor` shows what it waits for")
        machine = await self._machine()
        if machine.size == NOTHING and (change.share not in (None, FREE) or change.quotas):
            raise NodeUnavailable("the node has read no quota to lend from", hint="try again; `veil doctor` shows what it lacks")
        # Nothing waits from here until the terms hold, so no round and no other change comes between.
        stored = self._guests.lending.terms
        before = self._within_quota(stored, machine)
        terms = changed_terms(before, change, machine, self._organisation_ids())
        if terms.share is not None:
            own = [binding for binding in self._reclaiming.unfinished_bindings() if self._guests.owns(binding.object_id)]
            check_room(
                terms.share, machine, owner_holds=together(map(self._reclaiming.figures, own)), present=before.share or NOTHING
            )
        disk_warning = check_disk(self._settings, terms.share) if terms.share != before.share else ""
        self._guests.lending.change(structs.replace(terms, share=stored.share) if change.share is None else terms)
        await self._reclaiming.sync()
        return self._report(machine, disk_warning, *await self._view_warnings())

    async def _machine(self) -> LendableMachine:
        if self._quota is not None:
            return lendable_quota(self._quota())
        return await asyncio.to_thread(lendable_machine, self._settings)

    def _within_quota(self, terms: Terms, machine: LendableMachine) -> Terms:
        """Returns the terms with the share that a Kubernetes member really lends. The stored one may be WHOLE_QUOTA."""
        if self._quota is None or terms.share is None:
            return terms
        return structs.replace(terms, share=terms.share.at_most(machine.size))

    async def _view_warnings(self) -> list[str]:
        settings = self._settings
        warnings = ["; ".join(exposure) for exposure in exposures(settings).values() if exposure]
        if settings.runtime == "containerd":
            warnings += await asyncio.to_thread(view_warnings, settings.containerd_socket, settings.containerd_namespace)
        return warnings

    def _other_organisations(self) -> dict[str, str]:
        """Returns the ids of the other organisations that run nodes, by name."""
        own = organisation_in(self._guests.projection, self._viewpoint.peer)
        return {row.display_name: row.id for row in self._guests.projection.organisations() if not row.witness and row.id != own}

    def _organisation_ids(self) -> dict[str, str]:
        """Returns the organisations' ids, by their names and by their operators' accounts."""
        return {
            str(row.operator): str(row.organisation) for row in self._guests.projection.members().values()
        } | self._other_organisations()

    def _report(self, machine: LendableMachine, *warnings: str) -> Obj:
        guests = self._guests
        terms = self._within_quota(self._guests.lending.terms, machine)
        bindings = [binding for binding in self._reclaiming.unfinished_bindings() if not guests.owns(binding.object_id)]
        known = (*self._other_organisations().values(), *terms.quotas, *(terms.borrowers or ()))
        held: dict[str, list[Binding]] = {organisation: [] for organisation in known}
        for binding in bindings:
            held.setdefault(guests.organisation(binding.object_id), []).append(binding)
        return {
            "apiVersion": "veil.dev/v1alpha1",
            "kind": "Lending",
            "node": self._viewpoint.name() or self._settings.name,
            "machine": None if self._settings.runtime == "kubernetes" else amounts_of(machine.size),
            "share": None if terms.share is None else amounts_of(terms.share),
            "held": amounts_of(together(map(self._reclaiming.figures, bindings))),
            "to": None if terms.borrowers is None else sorted(map(guests.name_of, terms.borrowers)),
            "data": None if terms.data_keepers is None else sorted(map(guests.name_of, terms.data_keepers)),
            "hours": hours_text(terms.hours),
            "timeZone": time.localtime(guests.clock.now_s()).tm_zone,
            "open": guests.is_open(),
            "longestStaySeconds": terms.longest_stay_s or None,
            "noticeSeconds": terms.notice_s,
            "organisations": [self._borrower(name, held[name]) for name in sorted(held, key=guests.name_of)],
            "notices": [self._notice(binding) for binding in bindings if binding.key.text in guests.book.notices],
            "otherRules": list(self._other_rules(terms)),
            "warnings": [*filter(None, warnings), *_warnings(terms, machine, is_quota=self._quota is not None)],
        }

    def _borrower(self, organisation: str, bindings: list[Binding]) -> Obj:
        terms = self._guests.lending.terms
        quota = self._guests.quota(organisation)
        return {
            "id": organisation,
            "name": self._guests.name_of(organisation),
            "mayRun": terms.lends_to(organisation),
            "mayKeepData": terms.lends_to(organisation) and terms.keeps_data_of(organisation),
            "quota": None if quota is None else amounts_of(quota),
            "instances": len(bindings),
            "held": amounts_of(together(map(self._reclaiming.figures, bindings))),
        }

    def _notice(self, binding: Binding) -> Obj:
        notice = self._guests.book.notices[binding.key.text]
        return {
            "namespace": binding.namespace,
            "name": instance_name(binding.name, binding.generation, binding.replica),
            "organisation": self._guests.name_of(self._guests.organisation(binding.object_id)),
            "reason": notice.cause.value,
            "message": WORDS[notice.cause],
            "deadline": rfc3339(notice.deadline_s),
            "stopping": binding.state == "superseded",
        }

    def _other_rules(self, terms: Terms) -> Iterator[str]:
        settings = self._settings
        if self._viewpoint.status() == "Cordoned":
            yield "the node is cordoned, and accepts no work until `veil node uncordon`"
        if settings.hours:
            yield "VEIL_HOURS closes the node to your own work too, and sets no deadline"
        if settings.owners:
            yield f"VEIL_ALLOWED_OWNERS admits only {', '.join(settings.owners)}"
        if settings.quota:
            yield f"VEIL_NODE_QUOTA admits at most {settings.quota} replicas of one owner"
        if settings.instances:
            yield f"VEIL_NODE_INSTANCES admits at most {settings.instances} Pods"
        if percent := settings.secret_reserve_percent:
            effect = f"withholds up to {percent} % from guests" if terms.share is None else "has no effect on a share"
            yield f"VEIL_SECRET_RESERVE_PERCENT {effect}"
        if self._quota is not None and terms.share is not None:
            yield "guests notice when the Kubernetes cluster has no room for a pod that fits into the share"
        if terms.quotas:
            yield "a quota counts requests and used memory; beyond their requests, guests can use idle processors and disk"
        if terms.share is None and terms.data_keepers:
            yield "without a share, claims also need the label veil.dev/ask-freely (docs/concepts/privacy.md)"


def _warnings(terms: Terms, machine: LendableMachine, *, is_quota: bool) -> Iterator[str]:
    """``is_quota``: ``machine`` is a Kubernetes member's quota, of which the node's own processes need nothing."""
    if terms.share is not None and terms.share.without(machine.size) != NOTHING:
        yield "the share is larger than this node: lend less, or raise VEIL_CAPACITY_*"
    elif (
        not is_quota and terms.share not in (None, NOTHING) and machine.size.without(terms.share).memory_bytes < OWN_MEMORY_BYTES
    ):
        yield "less than 1Gi of memory is left for the node's own processes: lend less memory"
    if not is_open_longer_than(terms.hours, terms.notice_s):
        yield "the hours are never longer than the notice, so the node accepts no guests: shorten --notice"
