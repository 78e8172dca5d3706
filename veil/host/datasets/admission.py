"""Decides, before the node accepts a replica, whether the rules of its datasets let it run.

At that time the node knows only what the owner claims of the template. The agent checks the template itself before each start.
"""

import asyncio
from collections.abc import Callable, Collection
from dataclasses import dataclass

from msgspec.structs import replace

from veil.base.types import Clock, ObjectId, namespace_of
from veil.errors import ImageUnavailable
from veil.host.datasets.approvals import WaitingProgram
from veil.host.datasets.images import DatasetImages
from veil.host.datasets.judging import DIGEST_MISSING, IMAGE_REFUSED, DatasetTerms
from veil.host.datasets.programs import DatasetProgram
from veil.host.datasets.rules import Dataset
from veil.host.datasets.site import DatasetSite
from veil.host.runtime.images.reference import parse_reference
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.site_rules import SiteRefusal, SiteRule

NOTES_AT_ONCE = 16
"""How many refusals may be written to the disk at a time. A further one is dropped, and listed when it is refused again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkloadFacts:
    """Holds the functions that look a workload up on the chain."""

    owners: Callable[[ObjectId], Collection[str]]
    """Returns the accounts that own its namespace."""
    called: Callable[[ObjectId], str]
    """Returns ``namespace/name``."""
    is_own: Callable[[ObjectId], bool]


class DatasetAdmission:
    """Answers placement's questions for one node.

    ``obstacle`` returns why the node cannot enforce a dataset's rules now, or empty.
    """

    def __init__(
        self, site: DatasetSite, cluster: WorkloadFacts, images: DatasetImages, clock: Clock, obstacle: Callable[[Dataset], str]
    ) -> None:
        self.site = site
        self.cluster = cluster
        self.images = images
        self.obstacle = obstacle
        self._clock = clock
        self._notes: dict[tuple[str, str], asyncio.Task[None]] = {}

    def refuses(self, workload: ObjectId, needs: MachineNeeds) -> SiteRefusal | None:
        """Returns the first rule that refuses the workload, and lists all refused images for the operator. Never waits."""
        refusals = [
            refusal for index, name in enumerate(needs.datasets) for refusal in self._refusals(workload, needs, index, name)
        ]
        return min(refusals, key=lambda refusal: list(SiteRule).index(refusal.rule), default=None)

    def _refusals(self, workload: ObjectId, needs: MachineNeeds, index: int, name: str) -> list[SiteRefusal]:
        terms = self.site.terms.get(name)
        if terms is None:
            return [SiteRefusal(SiteRule.DATASET_UNAVAILABLE, dataset=index)]
        if not terms.serves(self.cluster.owners(workload)):
            return [SiteRefusal(SiteRule.OWNER_NOT_APPROVED, dataset=index)]
        if self.obstacle(terms.dataset) or name in self.site.missing:
            return [SiteRefusal(SiteRule.DATASET_UNAVAILABLE, dataset=index)]
        if needs.shared or needs.ports:
            return [SiteRefusal(SiteRule.DATASET_MISUSED, dataset=index)]
        rules = [
            (image_index, self._image_rule(workload, terms, image, needs.workload))
            for image_index, image in enumerate(needs.images)
        ]
        return [SiteRefusal(rule, image=image_index, dataset=index) for image_index, rule in rules if rule is not None]

    def _image_rule(self, workload: ObjectId, terms: DatasetTerms, image: str, hidden_name: str | None) -> SiteRule | None:
        own = self.cluster.is_own(workload)
        try:
            digest = parse_reference(image).digest or self.images.last_loaded(image, own=own)
        except ImageUnavailable:
            return SiteRule.IMAGE_NOT_APPROVED
        if digest is None:
            return SiteRule.RULES_PENDING
        program = DatasetProgram(image=image, digests=(digest,) if digest else ())
        if terms.knows_image(program.digests):
            return None
        if digest and terms.dataset.signers:
            verdict = self.images.verdict(program, terms.dataset.signers, None, own=own, namespace_id=namespace_of(workload))
            if verdict is None:
                return SiteRule.RULES_PENDING
            if verdict.signer is None and not self.images.can_verify:
                return SiteRule.DATASET_UNAVAILABLE
            if verdict.signer is not None or not verdict.is_final:  # the registry may want the login that the template has
                return None
        self._note(workload, terms.dataset.name, program, IMAGE_REFUSED if digest else DIGEST_MISSING, hidden_name)
        return SiteRule.IMAGE_NOT_SIGNED if digest and terms.dataset.signers else SiteRule.IMAGE_NOT_APPROVED

    def waiting(self, workload: ObjectId, program: DatasetProgram, why: str, *, is_of_image: bool = False) -> WaitingProgram:
        """Returns a refusal with the present time, as the operator sees it."""
        owners = tuple(sorted(self.cluster.owners(workload)))
        workload_name = self.cluster.called(workload)
        return WaitingProgram(
            program=program, workload=workload_name, owners=owners, why=why, at_s=self._clock.now_s(), is_of_image=is_of_image
        )

    def _note(self, workload: ObjectId, dataset: str, program: DatasetProgram, why: str, hidden_name: str | None) -> None:
        if (key := (dataset, program.id)) not in self._notes and len(self._notes) < NOTES_AT_ONCE:
            waiting = self.waiting(workload, program, why, is_of_image=True)
            if hidden_name:
                waiting = replace(waiting, workload=f"{waiting.workload.partition('/')[0]}/{hidden_name}")
            self._notes[key] = asyncio.create_task(asyncio.to_thread(self.site.note_waiting, dataset, waiting))
            self._notes[key].add_done_callback(lambda task: self._notes.pop(key))
