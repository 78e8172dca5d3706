"""A home node records the outcome of a claim's backups, and which data programs have to wait for."""

from collections.abc import Awaitable, Callable

from veil.base.concurrency.retries import retrying
from veil.base.types import Obj, metadata_of
from veil.errors import Conflict, NotFound, VeilError
from veil.model.manifest.claims import address_of, place_of_claim
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.steering import PLACES, RESTORING, restoring_of
from veil.model.store.backups.records import RECORD, BackedClaim, BackupState, RestoreOrder, as_record, state_name, state_of
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.canonical import Admitted

TRIES_MAX = 8
AGAIN_S = 0.5
"""After a conflict, this node needs a moment to read what the other writer wrote."""


def error_text(error: VeilError) -> str:
    """Returns an error with its hint, for a status."""
    return f"{error.message} ({error.hint})" if error.hint else error.message


class BackupLedger:
    """Changes records and claims on the chain. ``apply`` writes an object there, and each method raises its errors.

    ``is_newest`` says whether the chain has a stored object in that generation: the store follows it with a delay.
    """

    def __init__(
        self, store: FeatureStore, apply: Callable[[Admitted, Obj | None], Awaitable[Obj]], *, is_newest: Callable[[Obj], bool]
    ) -> None:
        self._store = store
        self._apply = apply
        self._is_newest = is_newest

    def require_order(self, claim: BackedClaim, order: RestoreOrder) -> None:
        """Raises Conflict unless the chain has the claim's ``order`` at this step. Another home node may have gone on with it."""
        record = self._store.find(RECORD, claim.namespace, state_name(claim.name))
        current = state_of(claim, self._store).restore
        is_same = current is not None and (current.id, current.phase, current.released) == (order.id, order.phase, order.released)
        if record is None or not is_same or not self._is_newest(record):
            raise Conflict(f"another home node has changed the record of {claim.name}")

    async def change(self, claim: BackedClaim, change: Callable[[BackupState], BackupState]) -> None:
        """Replaces the claim's state with what ``change`` makes of the newest one."""

        async def write() -> None:
            self._require_claim(claim)  # a later claim of that name has the same record
            name = state_name(claim.name)
            before = state_of(claim, self._store)
            if (after := change(before)) != before:
                live = self._store.find(RECORD, claim.namespace, name)
                self._store_at_once(await self._apply(Admitted.of(as_record(claim.namespace, name, after)), live))

        await _retry_on_conflict(write)

    async def steer(self, claim: BackedClaim, *, check: Callable[[], None], held: bool, place: str | None = None) -> None:
        """Forbids or allows programs to start on the claim. The same write moves the claim to ``place``, unless that is None.

        ``check`` runs before each attempt, and raises if the reason for the write is gone.
        """

        async def write() -> None:
            check()
            live = self._require_claim(claim)
            status = {PLACES: [place_of_claim(live) if place is None else place], RESTORING: [0] if held else []}
            if (status[PLACES], held) != ([place_of_claim(live)], bool(restoring_of(live))):
                self._store_at_once(
                    await self._apply(Admitted.of({**live, "status": {**(live.get("status") or {}), **status}}), live)
                )

        await _retry_on_conflict(write)

    def _require_claim(self, claim: BackedClaim) -> Obj:
        live = self._store.find(CLAIM, claim.namespace, claim.name)
        if live is None or address_of(live) != claim.address:
            raise NotFound(f"the claim {claim.name} was deleted")
        return live

    def _store_at_once(self, written: Obj) -> None:
        """Shows what was written at once, so that the next step does not decide on the state before it."""
        metadata = metadata_of(written)
        live = self._store.find(written["kind"], metadata["namespace"], metadata["name"])
        if live is None or live["metadata"].get("generation", 0) < metadata["generation"]:
            self._store.put(written)


async def _retry_on_conflict(write: Callable[[], Awaitable[None]]) -> None:
    await retrying(Conflict, attempts=TRIES_MAX, first_s=AGAIN_S, most_s=AGAIN_S)(write)
