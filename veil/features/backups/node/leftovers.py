"""The acting home node deletes the records of claims that are gone, and releases a claim whose restore has lost its order."""

from collections.abc import Awaitable, Callable, Iterable, Iterator
from uuid import UUID

from veil.base.types import Clock, Obj
from veil.model.manifest.claims import address_of
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.steering import RESTORING, restoring_of
from veil.model.store.backups.records import RECORD, backed_claims, is_record, rules_in, state_in, state_of, template_records
from veil.model.wire.aliases import is_alias
from veil.model.wire.claims import ClaimAddress
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.canonical import Admitted

LEFTOVERS_S = 240.0
"""How often the node looks for leftovers."""

LEFT_S = 600.0
"""How long passes have to find something left over. The time of passes that were left out does not count."""


class BackupLeftovers:
    """Removes what claims and restores have left on the chain.

    ``acts`` says whether this node is in charge of a namespace; ``apply`` and ``delete`` write to the chain.

    ``held`` returns the directories of deleted claims that can come back: they keep their records.
    ``has_read`` is false for a namespace in which the store lags behind the projection.
    """

    def __init__(
        self,
        store: FeatureStore,
        clock: Clock,
        *,
        acts: Callable[[str], bool],
        apply: Callable[[Admitted, Obj | None], Awaitable[Obj]],
        delete: Callable[[Obj], Awaitable[bool]],
        held: Callable[[], Iterable[ClaimAddress]],
        has_read: Callable[[str], bool],
    ) -> None:
        self._has_read = has_read
        self._held_claims = held
        self._store = store
        self._clock = clock
        self._acts = acts
        self._apply = apply
        self._delete = delete
        self._waited_s: dict[str, float] = {}
        self._passed_s = clock.monotonic_s()

    async def sync(self) -> None:
        """Cleans up what has been left over for LEFT_S. Backups stay in their repository. Raises what the writer raises."""
        now_s = self._clock.monotonic_s()
        leftovers = {obj["metadata"]["uid"]: obj for obj in self._find_leftovers() if self._acts(obj["metadata"]["namespace"])}
        step_s = min(now_s - self._passed_s, LEFTOVERS_S)
        self._passed_s = now_s
        self._waited_s = {uid: self._waited_s.get(uid, -step_s) + step_s for uid in leftovers}
        due = [
            obj
            for uid, obj in leftovers.items()
            if self._waited_s[uid] >= LEFT_S and self._has_read(obj["metadata"]["namespace"])
        ]
        for obj in due:
            if obj["kind"] == RECORD:
                await self._delete(obj)
            else:
                await self._apply(Admitted.of({**obj, "status": {**obj["status"], RESTORING: []}}), obj)

    def _find_leftovers(self) -> Iterator[Obj]:
        claims = self._store.list(CLAIM)
        uids = {obj["metadata"].get("uid") for obj in (*claims, *self._store.list("Workload"))}
        directories = (*map(address_of, claims), *self._held_claims())
        in_doubt = {directory.namespace for directory in directories if is_alias(directory.claim)}  # rules go by names
        for directory in directories:
            uids.add(str(UUID(bytes=directory.uid)))
            uids |= {record.uid for record, _ in template_records(self._store, directory.namespace, directory.claim)}
        for obj in filter(is_record, self._store.list(RECORD)):
            content = rules_in(obj) or state_in(obj)
            if content is not None and content.uid not in uids and obj["metadata"]["namespace"] not in in_doubt:
                yield obj
        busy = {claim.namespace for claim in backed_claims(self._store) if state_of(claim, self._store).is_restoring}
        for obj in claims:
            if restoring_of(obj) and obj["spec"] and obj["metadata"]["namespace"] not in busy:
                yield obj
