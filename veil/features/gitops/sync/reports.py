"""Reports a sync: in the status of its GitSource, and by events for what people want to know.

The status is written when something in it changes: some of its fields are anchored for the node that acts next. Such a write
raises the source's generation, and the conditions then follow it.
"""

import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from veil.base.types import Obj, metadata_of
from veil.client.kinds import EVENTS, GITSOURCES
from veil.errors import FieldError, StepWaits, VeilError
from veil.features.gitops.owner import Identity
from veil.features.gitops.status import (
    counted,
    digest_of,
    digests_of,
    display_name,
    inventory_entries,
    inventory_of,
    listed,
)
from veil.features.gitops.sync.cluster import SyncApi
from veil.features.gitops.sync.plan import Left
from veil.features.gitops.unforeseen import as_veil_error
from veil.model.manifest.finalizers.sync_state import SyncState, conditions

log = logging.getLogger(__name__)

SHORT_DIGITS = 12
"""How many digits of a commit a message shows."""

WARNINGS_MAX = 10
"""How many warnings of one commit become events."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Synced:
    """Holds what a successful sync did."""

    commit: str
    ref: str
    """This ref led to the commit; it is empty if the source names a commit."""
    is_new: bool
    """True if this commit was applied for the first time; otherwise what was written had drifted."""
    read_as: str
    """Holds a digest of the settings with which the commit was read."""
    rewritten: str = ""
    """Holds the commit that was applied before, if the new one does not descend from it."""
    written: Sequence[Identity] = ()
    removed: Sequence[Identity] = ()
    handed_over: Sequence[Identity] = ()
    """Names the objects that the commit no longer describes, and that keep running for another source that does."""
    kept: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the objects that the commit no longer describes and that no prune removes, each with the reason."""
    left: Sequence[Left] = ()
    left_alone: Sequence[Identity] = ()
    """Names the objects that are not written because of a mark."""
    warnings: Sequence[FieldError] = ()
    overruled: Sequence[Identity] = ()
    """Names the workloads whose ``replicas`` an autoscaler sets, whatever the commit says."""
    skipped: int = 0
    inventory: Mapping[Identity, str] = field(default_factory=dict)
    digests: Mapping[Identity, str] = field(default_factory=dict)
    """Holds the digests of the objects as the commit describes them."""


class SyncReport:
    """Reports one sync of ``source``."""

    def __init__(self, api: SyncApi, source: Obj, now: Callable[[], str]) -> None:
        self._api = api
        self._source = source
        self._now = now
        self._generation: int = source["metadata"].get("generation", 0)
        self._status: Obj = dict(source.get("status") or {})

    async def attempted(self, commit: str) -> None:
        """Notes a commit as attempted, before anything else is done with it."""
        await self._write({"lastAttemptedCommit": commit}, SyncState(None, "Progressing", f"applying commit {_short(commit)}"))

    async def claims(self, commit: str, objects: Mapping[Identity, str]) -> None:
        """Adds objects with their uids to the inventory before they are written, so that the node that acts next finds them."""
        if objects:
            inventory = inventory_entries(
                {**inventory_of({"status": self._status}), **objects}, digests_of({"status": self._status})
            )
            await self._write({"inventory": inventory}, SyncState(None, "Progressing", f"applying commit {_short(commit)}"))

    async def progressed(self, units: list[Obj]) -> None:
        """Anchors how far the units have got: see :mod:`veil.features.gitops.sync.order.progress`."""
        if units != self._status.get("units"):
            commit = self._status["lastAttemptedCommit"]
            await self._write({"units": units}, SyncState(None, "Progressing", f"applying commit {_short(commit)}"))

    async def waits(self, why: StepWaits) -> None:
        """Reports that the sync goes on later. A request for it is not handled yet."""
        await self._write({}, SyncState(False, why.reason, why.message, is_under_way=True))

    async def hooks_skipped(self, message: str) -> None:
        """Reports delete hooks that a removal did not run."""
        await self._note("MarksIgnored", message, warning=True)

    async def failed(self, error: Exception) -> bool:
        """Reports a failure, with the error's class as its reason.

        Returns whether trying again soon can help; otherwise a person has to act.
        """
        failure = as_veil_error(error)
        message = f"{failure.message} ({failure.hint})" if failure.hint else failure.message
        is_news = await self._write({}, SyncState(False, failure.reason, message, stalled=not failure.retryable))
        if is_news:
            await self._note(failure.reason, message, warning=True)
        return failure.retryable

    async def drifted(self, commit: str, identities: Sequence[Identity]) -> None:
        """Reports objects that differ from the commit, and that the sync leaves as they are."""
        message = f"commit {_short(commit)} is applied, and these objects differ from it: {listed(identities)}"
        if await self._write({"lastSyncTime": self._now()}, SyncState(True, "Drifted", message)):
            await self._note("Drifted", message, warning=True)

    async def synced(self, done: Synced) -> None:
        """Reports that everything is as the commit describes it."""
        changes: Obj = {
            "lastAppliedCommit": done.commit,
            "lastAppliedRef": done.ref,
            "lastAppliedAs": done.read_as,
            "lastSyncTime": self._now(),
            "skipped": done.skipped,
        }
        if done.is_new or done.written or done.removed:
            changes |= {"applied": len(done.written), "removed": len(done.removed)}
        inventory = inventory_entries(done.inventory, done.digests)
        if inventory != (self._status.get("inventory") or []):
            changes["inventory"] = inventory
        message = f"commit {_short(done.commit)} is applied: {counted(len(done.inventory))}"
        if done.left:
            left_names = ", ".join(f"{display_name(left.identity)} (GitSource {left.neighbour})" for left in done.left)
            message += f"; left to another source that describes them, too: {left_names}"
        if done.left_alone:
            message += f"; left alone because of their marks: {listed(done.left_alone)}"
        if done.warnings:
            digest = digest_of(list(map(str, done.warnings)))  # other warnings change the condition, and so become events
            message += f"; warnings: {len(done.warnings)}, see the events (digest {digest})"
        if await self._write(changes, SyncState(True, "Applied", message)):
            for warning in done.warnings[:WARNINGS_MAX]:
                await self._note("MarksIgnored", str(warning), warning=True)
        if done.rewritten:
            text = f"the history was rewritten: from {done.rewritten} to {done.commit}"
            await self._note("HistoryRewritten", text, warning=True)
        if done.removed:
            await self._note("Removed", f"removed by commit {_short(done.commit)}: {listed(done.removed)}")
        if done.handed_over and done.is_new:
            await self._note("HandedOver", f"another source describes these objects now: {listed(done.handed_over)}")
        for identity, why in done.kept.items():
            command = f"veil delete {identity[0].lower()}/{identity[2]} -n {identity[1]}"
            await self._note(
                "Kept", f"{display_name(identity)} is not removed, because {why}: `{command}` deletes it", warning=True
            )
        if done.overruled and done.is_new:
            text = f"an autoscaler sets the replicas of {listed(done.overruled)}: remove spec.replicas from the repository"
            await self._note("ReplicasIgnored", text, warning=True)
        if done.is_new:
            left_out = f"; files and objects left out: {done.skipped}" if done.skipped else ""
            await self._note("Applied", f"commit {done.commit}: {counted(len(done.written))} written{left_out}")
        elif done.written:
            await self._note("DriftCorrected", f"set back to commit {_short(done.commit)}: {listed(done.written)}", warning=True)

    async def _write(self, changes: Obj, state: SyncState) -> bool:
        """Writes the status, and returns whether its conditions have changed. Raises what the API raises."""
        before = self._status.get("conditions") or []
        new_conditions = conditions(before, state, generation=self._generation, now=self._now())
        requested_at = ((self._source.get("spec") or {}).get("request") or {}).get("at")
        if state.ready is not None and not state.is_under_way and requested_at:
            changes = {**changes, "handledRequest": requested_at}
        changes = {**changes, "conditions": new_conditions}
        changes = {key: value for key, value in changes.items() if self._status.get(key) != value}
        if changes:
            await self._follow_generation(await self._patch(changes), state)
        return [_compared_fields(condition) for condition in before] != [
            _compared_fields(condition) for condition in new_conditions
        ]

    async def _follow_generation(self, source: Obj, state: SyncState) -> None:
        """Gives the conditions the generation of ``source``, unless its spec is not the one that was synced.

        Conditions are not anchored, so this write raises no generation.
        """
        generation = source["metadata"].get("generation", 0)
        if generation > self._generation and source.get("spec") == self._source.get("spec"):
            self._generation = generation
            new_conditions = conditions(self._status["conditions"], state, generation=generation, now=self._now())
            await self._patch({"conditions": new_conditions})

    async def _patch(self, changes: Obj) -> Obj:
        name, namespace = (self._source["metadata"][key] for key in ("name", "namespace"))
        source = await self._api.patch(GITSOURCES, name, {"status": changes}, namespace, subresource="status")
        self._status |= changes
        return source

    async def _note(self, reason: str, message: str, *, warning: bool = False) -> None:
        """Writes an event. A failure is only logged, because events are just notes for people."""
        metadata = metadata_of(self._source)
        now = self._now()
        event: Obj = {
            "apiVersion": EVENTS.api_version,
            "kind": "Event",
            "metadata": {"generateName": f"{metadata['name']}.", "namespace": metadata["namespace"]},
            "involvedObject": {
                "apiVersion": GITSOURCES.api_version,
                "kind": GITSOURCES.kind,
                "namespace": metadata["namespace"],
                "name": metadata["name"],
                "uid": metadata["uid"],
            },
            "type": "Warning" if warning else "Normal",
            "reason": reason,
            "message": message,
            "count": 1,
            "firstTimestamp": now,
            "lastTimestamp": now,
            "source": {"component": "veil-gitops"},
        }
        log.info("GitSource %s/%s: %s: %s", metadata["namespace"], metadata["name"], reason, message)
        try:
            await self._api.create(EVENTS, event, metadata["namespace"])
        except VeilError as error:
            log.info("an event of GitSource %s/%s is missing: %s", metadata["namespace"], metadata["name"], error.message)


def _short(commit: str) -> str:
    return commit[:SHORT_DIGITS]


def _compared_fields(condition: Obj) -> tuple[object, ...]:
    return tuple(condition.get(key) for key in ("type", "status", "reason", "message"))
