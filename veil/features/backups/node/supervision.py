"""Home nodes start the backups that are due and the restores that are ordered, and answer the API about both."""

import asyncio
import logging
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from functools import partial

from msgspec.structs import replace

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Clock, Obj, rfc3339
from veil.errors import Conflict, NotFound, VeilError
from veil.features.backups.messages import BackupAnswer
from veil.features.backups.node.choice import RETRY_S, ClaimBackups, is_due
from veil.features.backups.node.ledger import BackupLedger, error_text
from veil.features.backups.node.orders import BackupOrders
from veil.features.backups.node.restores import Restores
from veil.model.manifest.backups import EVERY
from veil.model.manifest.schemas import API_VERSION
from veil.model.store.backups.records import BackedClaim, BackupState, backed_claim, backed_claims, backup_status, state_of
from veil.model.wire import compatibility
from veil.model.wire.compatibility import Release
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.claims.views import held_condition

log = logging.getLogger(__name__)

BACKUPS_S = 5.0
COPIES_AT_ONCE = 8
"""How many scheduled backups of one namespace a home node orders from one node at a time."""

LIST_WAIT_S = 15.0
"""How long a request waits for a repository's listing. A client gives up after 30 seconds."""

_Key = tuple[str, str]


@dataclass(slots=True)
class _FollowedJob:
    """Holds the progress of a claim's running backup or restore, or the outcome of its last one."""

    claim: BackedClaim
    task: asyncio.Task[None] = field(init=False)
    step: str = "starting"
    error: str = ""
    notes: tuple[str, ...] = ()

    def report_step(self, step: str) -> None:
        self.step = step


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupContext:
    """Holds what the supervision asks about this node and its cluster."""

    acts: Callable[[str], bool]
    """True if this node is in charge of a namespace."""
    place: str
    """This node's place, as the chain names it for data."""
    least_version: Callable[[], Release]


class BackupSupervision:
    """Implements :class:`veil.features.backups.api.BackupSource`. :meth:`sync` is level-triggered."""

    def __init__(
        self,
        store: FeatureStore,
        clock: Clock,
        context: BackupContext,
        orders: BackupOrders,
        ledger: BackupLedger,
        restores: Restores,
    ) -> None:
        self._store = store
        self._clock = clock
        self._context = context
        self._orders = orders
        self._ledger = ledger
        self._restores = restores
        self._copying: dict[_Key, _FollowedJob] = {}
        self._restoring: dict[_Key, _FollowedJob] = {}
        self._not_before_s: dict[_Key, float] = {}

    async def sync(self) -> None:
        """Starts the due backups and the ordered restores of the namespaces that this node is in charge of."""
        for claim in backed_claims(self._store):
            if self._context.acts(claim.namespace):
                self._start_due_job(claim)
            elif job := self._restoring.pop(_key(claim), None):
                job.task.cancel()

    async def close(self) -> None:
        """Stops following all jobs. The acting home node goes on with a restore."""
        tasks = [job.task for job in (*self._copying.values(), *self._restoring.values())]
        await cancel_and_wait(*tasks)

    def _start_due_job(self, claim: BackedClaim) -> None:
        key = _key(claim)
        state = state_of(claim, self._store)
        if state.is_restoring:
            if not _is_running(self._restoring.get(key)):
                self._restoring[key] = _follow(claim, lambda job: self._restores.carry_out(claim, job.report_step))
        elif is_due(claim, state, self._clock.now_s()) and self._may_begin(claim):
            self._copying[key] = _follow(claim, lambda job: self._copy(claim, job))

    def _may_begin(self, claim: BackedClaim) -> bool:
        if self._clock.monotonic_s() < self._not_before_s.get(_key(claim), 0.0) or _is_running(self._copying.get(_key(claim))):
            return False
        running = (job.claim for job in self._copying.values() if _is_running(job))
        return sum((other.namespace, other.place) == (claim.namespace, claim.place) for other in running) < COPIES_AT_ONCE

    async def _copy(self, claim: BackedClaim, job: _FollowedJob) -> None:
        began_s = int(self._clock.now_s())
        try:
            answer = await self._orders.run(claim.place, self._orders.order(claim, "copy"), job.report_step)
        except VeilError as error:
            self._not_before_s[_key(claim)] = self._clock.monotonic_s() + RETRY_S
            why = error_text(error)
            await self._ledger.change(claim, lambda state: _with_failure(state, why, began_s))
            raise
        self._not_before_s[_key(claim)] = self._clock.monotonic_s() + RETRY_S  # also if the record cannot be written
        job.notes = answer.notes
        await self._ledger.change(claim, lambda state: _with_success(state, answer, began_s))

    # the API

    def _claim(self, namespace: str, name: str) -> BackedClaim:
        if (claim := backed_claim(self._store, namespace, name)) is None:
            raise NotFound(
                f"this node knows of no backups of {name}",
                hint=f"give the claim the annotation {EVERY}: daily, and ask one of the namespace's home nodes",
            )
        return claim

    def report(self, namespace: str, name: str) -> Obj:
        claim = self._claim(namespace, name)
        state = state_of(claim, self._store)
        job = self._copying.get(_key(claim))
        restoring = self._restoring.get(_key(claim))
        report = {"apiVersion": API_VERSION, "kind": "BackupReport", "namespace": namespace, "claim": name}
        report_of_job = job and {"done": job.task.done(), "step": job.step, "error": job.error, "notes": [*job.notes]}
        return report | {
            "status": backup_status(claim, state),
            "items": _format_backups(ClaimBackups(name=name, copies=state.copies, earlier=state.earlier)),
            "notes": [],
            "copying": report_of_job,
            "restoreStep": restoring.error or restoring.step if restoring else "",
        }

    async def listed(self, namespace: str, name: str) -> Obj:
        backups = await self._list_backups(self._claim(namespace, name))
        return self.report(namespace, name) | {"items": _format_backups(backups), "notes": [backups.note] if backups.note else []}

    async def _list_backups(self, claim: BackedClaim) -> ClaimBackups:
        """Lists the repository's backups, through the claim's node or else from here.

        If that fails, returns the recorded ones.
        """
        place = claim.place if self._orders.has_node(claim) else self._context.place
        make_backups = partial(ClaimBackups, name=claim.name, is_waiting=held_condition(claim.stored) is not None)
        try:
            answer = await asyncio.wait_for(self._orders.run(place, self._orders.order(claim, "list")), LIST_WAIT_S)
            is_empty = not claim.place or (place == claim.place and answer.is_empty)
            return make_backups(copies=answer.copies, earlier=answer.earlier, has_files=not is_empty)
        except VeilError as error:
            why = error_text(error)
        except TimeoutError:
            why = f"no answer within LIST_WAIT_S={LIST_WAIT_S:g} seconds"
        state = state_of(claim, self._store)
        note = f"the repository was not read, so these are the recorded backups: {why}"
        return make_backups(copies=state.copies, earlier=state.earlier, has_files=bool(claim.place), note=note)

    def copy_now(self, namespace: str, name: str) -> Obj:
        claim = self._claim(namespace, name)
        if not claim.place:
            raise Conflict(f"{name} has no data yet", hint="it gets a node when a workload that uses it starts")
        if claim.is_held:
            raise Conflict(f"{name} is being restored", hint="wait for that")
        if _is_running(self._copying.get(_key(claim))):
            raise Conflict(f"a backup of {name} is being made", hint="it lacks the latest writes: try again when it has ended")
        self._copying[_key(claim)] = _follow(claim, lambda job: self._copy(claim, job))
        return self.report(namespace, name)

    async def restore(self, namespace: str, name: str, at: str, *, confirmed: bool = False) -> Obj:
        if not compatibility.BACKUPS.is_in(self._context.least_version()):
            since = compatibility.BACKUPS.version
            raise Conflict(
                f"the cluster allows nodes before {since}, which would start programs during a restore",
                hint=compatibility.least_version_hint(since),
            )

        async def copies_of(claim: BackedClaim) -> ClaimBackups:
            backups = await self._list_backups(claim)
            if backups.note and not backups.copies:
                raise NotFound(f"no backup of {claim.name} is known, so nothing was changed", hint=backups.note)
            return backups

        await self._restores.order(self._claim(namespace, name), at, copies_of, confirmed=confirmed)
        if self._context.acts(namespace):
            self._start_due_job(self._claim(namespace, name))
        return self.report(namespace, name)

    async def cancel_restore(self, namespace: str, name: str) -> Obj:
        await self._restores.cancel(self._claim(namespace, name))
        return self.report(namespace, name)


def _follow(claim: BackedClaim, work: Callable[[_FollowedJob], Coroutine[None, None, None]]) -> _FollowedJob:
    job = _FollowedJob(claim)

    async def run() -> None:
        job.error = ""
        try:
            await work(job)
        except VeilError as error:
            job.error = error_text(error)
            log.warning("backups of %s/%s: %s", claim.namespace, claim.name, job.error)
        except BaseException:
            job.error = "this node stopped following the job: its log says why"
            raise

    job.task = asyncio.create_task(run(), name=f"backups of {claim.name}")
    return job


def _with_success(state: BackupState, answer: BackupAnswer, at_s: int) -> BackupState:
    """Returns the state after a backup.

    One that cannot be restored counts as a failure too: no user reads the notes of a scheduled backup.
    """
    state = replace(state, copies=answer.copies, earlier=answer.earlier, copied_s=at_s)
    obstacle = answer.restore_obstacle
    return _with_failure(state, obstacle, at_s) if obstacle else replace(state, failing=False)


def _with_failure(state: BackupState, why: str, at_s: int) -> BackupState:
    """Returns the state after a failure. The same failure again changes nothing, and so costs no transaction."""
    return state if state.failing and state.failure == why else replace(state, failure=why, failed_s=at_s, failing=True)


def _is_running(job: _FollowedJob | None) -> bool:
    return job is not None and not job.task.done()


def _key(claim: BackedClaim) -> _Key:
    return claim.namespace, claim.name


def _format_backups(backups: ClaimBackups) -> list[Obj]:
    return [
        {
            "id": backup.id,
            "time": rfc3339(backup.at_s),
            "sizeBytes": backup.size_bytes,
            "emptied": backups.fuller_than(backup) is not None,
        }
        | ({} if backups.earlier is None else {"ofEarlierClaim": backup.id in backups.earlier})
        for backup in backups.copies
    ]
