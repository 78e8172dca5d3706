"""Asks the cluster about the workloads of a manifest, one after the other, so that none takes another's places.

The committee judges a round from the chain alone, so a question is a Workload there for as long as it is open. The contract
checks the right to write it. If this node cannot remove it, a home node does (:mod:`veil.node.records.endings`).
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from veil.api.fits import answers, trials
from veil.api.fits.answers import TrialReading
from veil.api.fits.ports import TrialTerms
from veil.api.sources import ApiSources
from veil.base.types import Obj
from veil.client import fits
from veil.errors import ConfigInvalid, DeadlineExceeded, Forbidden, LimitExceeded, NotFound, NotSeenYet, VeilError
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.steering import places_of
from veil.model.manifest.values.confidential import with_confidential
from veil.model.rollout.trial_limits import TRIAL_LIFE_MAX_S
from veil.model.wire.objects import REPLICAS_MAX
from veil.secrecy.objects.canonical import Admitted

log = logging.getLogger(__name__)

WORKLOADS_MAX = 64
"""How many workloads one request may ask about. Each takes two transactions, and some of the owner's hourly allowance."""

LOOK_S = 0.1
"""How often the trial's status is read, and whether the client is still there."""

NAME_BYTES = 6

BESIDES = "a workload of this name exists: the answer is for replicas besides the ones that it has"
LEFT_OVER = f"its trial could not be removed now: a home node removes it within {TRIAL_LIFE_MAX_S / 60:g} minutes"


@dataclass(frozen=True, slots=True, kw_only=True)
class FitRequest:
    """Holds one client's question. ``objects`` are valid and have their namespaces."""

    objects: Sequence[Obj]
    timeout_s: float
    """How long the answer about each workload may take."""
    is_abandoned: Callable[[], bool]
    """True once the client has gone, or the server closes."""


class FitQuestions:
    """Answers one request."""

    def __init__(self, sources: ApiSources, terms: TrialTerms, request: FitRequest) -> None:
        self._sources = sources
        self._store = sources.store
        self._terms = terms
        self._request = request

    async def review(self) -> Obj:
        """Returns the FitReview.

        Raises InvalidInput, NotFound, Forbidden, and what a write raises. After the first answer, an error becomes the item of
        its workload instead: the answers so far were paid for.
        """
        workloads = [obj for obj in self._request.objects if obj["kind"] in fits.ASKED_KINDS]
        self._check(workloads)
        items: list[Obj] = []
        for obj in workloads:
            if self._request.is_abandoned():
                items.append(fits.unanswered(obj, answers.INTERRUPTED.reason, answers.INTERRUPTED.message))
                continue
            try:
                items.append(await self._item(obj))
            except VeilError as error:
                if not items:
                    raise
                items.append(fits.failed(obj, error))
        return fits.review(items, (obj for obj in self._request.objects if obj["kind"] not in fits.ASKED_KINDS))

    def _check(self, workloads: Sequence[Obj]) -> None:
        if not workloads:
            raise ConfigInvalid(fits.NO_WORKLOAD, hint=fits.NO_WORKLOAD_HINT)
        if len(workloads) > WORKLOADS_MAX:
            raise LimitExceeded(f"{len(workloads)} workloads are too many: WORKLOADS_MAX is {WORKLOADS_MAX}", hint="ask in parts")
        for namespace in dict.fromkeys(obj["metadata"]["namespace"] for obj in workloads):
            if self._store.find("Namespace", "", namespace) is None:
                raise NotFound.of_object("namespaces", namespace, hint="apply the Namespace first: it pays for the question")
            if not self._terms.hears(namespace):
                raise Forbidden(
                    f"this node would not hear the answer: it is no home node of {namespace}, and its operator may not view it",
                    hint="ask one of the namespace's home nodes, or ask its owner for the rights to write and to view",
                )

    async def _item(self, obj: Obj) -> Obj:
        workload = trials.workload_of(with_confidential(obj, None, by_default=self._sources.writer.seals_by_default()))
        namespace = workload["metadata"]["namespace"]
        spec = workload["spec"]
        claims_by_name = trials.claims_of(workload, lambda name: self._claim(namespace, name))
        claims = [claim for claim in claims_by_name.values() if claim]
        replicas = trials.replicas_at_once(workload)
        if missing := [name for name, claim in claims_by_name.items() if claim is None]:
            message = f"it names the PersistentVolumeClaim {missing[0]}, which is not there: add the claim to the manifest"
            return fits.unanswered(obj, answers.CLAIM_MISSING, message)
        if claims and replicas > 1 and not any(any(places_of(claim)) for claim in claims):
            message = "its replicas have to share the node of a claim that has none yet: ask about one replica with their sum"
            return fits.unanswered(obj, answers.SHARED_CLAIM, message)
        name = trials.NAME_PREFIX + self._sources.random.bytes(NAME_BYTES).hex()
        eligible = self._terms.eligible_count(trials.trial_of(workload, name, 1, claims).parts)
        replicas = min(REPLICAS_MAX, max(1, eligible)) if spec.get("everyNode") else replicas
        item = fits.unanswered(obj, "", "")
        if self._store.find(obj["kind"], namespace, obj["metadata"]["name"]) is not None:
            item["notes"].append(BESIDES)
        if replicas and eligible:
            reading = await self._run_trial(trials.trial_of(workload, name, replicas, claims), item)
        else:
            reading = TrialReading(0, answers.NO_CANDIDATES)
        return item | answers.worded(reading, replicas, together=bool(spec.get("together")))

    def _claim(self, namespace: str, name: str) -> Obj | None:
        """Returns the stored claim, or else the manifest's. The stored one comes first, because it may have a node already."""
        manifest_claims = (
            obj for obj in self._request.objects if obj["kind"] == CLAIM and obj["metadata"]["namespace"] == namespace
        )
        in_manifest = next(({**obj, "status": {}} for obj in manifest_claims if obj["metadata"]["name"] == name), None)
        return self._store.find(CLAIM, namespace, name) or in_manifest

    async def _run_trial(self, trial: Admitted, item: Obj) -> TrialReading:
        """Writes the trial, waits, and removes it. It notes the cost in ``item``."""
        parts = trial.parts
        rounds = self._sources.rounds
        try:
            written = await self._sources.writer.apply(trial, None)
        except NotSeenYet as error:
            raise DeadlineExceeded(f"this node lags behind the chain, and {LEFT_OVER}", hint="run `veil doctor`") from error
        try:
            per_hour = self._terms.replicas_per_hour(parts)
            reading = await self._reading(parts.namespace, parts.name)
            known_rounds = await rounds.rounds(parts.namespace, parts.name) if rounds is not None else []
            item["cost"] = answers.cost_of(known_rounds, per_hour, answered=parts.replicas if reading.fitting is not None else 0)
            needed = self._terms.needed_permissions(parts, reading.reason)
            return TrialReading(reading.fitting, answers.PERMISSION_NEEDED, needed) if needed else reading
        finally:
            if not await asyncio.shield(self._remove(written)):
                item["notes"].append(LEFT_OVER)

    async def _reading(self, namespace: str, name: str) -> TrialReading:
        clock = self._sources.clock
        timeout_s = self._request.timeout_s
        until_s = clock.monotonic_s() + timeout_s
        was_there = False
        while not self._request.is_abandoned():
            trial = self._store.find("Workload", namespace, name)
            if trial is None and was_there:
                return answers.REMOVED
            if trial is not None and (reading := answers.reading_of(trial)) is not None:
                return reading
            if clock.monotonic_s() >= until_s:
                return answers.timed_out(trial, timeout_s)
            was_there = trial is not None
            await asyncio.sleep(LOOK_S)
        return answers.INTERRUPTED

    async def _remove(self, trial: Obj) -> bool:
        """Returns whether the trial is gone."""
        namespace = trial["metadata"]["namespace"]
        name = trial["metadata"]["name"]
        try:
            await self._sources.writer.delete(trial)
        except NotFound, NotSeenYet:
            return True
        except VeilError as error:
            log.warning("the trial %s/%s stays until a home node removes it: %s", namespace, name, error.message)
            return False
        self._store.delete("Workload", namespace, name)
        for instance in self._store.list("Instance", namespace):  # none of them runs, so no node has an end to report
            if instance["spec"]["workload"] == name:
                self._store.delete("Instance", namespace, instance["metadata"]["name"])
        return True
