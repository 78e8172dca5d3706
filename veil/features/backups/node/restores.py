"""A home node orders a restore, and the acting home node carries it out. Every step is on the chain, so another can take over.

1. The order is recorded, with the backups that it takes.
2. The claims are held: no program starts on them. If their node is gone they lose their place, and placement finds another.
3. That node fetches and checks each backup, and only then exchanges the directories.
4. The result is recorded, and then the claims are released. After a failure they get their old place back in the same write.

To cancel, any home node marks the order. The restore then fails, unless the claim's node says that it has replaced the data.
"""

import asyncio
import dataclasses
import logging
from collections.abc import Awaitable, Callable
from functools import partial

from msgspec.structs import replace

from veil.base.types import Clock, Random
from veil.errors import Conflict, DeadlineExceeded, MeshUnavailable, NotFound, RestoreNeedsConfirmation, VeilError
from veil.features.backups.node.choice import ClaimBackups, claims_sharing_node, copy_to_restore
from veil.features.backups.node.ledger import BackupLedger, error_text
from veil.features.backups.node.orders import BackupOrders
from veil.model.manifest.claims import as_own, claims_of, is_terminating, place_of_claim
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.store.backups.records import BackedClaim, BackupState, RestoreOrder, backed_claim, backed_claims, state_of
from veil.model.wire.codec import sha256
from veil.model.wire.steering import same_place
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.claims.uses import instances_using, running_place
from veil.secrecy.released.directories import adopting_claims

log = logging.getLogger(__name__)

NODE_WAIT_S = 900.0
"""How long a restore waits for a node to accept the claim's workload."""

POLL_S = 0.5


class Restores:
    """Orders restores, and carries them out."""

    def __init__(self, store: FeatureStore, orders: BackupOrders, ledger: BackupLedger, clock: Clock, random: Random) -> None:
        self._store = store
        self._orders = orders
        self._ledger = ledger
        self._clock = clock
        self._random = random

    async def order(
        self, claim: BackedClaim, at: str, copies_of: Callable[[BackedClaim], Awaitable[ClaimBackups]], *, confirmed: bool
    ) -> None:
        """Records the order. Raises NotFound, Conflict, InvalidInput, RestoreNeedsConfirmation, and changes nothing then."""
        if is_terminating(claim.stored):
            raise Conflict(f"{claim.name} is deleted", hint=f"take that back first: `veil undelete pvc/{claim.name}`")
        moves = not self._orders.has_node(claim)
        if self._orders.is_excluded(claim) and not confirmed:
            raise RestoreNeedsConfirmation(
                f"{self._orders.name_at(claim.place)} is outside the organisations that may have {claim.name}",
                hint="`--yes` moves the claim and those that share a pod with it, and leaves behind what is in no backup",
            )
        others = self._companions(claim) if moves and claim.place else []
        without_backups = self._siblings_without_backups(claim) if moves and claim.place else []
        for affected in (claim, *others):
            _require_idle(affected, state_of(affected, self._store))
        copies = {claim.name: copy_to_restore(await copies_of(claim), at, confirmed=confirmed)}
        for other in others:
            is_id = bool(at) and copies[claim.name].id.startswith(at)
            try:
                copies[other.name] = copy_to_restore(await copies_of(other), "" if is_id else at, confirmed=confirmed)
            except RestoreNeedsConfirmation as error:
                hint = f"{other.name} moves with {claim.name}: `--at TIME` takes older backups of both; `--yes` restores these"
                raise RestoreNeedsConfirmation(error.message, hint=hint) from None
        for affected in (claim, *others):
            self._orders.order(affected, "restore")
            _require_idle(affected, state_of(affected, self._store))
        restore_order = RestoreOrder(
            id=self._random.bytes(16).hex(),
            copies=copies,
            since_s=int(self._clock.now_s()),
            place=claim.place,
            moves=moves,
            notes=tuple(f"missing: {affected.name} has no backups, and starts empty" for affected in without_backups),
        )

        def add_order(state: BackupState) -> BackupState:
            _require_idle(claim, state)
            return replace(state, restore=restore_order)

        await self._ledger.change(claim, add_order)

    async def cancel(self, claim: BackedClaim) -> None:
        """Marks the claim's order as unwanted. Raises Conflict if it is known to be too late, and what the ledger raises."""

        def mark_unwanted(state: BackupState) -> BackupState:
            assert state.restore is not None
            is_open = state.restore.id == order.id and state.restore.phase == "Restoring"
            return replace(state, restore=replace(state.restore, unwanted=True)) if is_open else state

        order = self._open_order(claim)
        await self._ledger.change(claim, mark_unwanted)

    def _open_order(self, claim: BackedClaim) -> RestoreOrder:
        """Returns the claim's own restore order if that has no result yet. Raises Conflict otherwise."""
        order = state_of(claim, self._store).restore
        hint = f"`veil get pvc {claim.name} -o yaml` shows the last restore"
        if order is not None and order.phase == "Restoring":
            return order
        for other in backed_claims(self._store, claim.namespace):
            other_order = state_of(other, self._store).restore
            if other_order is not None and other_order.phase == "Restoring" and claim.name in other_order.copies:
                raise Conflict(
                    f"{claim.name} is restored with {other.name}", hint=f"run `veil restore pvc/{other.name} --cancel`"
                )
        if order is not None and order.phase == "Restored":
            raise Conflict(f"it is too late: the last restore of {claim.name} has replaced its data", hint=hint)
        raise Conflict(f"{claim.name} is not being restored", hint=hint)

    def _companions(self, claim: BackedClaim) -> list[BackedClaim]:
        """Returns the other claims that have to leave the lost node with it. Raises Conflict if one of them has no backups."""
        named = claims_sharing_node(claim.name, self._store.list("Workload", claim.namespace))
        places = {name: place_of_claim(self._store.find(CLAIM, claim.namespace, name) or {}) for name in named}
        names = {name for name, place in places.items() if same_place(place, claim.place)}
        handled = {claim.name, *(companion.name for companion in self._siblings_without_backups(claim))}
        companions = {name: backed_claim(self._store, claim.namespace, name) for name in sorted(names - handled)}
        if unsaved := [name for name, companion in companions.items() if companion is None]:
            raise Conflict(
                f"{claim.name} has to share a node with the claim {unsaved[0]}, which has no backups, so nothing was changed",
                hint=f"to go on with an empty one, run `veil delete pvc/{unsaved[0]}`, apply it again, and `veil discard` it",
            )
        return [companion for companion in companions.values() if companion]

    def _siblings_without_backups(self, claim: BackedClaim) -> list[BackedClaim]:
        """Returns the other claims of its StatefulSet's replica that have no backups. They move with it, without their data."""
        on_same_node = [sibling for sibling in self._siblings(claim) if same_place(sibling.place, claim.place)]
        return [sibling for sibling in on_same_node if not backed_claim(self._store, claim.namespace, sibling.name)]

    def _siblings(self, claim: BackedClaim) -> list[BackedClaim]:
        """Returns the other claims of its StatefulSet's replica, whatever their rules."""
        names: list[str] = []
        for workload in self._store.list("Workload", claim.namespace):
            if (own := as_own(workload, claim.name)) is not None:
                names += claims_of(workload, own.replica)
        stored = (self._store.find(CLAIM, claim.namespace, name) for name in names if name != claim.name)
        return [dataclasses.replace(claim, stored=obj) for obj in stored if obj is not None]

    async def carry_out(self, claim: BackedClaim, report_step: Callable[[str], None]) -> None:
        """Continues the claim's restore until programs may start again. Raises the error if a step cannot be recorded."""
        order = state_of(claim, self._store).restore
        if order is None or order.released or self._awaits_claims(claim):
            return
        self._ledger.require_order(claim, order)
        if order.phase == "Restoring":
            try:
                ended = await self._restore(claim, order, report_step)
            except VeilError as error:
                log.warning("%s/%s was not restored: %s", claim.namespace, claim.name, error.message)
                ended = replace(order, phase="Failed", message=error_text(error))
            await self._record(claim, order, ended)
            order = ended
        report_step("letting programs start")
        old_place = order.place if order.phase == "Failed" and order.moves else None
        for affected in self._claims_of_order(claim, order):
            await self._ledger.steer(
                affected, check=partial(self._ledger.require_order, claim, order), held=False, place=old_place
            )
        await self._record(claim, order, replace(order, released=True))

    def _awaits_claims(self, claim: BackedClaim) -> bool:
        """True while a StatefulSet that a release before 0.8.0 stored gets its claims: the order may name one that it lacks."""
        owners = (workload for workload in self._store.list("Workload", claim.namespace) if as_own(workload, claim.name))
        return any(adopting_claims(workload, self._store) for workload in owners)

    async def _record(self, claim: BackedClaim, before: RestoreOrder, after: RestoreOrder) -> None:
        def advance(state: BackupState) -> BackupState:
            self._ledger.require_order(claim, before)
            return replace(state, restore=after)

        await self._ledger.change(claim, advance)

    def _is_unwanted(self, claim: BackedClaim) -> bool:
        order = state_of(claim, self._store).restore
        return order is not None and order.unwanted

    def _claims_of_order(self, claim: BackedClaim, order: RestoreOrder) -> list[BackedClaim]:
        """Returns the claims that get a backup, and those of the replica that move along or are held along.

        A home node before 0.8.0 holds a whole replica, and so all claims that it gets afterwards.
        """

        def goes_along(sibling: BackedClaim) -> bool:
            is_on_lost_node = order.moves and bool(order.place) and same_place(sibling.place, order.place)
            return (is_on_lost_node or sibling.is_held) and not state_of(sibling, self._store).is_restoring

        named = (backed_claim(self._store, claim.namespace, name) for name in order.copies)
        backed = list(filter(None, named))
        return backed + [sibling for sibling in self._siblings(claim) if sibling.name not in order.copies and goes_along(sibling)]

    async def _restore(self, claim: BackedClaim, order: RestoreOrder, report_step: Callable[[str], None]) -> RestoreOrder:
        report_step("keeping programs from starting")
        for affected in self._claims_of_order(claim, order):
            await self._ledger.steer(affected, check=partial(self._ledger.require_order, claim, order), held=True)
        place = await self._wait_for_node(claim, order, report_step)
        notes = list(order.notes)
        cancelled = replace(order, phase="Failed", cancelled=True, message="it was cancelled, and the data is as it was")
        if place is None:
            return cancelled
        for affected in self._claims_of_order(claim, order):
            if affected.name not in order.copies:
                continue
            job = sha256(f"{order.id}/{affected.name}".encode())[:16]
            backup_order = self._orders.order(affected, "restore", copy=order.copies[affected.name].id, id=job)
            if (answer := await self._orders.run(place, backup_order, report_step, partial(self._is_unwanted, claim))).is_stopped:
                return cancelled
            notes += answer.notes
        return replace(order, phase="Restored", message=f"its data is on {self._orders.name_at(place)}", notes=tuple(notes))

    async def _wait_for_node(self, claim: BackedClaim, order: RestoreOrder, report_step: Callable[[str], None]) -> str | None:
        """Waits until all claims of the order are on one node that is alive, and returns its place; None if it is cancelled."""
        until_s = self._clock.monotonic_s() + NODE_WAIT_S
        while self._clock.monotonic_s() < until_s:
            claims = self._claims_of_order(claim, order)
            if order.copies.keys() - {affected.name for affected in claims}:
                raise NotFound("a claim, or its annotation, was deleted during the restore")
            if all(same_place(affected.place, claims[0].place) and self._orders.has_node(affected) for affected in claims):
                return claims[0].place
            stranded = [affected for affected in claims if affected.place and not self._orders.has_node(affected)]
            for affected in stranded:
                if not (order.moves and same_place(affected.place, order.place)):
                    raise MeshUnavailable(f"{self._orders.name_at(affected.place)} went down", hint="run `veil restore` again")
                if not self._runs_there(affected):
                    await self._ledger.steer(
                        affected, check=partial(self._ledger.require_order, claim, order), held=True, place=""
                    )
            if self._is_unwanted(claim):
                return None
            report_step("waiting for a node to accept a workload that uses the claim")
            await asyncio.sleep(POLL_S)
        raise DeadlineExceeded(
            f"no node accepted a workload that uses the claim within NODE_WAIT_S={NODE_WAIT_S:g} seconds",
            hint="apply one, or ask `veil why` about it",
        )

    def _runs_there(self, claim: BackedClaim) -> bool:
        """True until the lease on the lost node has ended. Before that, a freed claim would be bound to that node again."""
        return any(same_place(claim.place, running_place(instance)) for instance in instances_using(claim.stored, self._store))


def _require_idle(claim: BackedClaim, state: BackupState) -> None:
    if claim.is_held or state.is_restoring:
        raise Conflict(
            f"{claim.name} is being restored",
            hint=f"`veil backup list pvc/{claim.name}` shows how far that is, and `--cancel` ends it",
        )
