"""Syncs one GitSource: makes the cluster match the commit that its ref names.

The order of the steps makes a crash safe at any point. The commit is noted as attempted before anything is done, the inventory
names an object before it is first written, and the commit is noted as applied when all of it is there and all that it removes is
gone. Until then the next sync compares again, and finds what is left to do.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Generic, NamedTuple

from veil.base.types import Obj, metadata_of
from veil.client.kinds import AUTOSCALERS, GITSOURCES
from veil.errors import (
    ApplyFailed,
    PruneNeedsConfirmation,
    RemovalFailed,
    RemovalWaits,
    StepFailed,
    StepWaits,
    VeilError,
)
from veil.features.gitops.build.random_values import with_stored_draws
from veil.features.gitops.owner import Identity
from veil.features.gitops.render.secrecy import concealed_change, without_secrets
from veil.features.gitops.status import counted, digests_of, display_name, inventory_of, listed
from veil.features.gitops.sync.autoscaled import overruled, with_counts
from veil.features.gitops.sync.cluster import Cluster, SyncApi, together
from veil.features.gitops.sync.commit_reader import CommitReader, Git, R, ReadCommit, is_new_commit, read_as
from veil.features.gitops.sync.order.advance import SyncObstacle, SyncPass
from veil.features.gitops.sync.order.progress import suspended_objects
from veil.features.gitops.sync.order.removal import HookedRemoval
from veil.features.gitops.sync.plan import DescribedObject, Facts, Neighbour, SyncPlan, contested, plan
from veil.features.gitops.sync.reports import SHORT_DIGITS, Synced, SyncReport
from veil.features.gitops.sync.trials import Trials
from veil.model.manifest.schemas import APPLIED_TOGETHER, identity_of
from veil.model.manifest.withheld import withheld_from

log = logging.getLogger(__name__)

NEIGHBOUR_MAX_S = 10.0
"""How long a sync waits for what another source of the namespace describes."""

LOOK_MIN_S = 1.0
LOOK_MAX_S = 15.0
LOOK_SHARE = 0.2
"""A sync that waits for a step looks again after this share of the time that it has waited, within these bounds."""

DELETE_HOOK_LOOK_S = 5.0


class SyncOutcome(NamedTuple):
    """Says how a sync ended. ``retry_soon`` is True if the cause of its failure may pass in a moment."""

    done: bool
    retry_soon: bool = False
    again_s: float | None = None
    """When to look again at a step that the sync waits for."""


class Preview(NamedTuple):
    """Holds what a sync would do."""

    commit: str
    changes: Mapping[Identity, tuple[Obj | None, Obj | None]]
    """Holds each object as it is and as it would be; None where there is none."""
    needs_confirmation: bool


class Syncer(Generic[R]):
    """Syncs sources, each by itself. ``sources`` reads and writes GitSources and events, ``cluster`` has the objects."""

    def __init__(self, sources: SyncApi, cluster: Cluster, git: Git[R], now: Callable[[], str]) -> None:
        self._sources = sources
        self._cluster = cluster
        self._git = git
        self._reader = CommitReader(git, cluster)
        self._now = now
        self._trials: dict[str, Trials] = {}
        self._waiting: dict[str, tuple[object, float]] = {}
        """Holds what each source waits for, and since when."""
        self._written: dict[str, set[Identity]] = {}
        """Holds what this node has written for each source since its last whole sync."""

    def forget(self, uid: str) -> None:
        """Drops what was read for a source that is gone."""
        self._reader.forget(uid)
        self._trials.pop(uid, None)
        self._waiting.pop(uid, None)
        self._written.pop(uid, None)

    async def sync(self, source: Obj) -> SyncOutcome:
        """Brings the cluster to the newest commit. Failures are in the status; raises only when that cannot be written."""
        report = SyncReport(self._sources, source, self._now)
        try:
            _require_valid(source)
            again_s = await self._sync(source, report)
        except StepWaits as why:
            await report.waits(why)
            again_s = DELETE_HOOK_LOOK_S
        except Exception as error:  # noqa: BLE001 - reported and logged; the source is followed on
            return SyncOutcome(done=False, retry_soon=await report.failed(error))
        return SyncOutcome(done=again_s is None, again_s=again_s)

    async def preview(self, source: Obj) -> Preview:
        """Returns what the newest commit would change. Nothing is written. Raises the errors that would stop a sync."""
        _require_valid(source)
        resolved = await self._git.resolve(source)
        described = await self._reader.read(source, resolved)
        facts, step = await self._plan(source, described, resolved, is_new=is_new_commit(source, resolved.commit))
        changes: dict[Identity, tuple[Obj | None, Obj | None]] = {
            identity: (facts.live.get(identity), facts.wanted[identity].shown) for identity in step.drifted
        }
        changes |= {identity: (facts.live[identity], None) for identity in step.remove}
        changes = {identity: concealed_change(*change, described.secrets) for identity, change in changes.items()}
        return Preview(commit=resolved.commit, changes=changes, needs_confirmation=step.needs_confirmation)

    async def remove_all(self, source: Obj) -> None:
        """Removes what a deleted source has applied, except what others describe and what needs a person's agreement.

        Raises RemovalFailed, RemovalWaits, and for its delete hooks StepWaits and StepFailed.
        """
        facts, step = await self._plan(source, None)
        remove, waiting = (
            {identity: uid for identity, uid in part.items() if identity not in step.guarded}
            for part in (step.remove, step.waiting)
        )
        await self._prune(source, facts, replace(step, remove=remove, waiting=waiting), units=())

    async def _sync(self, source: Obj, report: SyncReport) -> float | None:
        """Runs one sync. Returns the seconds until the next look if a step is not healthy yet, else None."""
        status = source.get("status") or {}
        spec = source["spec"]
        resolved = await self._git.resolve(source)
        commit = resolved.commit
        before = status.get("lastAppliedCommit", "")
        if status.get("lastAttemptedCommit") != commit:
            await report.attempted(commit)
        is_new = is_new_commit(source, commit)
        described = await self._reader.read(source, resolved)
        facts, step = await self._plan(source, described, resolved, is_new=is_new)
        if step.needs_confirmation and (spec.get("request") or {}).get("prune") != commit:
            reasons = "".join(f"; {display_name(identity)}: {why}" for identity, why in step.guarded.items())
            raise PruneNeedsConfirmation(
                f"commit {commit[:SHORT_DIGITS]} would remove {counted(len(step.remove) + len(step.waiting))}: "
                f"{listed([*step.remove, *step.waiting])}{reasons}; nothing of it was applied",
                hint=f"if you intend that: `veil gitops reconcile {source['metadata']['name']} --prune`",
            )
        steps = SyncPass(source, described, facts, step, self._cluster, report)
        is_new = steps.has_event
        if not is_new and spec.get("driftPolicy") == "Report" and step.drifted:
            await report.drifted(commit, step.drifted)
            return None
        await report.claims(commit, step.claimed)
        inventory = dict(step.unchanged)

        async def write(changed: Sequence[Identity]) -> dict[Identity, Obj]:
            written = await self._apply(facts, step, changed)
            self._written.setdefault(facts.uid, set()).update(written)
            inventory.update({identity: str(obj["metadata"].get("uid", "")) for identity, obj in written.items()})
            return written

        if obstacle := await steps.advance(write):
            try:
                return await self._wait(facts.uid, described, obstacle, report)
            except StepFailed:
                await steps.run_failure_hooks(obstacle.step.unit)
                raise
        self._waiting.pop(facts.uid, None)
        await self._prune(source, facts, step, units=[unit.name for unit in described.units])
        autoscalers = await self._cluster.listed(AUTOSCALERS, source["metadata"]["namespace"]) if is_new else []
        digests = {identity: wanted.digest for identity, wanted in described.objects.items()}
        digests |= {identity: digest for identity, digest in digests_of(source).items() if identity in step.left_alone}
        all_written = sorted(self._written.pop(facts.uid, ()))
        await report.synced(
            Synced(
                commit=commit,
                ref=resolved.ref,
                is_new=is_new,
                read_as=read_as(source),
                rewritten=before if described.history_rewritten and commit != before else "",
                written=all_written if is_new else step.drifted,
                removed=tuple(step.remove),
                handed_over=step.handed_over,
                kept=step.kept,
                left=step.left,
                left_alone=step.left_alone,
                warnings=described.warnings,
                overruled=overruled(described.objects, autoscalers),
                skipped=described.skipped,
                inventory=inventory,
                digests=digests,
            )
        )
        return None

    async def _wait(self, uid: str, described: ReadCommit, obstacle: SyncObstacle, report: SyncReport) -> float:
        """Reports that a step is awaited, and returns the seconds until the next look. Raises StepFailed.

        An overdue step that gets healthy later still lets the sync go on.
        """
        awaited = (described.commit, obstacle.step)
        now_s = asyncio.get_running_loop().time()
        if uid not in self._waiting or self._waiting[uid][0] != awaited:
            self._waiting[uid] = awaited, now_s
        waited_s = now_s - self._waiting[uid][1]
        timeout_s = next(unit.timeout_s for unit in described.units if unit.name == obstacle.step.unit)
        where = f"commit {described.commit[:SHORT_DIGITS]}, {obstacle.step}: {display_name(obstacle.identity)}"
        why = without_secrets(obstacle.problem.why, described.secrets)
        if obstacle.problem.has_failed or waited_s > timeout_s:
            state = "has failed" if obstacle.problem.has_failed else f"is not healthy after {timeout_s:g} s"
            raise StepFailed(f"{where} {state}: {why}", hint="later steps are not applied: push a correction or a revert")
        await report.waits(StepWaits(f"{where} is awaited: {why}"))
        return min(LOOK_MAX_S, max(LOOK_MIN_S, waited_s * LOOK_SHARE))

    # reading

    async def _plan(
        self, source: Obj, described: ReadCommit | None, resolved: R | None = None, *, is_new: bool = True
    ) -> tuple[Facts, SyncPlan]:
        """Gathers the facts and plans the sync. A source that this node cannot read yet counts as an unreadable neighbour."""
        metadata = metadata_of(source)
        inventory = inventory_of(source)
        wanted = dict(described.objects) if described else {}
        live, readable = await self._live(source, (*wanted, *inventory))
        namespace_sources = [
            obj for (kind, where, _), obj in live.items() if (kind, where) == (GITSOURCES.kind, metadata["namespace"])
        ]
        others = {
            obj["metadata"]["uid"]: obj["metadata"]["name"]
            for obj in namespace_sources
            if obj["metadata"]["uid"] != metadata["uid"] and not obj["metadata"].get("deletionTimestamp")
        }
        for identity in suspended_objects(source, described.units if described else ()) & live.keys():
            wanted.setdefault(identity, DescribedObject(live[identity], live[identity], is_left_out=True))
        drawn = with_stored_draws(wanted, live)
        wanted = {**wanted, **{identity: wanted[identity]._replace(obj=obj) for identity, obj in drawn.items()}}
        trials = self._trials.setdefault(
            metadata["uid"], Trials(self._cluster, metadata["uid"], partial(self._reader.concealed, metadata["uid"]))
        )
        facts = Facts(
            uid=metadata["uid"],
            wanted=await trials.tried(with_counts(wanted, live, inventory), live, is_new=is_new),
            live=live,
            inventory=inventory,
            digests=digests_of(source),
            neighbours={uid: Neighbour(name=name) for uid, name in others.items()},
            is_new=is_new,
        )
        contested_uids = contested(facts)
        contested_sources = [obj for obj in readable if obj["metadata"]["uid"] in contested_uids]
        neighbours = await asyncio.gather(*(self._neighbour(other, source, resolved) for other in contested_sources))
        return facts, plan(replace(facts, neighbours={**facts.neighbours, **dict(neighbours)}))

    async def _live(self, source: Obj, identities: Iterable[Identity]) -> tuple[dict[Identity, Obj], list[Obj]]:
        """Returns the objects in the namespaces of the source and of ``identities``, and the GitSources that can be read.

        The API for sources shows these with their credentials, and may not show the others.
        """
        namespace = source["metadata"]["namespace"]
        live = await self._cluster.read({namespace, *(identity[1] for identity in identities)} - {""})
        readable = [obj for obj in (await self._sources.list(GITSOURCES, namespace))["items"] if not withheld_from(obj)]
        type_fields = {"apiVersion": GITSOURCES.api_version, "kind": GITSOURCES.kind}
        return live | {
            (GITSOURCES.kind, namespace, obj["metadata"]["name"]): {**type_fields, **obj} for obj in readable
        }, readable

    async def _neighbour(self, other: Obj, source: Obj, resolved: R | None) -> tuple[str, Neighbour]:
        """Returns the uid of ``other``, and what the sync of ``source`` needs to know of it.

        If its server does not answer soon, what it describes stays unknown: no source waits long for another. Suspending
        ``other`` ends that.
        """
        metadata = metadata_of(other)
        describes = None
        try:
            async with asyncio.timeout(NEIGHBOUR_MAX_S):
                describes = await self._reader.neighbour(other, source, resolved)
        except (VeilError, TimeoutError) as error:
            log.info("GitSource %s/%s cannot be read for another one: %r", metadata["namespace"], metadata["name"], error)
        return metadata["uid"], Neighbour(name=metadata["name"], describes=describes)

    # writing

    async def _apply(self, facts: Facts, step: SyncPlan, changed: Sequence[Identity]) -> dict[Identity, Obj]:
        """Writes these objects, and returns them as they are stored. Raises ApplyFailed when some could not be written."""
        annotated = {identity_of(obj): obj for obj in step.annotate}
        written: dict[Identity, Obj] = {}
        failed: dict[Identity, VeilError] = {}

        async def write(identity: Identity) -> Obj:
            if identity in annotated:
                return await self._cluster.update(annotated[identity])
            return await self._trials[facts.uid].write(identity, facts.wanted[identity])

        for kinds in APPLIED_TOGETHER:
            batch = [identity for identity in changed if identity[0] in kinds]
            done, refused = await together(write, batch)
            written |= done
            failed |= refused
        if failed:
            raise ApplyFailed(
                f"{len(failed)} of {len(changed)} changed objects could not be applied: {_reasons(failed)}", hint=_hint(failed)
            )
        return written

    async def _remove(self, uids: Mapping[Identity, str]) -> None:
        gone, failed = await together(lambda identity: self._cluster.remove(identity, uids[identity]), uids)
        if failed:
            raise RemovalFailed(f"{counted(len(failed))} could not be removed: {_reasons(failed)}", hint=_hint(failed))
        if left := [identity for identity, is_gone in gone.items() if not is_gone]:
            raise RemovalFailed(f"these objects are still being removed: {listed(left)}")

    async def _prune(self, source: Obj, facts: Facts, step: SyncPlan, *, units: Sequence[str]) -> None:
        removal = HookedRemoval(source, facts, step, self._cluster, units)
        await removal.advance(self._remove)
        for message in removal.skipped:
            await SyncReport(self._sources, source, self._now).hooks_skipped(message)
        if step.waiting:
            raise RemovalWaits(
                f"{listed(step.waiting)} wait to be removed: GitSource {', '.join(step.unread)} cannot be read, and may "
                "describe them",
                hint="repair or suspend that source",
            )


def _require_valid(source: Obj) -> None:
    """Raises ManifestInvalid for an invalid source that got into the store without admission, so that only it fails."""
    from veil.model.manifest.validation.validate import validate_object  # the controllers need it for GitSources only

    metadata = {key: source["metadata"][key] for key in ("name", "namespace")}
    parts = {"apiVersion": GITSOURCES.api_version, "kind": GITSOURCES.kind, "metadata": metadata, "spec": source.get("spec")}
    validate_object(parts, kinds=(GITSOURCES.kind,))


def _reasons(failed: Mapping[Identity, VeilError]) -> str:
    """Returns some of what went wrong, by object."""
    reasons = [f"{display_name(identity)}: {error.reason}: {error.message}" for identity, error in failed.items()]
    return "; ".join(reasons[:5]) + (f"; and {len(reasons) - 5} more" if len(reasons) > 5 else "")


def _hint(failed: Mapping[Identity, VeilError]) -> str:
    return next((error.hint for error in failed.values() if error.hint), "")
