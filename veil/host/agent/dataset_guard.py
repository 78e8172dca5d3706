"""Enforces the rules of datasets on Instances: before each start, while they run, and when their owners open sessions.

It judges the template that really runs, and the manifest that a container was really made from. What the owner told the node
before it accepted (:mod:`veil.host.datasets.admission`) counts for nothing here.
"""

import asyncio
import logging
import shlex
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from msgspec import structs

from veil.base.types import Clock, ReplicaKey
from veil.errors import Forbidden, NotFound, StorageUnavailable
from veil.host.agent.dataset_runs import DatasetRuns, DatasetUse, OpenRun
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.spec import InstancePlan, Planned
from veil.host.agent.volumes.dataset_mounts import mount_dataset
from veil.host.agent.volumes.directories import VolumeKind
from veil.host.datasets.admission import DatasetAdmission
from veil.host.datasets.approvals import command_words, other_changes_words
from veil.host.datasets.judging import OWNER_REFUSED, DatasetTerms
from veil.host.datasets.programs import DatasetProgram, at_site
from veil.host.datasets.record import RecordEntry, RecordEvent
from veil.host.datasets.results import ResultFile, ResultNotice, ResultState
from veil.host.datasets.rules import PERMISSION_WORDS, Dataset, Permission
from veil.host.runtime.images.reference import parse_reference, without_scope
from veil.host.runtime.ports import Container, ContainerState
from veil.host.services.state import SiteLimit
from veil.model.manifest.datasets import datasets_of
from veil.secrecy.access.log import REPEATED_S

log = logging.getLogger(__name__)

_HELD_OPEN = (Permission.EXEC, Permission.PORT_FORWARD, Permission.INCOMING)
"""A connection that is opened under one of these permissions outlasts the permission, unless the container ends."""

HELD_MAX = 64
"""How many Instances of one owner may have their results held for one dataset. A further one waits until one is deleted."""

HELD_IN_ALL_MAX = 256
"""The same for all owners together. It bounds the disk that a dataset's frozen copies take."""

_LASTING = (VolumeKind.CLAIM, VolumeKind.HOST_PATH, VolumeKind.NFS)
"""Another program could read results in such a volume."""

_HINT = "ask the site's operator, who sees the refusal with `veil dataset list`"


@dataclass(frozen=True, slots=True)
class _DatasetRequest:
    """One Instance, with the terms of all its datasets."""

    key: ReplicaKey
    plan: InstancePlan
    terms: Sequence[DatasetTerms]


class DatasetGuard:
    """Guards the datasets of one node. Every method that raises Forbidden says whom to ask."""

    def __init__(
        self, admission: DatasetAdmission, clock: Clock, *, mount: Callable[[Dataset, Path], None] = mount_dataset
    ) -> None:
        self._admission = admission
        self._site = admission.site
        self._cluster = admission.cluster
        self._clock = clock
        self._mount = mount
        self._sessions: dict[tuple[ReplicaKey, str], float] = {}
        """When sessions were recorded. One without a command is recorded once in REPEATED_S: clients ask again and again."""
        self.results = self._site.files.results
        self.runs = DatasetRuns(self._site.files.folder / "runs", self._site.files.record, self.results, clock)
        self._holding = asyncio.Lock()

    def limited(self, plan: InstancePlan) -> InstancePlan:
        """Returns ``plan`` with the connections that all of its datasets allow now."""
        all_terms = [self._site.terms.get(name) for name in plan.datasets]
        datasets = [terms.dataset for terms in all_terms if terms is not None]
        if plan.network is None or not datasets or len(datasets) != len(all_terms):
            return plan
        workloads = frozenset.intersection(*(dataset.workloads_in(plan.network.namespace) for dataset in datasets))
        databases = frozenset.intersection(*(dataset.databases for dataset in datasets))
        reach = SiteLimit(
            workloads=tuple(sorted(workloads)),
            incoming=all(Permission.INCOMING in dataset.allow for dataset in datasets),
            databases=tuple((str(host), port) for host, port in sorted(databases)),
        )
        return replace(plan, network=replace(plan.network, reach=reach))

    async def prepare(self, key: ReplicaKey, plan: InstancePlan) -> None:
        """Checks all containers of the Instance, and mounts its datasets. Raises Forbidden, OSError."""
        request = self._checked_request(key, plan)
        refusals = []
        for planned in plan.everything:  # all, so that the operator sees at once what there is to approve
            manifest = "" if _pinned_digest(planned) else await self._admission.images.loaded(planned.spec.image, own=plan.own)
            try:
                if manifest or _pinned_digest(planned):  # otherwise it is checked after the image has been pulled
                    await self._judge(request, planned, manifest)
            except Forbidden as error:
                refusals.append(error)
        if refusals:
            raise refusals[0]
        for terms in request.terms:
            for volume in [volume for volume in plan.volumes if volume.dataset == terms.dataset.name]:
                try:
                    await asyncio.to_thread(self._mount, terms.dataset, volume.source)
                except NotFound as error:
                    raise _refusal(terms, error.message) from error

    async def admit(self, key: ReplicaKey, plan: InstancePlan, planned: Planned, container: Container) -> None:
        """Returns once ``container`` may start and the record says that it does. Raises Forbidden, OSError."""
        request = self._checked_request(key, plan)
        if not container.manifest:
            raise _refusal(request.terms[0], "the node cannot tell which image the container was made from")
        signers = await self._judge(request, planned, container.manifest)
        program = _program(request, planned, container.manifest)
        entry = structs.replace(
            self._entry(key, RecordEvent.STARTED, command_words(program.changes)),
            container=planned.name,
            image=program.image,
            digest=program.digest,
            detail=" ".join(
                [f"Signed by {signer}." for signer in sorted({*signers.values()})] + [other_changes_words(program.changes)]
            ).strip(),
        )
        run = OpenRun(entry=entry, signers=signers, finished_s=container.finished_s)
        use = DatasetUse(datasets=plan.datasets, template_digest=plan.template_digest, granted=_granted(request))
        if not self.is_reviewed(key, plan.datasets):
            await self.runs.begin(key.text, use, container.id, run)
            return
        async with self._holding:  # starts at the same time must not share the last place
            for terms in request.terms:
                self._check_places(key, terms)
            await self.runs.begin(key.text, use, container.id, run, holds=True)

    def _check_places(self, key: ReplicaKey, terms: DatasetTerms) -> None:
        """Raises Forbidden if the site holds as many results on the dataset as it may, of the Instance's owner or of all."""
        if self.runs.is_held(key.text):
            return
        owners = {*self._cluster.owners(key.object_id)}
        starts = [use.held for use in self.runs.uses.values() if use.held and terms.dataset.name in use.datasets]
        if sum(not owners.isdisjoint(start.who.split(", ")) for start in starts) >= HELD_MAX:
            raise _refusal(terms, f"this site holds the results of HELD_MAX={HELD_MAX} of your runs: delete finished workloads")
        if len(starts) >= HELD_IN_ALL_MAX:
            raise _refusal(terms, f"this site holds the results of HELD_IN_ALL_MAX={HELD_IN_ALL_MAX} runs")

    async def withdrawn(self, key: ReplicaKey, plan: InstancePlan, actual: Iterable[Container]) -> str:
        """Returns why the Instance's running containers have to stop; empty if they may go on. Raises OSError."""
        running = {container.id: container for container in actual if container.state is ContainerState.RUNNING}
        if not running:
            return ""
        try:
            request = self._checked_request(key, plan)
        except Forbidden as error:
            return error.message
        if (use := self.runs.uses.get(key.text)) is None or not running.keys() <= use.runs.keys():
            return "its start is not on record"
        if revoked := use.granted - _granted(request):
            return f"the site has withdrawn its permission for {', '.join(sorted(revoked))}"
        for planned in [planned for planned in plan.everything if planned.spec.id in running]:
            program = _program(request, planned, running[planned.spec.id].manifest)
            signers = use.runs[planned.spec.id].signers
            for terms in request.terms:
                signed = signers.get(terms.dataset.name) in {signer.words for signer in terms.dataset.signers}
                if terms.objection(program, signed=signed):
                    return "the site has withdrawn its approval"
        if use.granted != _granted(request):
            await self.runs.keep(key.text, structs.replace(use, granted=_granted(request)))
        return ""

    def datasets_at(self, key: ReplicaKey, desired: DesiredInstance | None) -> frozenset[str]:
        """Returns the datasets that an Instance has or had."""
        use = self.runs.uses.get(key.text)
        return frozenset((*(use.datasets if use else ()), *(datasets_of(desired.spec) if desired else ())))

    def is_reviewed(self, key: ReplicaKey, datasets: Iterable[str]) -> bool:
        """True if the Instance's output leaves only after a review: by the present rules, or by any since its first start."""
        return self.runs.is_held(key.text) or self._has_review_rule(datasets)

    def _has_review_rule(self, datasets: Iterable[str]) -> bool:
        return any(terms.dataset.is_reviewed for terms in filter(None, map(self._site.terms.get, datasets)))

    async def hold_if_reviewed(self, instance: str) -> bool:
        """Holds an Instance whose dataset has got the rule since its start. Returns False if the next look has to try again."""
        use = self.runs.uses.get(instance)
        try:
            if use is not None and use.held is None and self._has_review_rule(use.datasets):
                await self.runs.hold(instance)
        except OSError as error:
            log.warning("%s: the hold on its output cannot be recorded: %s", instance, error.strerror)
            return False
        return True

    def check_unreviewed(self, key: ReplicaKey, datasets: Iterable[str]) -> None:
        """Raises Forbidden if the Instance's output leaves only after a review. That binds the site's own users too."""
        if self.is_reviewed(key, datasets):
            raise Forbidden(
                "the site reviews all output of this Pod: `veil logs NAME --results FOLDER` fetches what it has released",
                hint="`veil why NAME` says who has to act",
            )

    async def result_notice(self, key: ReplicaKey, *, records: bool) -> ResultNotice:
        """Returns what the owner may know of the Instance's results. Raises NotFound, Forbidden, StorageUnavailable.

        With ``records``, the record says that the owner fetches the released files.
        """
        use = self.runs.uses.get(key.text)
        if use is None or use.held is None:
            raise NotFound("the Pod has not run on a dataset whose results are reviewed", hint="leave out --results")
        contacts = []
        for name in use.datasets:
            terms = self._site.terms.get(name)
            if terms is None or not terms.serves(self._cluster.owners(key.object_id)):
                raise Forbidden("the site does not offer the Pod's dataset to you now", hint="ask the site's operator")
            contacts.append(terms.dataset.contact)
        notice = ResultNotice(state=ResultState.RUNNING, run=use.held.run, contact=", ".join(dict.fromkeys(contacts)))
        try:
            result = await asyncio.to_thread(self.results.of, key.text)
            if result is None or result.start.run != notice.run:
                return notice
            if records and result.released:
                await self._note_session(key, use.datasets, "results", "fetch the released results", run=notice.run)
        except OSError as error:
            raise _disk_trouble() from error
        return structs.replace(notice, state=result.state, reason=result.reason, files=result.released)

    async def released_file(self, key: ReplicaKey, file: ResultFile) -> bytes:
        """Returns the content of a file that a notice has named. Raises DigestMismatch, StorageUnavailable."""
        try:
            return await asyncio.to_thread(self.results.content, key.text, file)
        except OSError as error:
            raise _disk_trouble() from error

    def check(self, key: ReplicaKey, datasets: Collection[str], permission: Permission) -> None:
        """Raises Forbidden unless all ``datasets`` give the Instance's owner ``permission``."""
        self.check_unreviewed(key, datasets)
        for name in sorted(datasets):
            terms = self._site.terms.get(name)
            if terms is None or permission not in terms.dataset.allow or not terms.serves(self._cluster.owners(key.object_id)):
                raise Forbidden(
                    f"the Pod has a dataset, and its site does not let you {PERMISSION_WORDS[permission]}",
                    hint=f"ask {terms.dataset.contact if terms else 'the site'} to allow `{permission}` for the dataset",
                )

    def shows_output(self, key: ReplicaKey, datasets: Collection[str]) -> bool:
        """True if the Instance's owner may read its log."""
        try:
            self.check(key, datasets, Permission.LOGS)
        except Forbidden:
            return False
        return True

    async def open(self, key: ReplicaKey, datasets: Collection[str], permission: Permission, words: Sequence[str] = ()) -> None:
        """Returns once the owner may open a session and the record says so. Raises Forbidden."""
        self.check(key, datasets, permission)
        await self._note_session(key, datasets, permission, PERMISSION_WORDS[permission], words=words)

    async def _note_session(
        self, key: ReplicaKey, datasets: Collection[str], kind: str, purpose: str, *, words: Sequence[str] = (), run: str = ""
    ) -> None:
        now_s = self._clock.monotonic_s()
        self._sessions = {session: at_s for session, at_s in self._sessions.items() if now_s - at_s < REPEATED_S}
        if not datasets or (not words and (key, kind + run) in self._sessions):
            return
        entry = self._entry(key, RecordEvent.SESSION, shlex.join(words))
        try:
            await self.runs.note(sorted(datasets), structs.replace(entry, detail=f"To {purpose}.", run=run))
        except OSError as error:
            raise Forbidden("the site cannot record the session", hint="ask its operator to check the node's disk") from error
        self._sessions[key, kind + run] = now_s

    def _entry(self, key: ReplicaKey, event: RecordEvent, command: str) -> RecordEntry:
        owners = ", ".join(sorted(self._cluster.owners(key.object_id)))
        return RecordEntry(event=event, dataset="", who=owners, workload=self._cluster.called(key.object_id), command=command)

    def _checked_request(self, key: ReplicaKey, plan: InstancePlan) -> _DatasetRequest:
        """Checks the rules that apply to the Instance as a whole, and returns it with its datasets' terms. Raises Forbidden."""
        all_terms = []
        for name in plan.datasets:
            if (terms := self._site.terms.get(name)) is None:
                raise Forbidden(f"dataset {name}: this site does not offer it now", hint=_HINT)
            if not terms.serves(self._cluster.owners(key.object_id)):
                raise _refusal(terms, OWNER_REFUSED)
            if plan.of_the_machine:
                raise _refusal(terms, f"a template with a dataset cannot have {', '.join(plan.of_the_machine)}")
            if terms.dataset.is_reviewed and any(volume.kind in _LASTING for volume in plan.volumes):
                raise _refusal(terms, "its results are reviewed, so a template cannot mount claims, hostPath or nfs")
            if self._admission.obstacle(terms.dataset):
                raise _refusal(terms, "the node cannot enforce its rules")
            all_terms.append(terms)
        return _DatasetRequest(key, plan, all_terms)

    async def _judge(self, request: _DatasetRequest, planned: Planned, manifest: str) -> dict[str, str]:
        """Returns the signers that admit the container, by dataset, where it needs one. Raises Forbidden."""
        program = _program(request, planned, manifest)
        signers = {}
        reference = parse_reference(planned.spec.image)
        login = request.plan.logins.find(reference.registry, reference.repository)
        for terms in request.terms:
            objection = terms.objection(program)
            if objection and terms.dataset.signers:
                verdict = self._admission.images.verdict(
                    program, terms.dataset.signers, login, own=request.plan.own, namespace_id=request.key.namespace_id
                )
                if verdict is None:
                    raise Forbidden(f"dataset {terms.dataset.name}: the site is verifying the image's signature", hint="wait")
                if verdict.signer is not None:
                    objection = terms.objection(program, signed=True)
                    signers[terms.dataset.name] = verdict.signer.words
                elif not terms.knows_image(program.digests) and not verdict.is_final:
                    objection += ", and cannot verify its signature now"
                elif not terms.knows_image(program.digests):
                    objection += f", and finds no signature of {' or '.join(signer.name for signer in terms.dataset.signers)}"
            if objection:
                waiting = self._admission.waiting(request.key.object_id, program, objection)
                await asyncio.to_thread(self._site.note_waiting, terms.dataset.name, waiting)
                raise _refusal(terms, f"{objection} (container {planned.name})")
            await asyncio.to_thread(self._site.files.waiting.remove, terms.dataset.name, [program.id])
        return signers


def _refusal(terms: DatasetTerms, why: str) -> Forbidden:
    return Forbidden(f"dataset {terms.dataset.name}: {why}; ask {terms.dataset.contact}", hint=_HINT)


def _disk_trouble() -> StorageUnavailable:
    return StorageUnavailable("the site cannot read the results", hint="ask its operator to check the node's disk")


def _pinned_digest(planned: Planned) -> str:
    """Returns the digest in the container's image name; empty if it has none.

    It can be trusted: a runtime has an image under such a name only if its contents have that digest.
    """
    return parse_reference(planned.spec.image).digest


def _program(request: _DatasetRequest, planned: Planned, manifest: str) -> DatasetProgram:
    digests = tuple(dict.fromkeys(filter(None, (_pinned_digest(planned), manifest))))
    changes = at_site(dict(planned.changes), [terms.dataset for terms in request.terms])
    return DatasetProgram(image=without_scope(planned.spec.image), digests=digests, changes=changes)


def _granted(request: _DatasetRequest) -> frozenset[str]:
    """Returns, in words, the folders and connections that the Instance's containers may have open.

    The connections come from the plan, which the firewall enforces: the terms may have changed since the plan was made.
    """
    datasets = [terms.dataset for terms in request.terms]
    network = request.plan.network
    reach = network.reach if network is not None and network.reach is not None else SiteLimit()
    return frozenset(
        (
            *(f"the folder {dataset.path}" for dataset in datasets),
            *(permission.value for permission in _HELD_OPEN if all(permission in dataset.allow for dataset in datasets)),
            *([Permission.INCOMING.value] if reach.incoming else []),
            *(f"connections to {workload}" for workload in reach.workloads),
            *(f"connections to {host}:{port}" for host, port in reach.databases),
        )
    )
