"""Runs delete hooks around a removal: pre-delete, the objects, post-delete, the hooks' Secret, and last the hooks' Jobs.

The registry accepts no record for a source that is being deleted. So a finished Job is the record of its run, and stays until
the Secret is gone. A node that dies between these two leaves a finished Job, and repeats no hook.
"""

from collections.abc import Awaitable, Callable, Collection, Mapping

from veil.base.types import Obj
from veil.errors import InvalidInput, StepFailed, StepWaits, VeilError
from veil.features.gitops.hooks import POST_DELETE, PRE_DELETE
from veil.features.gitops.owned_fields import as_applied
from veil.features.gitops.owner import Identity, is_owned
from veil.features.gitops.retention import why_kept
from veil.features.gitops.status import digest_of, display_name
from veil.features.gitops.sync.cluster import Cluster
from veil.features.gitops.sync.order.health import Unhealthy, health_problem
from veil.features.gitops.sync.order.runs import is_run, start_run
from veil.features.gitops.sync.order.stored_hooks import StoredHooks, stored_in
from veil.features.gitops.sync.plan import DescribedObject, Facts, SyncPlan, holds_hooks
from veil.model.manifest.schemas import identity_of


class HookedRemoval:
    """Removes what a plan removes. ``units`` names those that the source still has."""

    def __init__(self, source: Obj, facts: Facts, plan: SyncPlan, cluster: Cluster, units: Collection[str]) -> None:
        self._applied = (source.get("status") or {}).get("lastAppliedCommit")
        self._facts = facts
        self._plan = plan
        self._cluster = cluster
        self._units = units
        self.skipped: list[str] = []
        """Says which hooks do not run, and why."""

    async def advance(self, remove: Callable[[Mapping[Identity, str]], Awaitable[None]]) -> None:
        """Returns once all is removed. Raises StepWaits, StepFailed, and what ``remove`` raises."""
        due = self._due()
        of_hooks = {identity_of(hook.obj) for stored in due.values() for hooks in stored.by_event.values() for hook in hooks}
        await self._run_all(due, PRE_DELETE)
        await remove(
            {identity: uid for identity, uid in self._plan.remove.items() if identity not in due and identity not in of_hooks}
        )
        await self._run_all(due, POST_DELETE)
        await remove({secret: self._plan.remove[secret] for secret in due})
        await remove(
            {identity: self._facts.live[identity]["metadata"]["uid"] for identity in of_hooks if self._is_spent(identity)}
        )

    def _due(self) -> dict[Identity, StoredHooks]:
        due = {}
        for secret in filter(holds_hooks, sorted(self._plan.remove)):
            try:
                stored = stored_in(self._facts.live[secret])
            except InvalidInput as error:
                raise StepFailed(error.message, hint=f"start a home node that can; {_way_out(secret)}") from None
            if stored.unit in self._units:
                continue
            if staying := next(filter(self._stays_in_use, stored.objects), None):
                self.skipped.append(
                    f"the delete hooks of {stored.unit or 'the folder'} did not run, because {display_name(staying)} stays"
                )
            else:
                due[secret] = stored
        return due

    def _stays_in_use(self, identity: Identity) -> bool:
        """True if an object of the unit stays. A release that was only renamed or moved must not lose data to its hooks."""
        if identity in self._plan.kept:
            return identity[0] == "Workload"
        return identity in self._facts.wanted or (identity in self._facts.live and identity not in self._plan.remove)

    def _is_spent(self, identity: Identity) -> bool:
        wanted = self._facts.wanted.get(identity)
        is_ours = is_owned(self._facts.live.get(identity), self._facts.uid, identity)
        return is_ours and (wanted is None or wanted.is_left_out) and not why_kept(self._facts.live[identity])

    async def _run_all(self, due: Mapping[Identity, StoredHooks], event: str) -> None:
        for secret, stored in due.items():
            run = digest_of([self._plan.remove[secret], self._applied, event])  # a removal after a revert is another event
            for hook in stored.by_event[event]:
                identity = identity_of(hook.obj)
                where = f"{stored.unit or 'the folder'}, {event}: {display_name(identity)}"
                try:
                    problem = await self._run(identity, hook, run)
                except VeilError as error:  # its words may quote a secret of a commit that this node has not read
                    kind = StepWaits if error.retryable else StepFailed
                    raise kind(f"{where} cannot be started with an editor's rights: {error.reason}; {_way_out(secret)}") from None
                if problem and problem.has_failed:
                    raise StepFailed(f"{where} has failed", hint=f"read its log, and delete it to try again; {_way_out(secret)}")
                if problem:
                    raise StepWaits(f"{where} is awaited; {_way_out(secret)}")

    async def _run(self, identity: Identity, hook: DescribedObject, run: str) -> Unhealthy | None:
        live = self._facts.live.get(identity)
        if identity[0] == "Workload":
            if live and is_run(live, run):
                return health_problem(live)
            return await start_run(self._cluster, self._facts.uid, hook, live, run)
        if live is None or self._is_spent(identity):
            await self._cluster.apply(as_applied(hook.obj, self._facts.uid, identity), written_as=hook.written_as)
        return None if live else Unhealthy("it was just created")


def _way_out(secret: Identity) -> str:
    return f"`veil delete secret/{secret[2]} -n {secret[1]}` skips the hooks"
