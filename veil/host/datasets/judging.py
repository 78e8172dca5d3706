"""Decides whether a program may run on a dataset. Pure."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from veil.host.datasets.approvals import Approval, WaitingProgram
from veil.host.datasets.programs import DatasetProgram, closed_changes
from veil.host.datasets.rules import Dataset

OWNER_REFUSED = "this site has not approved the namespace's owner"
IMAGE_REFUSED = "this site has not approved this image"
DIGEST_MISSING = "this site approves images by digest: write the image as NAME@sha256:…"


@dataclass(frozen=True, slots=True)
class DatasetTerms:
    """Holds the operator's rules and approvals for one dataset. ``revision`` grows with each change."""

    dataset: Dataset
    approvals: tuple[Approval, ...] = ()
    revision: int = 0

    def serves(self, owners: Iterable[str]) -> bool:
        """True if one of a namespace's ``owners`` is approved."""
        return any(owner.lower() in self.dataset.owners for owner in owners)

    def knows_image(self, digests: Collection[str]) -> bool:
        """True if some program with this image is approved by its digest."""
        return not self.dataset.images.isdisjoint(digests) or bool(self._approvals_of(digests))

    def objection(self, program: DatasetProgram, *, signed: bool = False) -> str:
        """Returns why ``program`` may not run; empty if it may.

        ``signed`` is true if a signer of the dataset has signed its image.
        """
        closed = closed_changes(program.changes, self.dataset)
        if any(
            closed_changes(approval.program.changes, self.dataset) == closed for approval in self._approvals_of(program.digests)
        ):
            return ""
        if not signed and not self.knows_image(program.digests):
            return IMAGE_REFUSED
        if closed:
            return f"this site has not approved the template's {', '.join(closed)}"
        is_image_allowed = signed or not self.dataset.images.isdisjoint(program.digests)
        return "" if is_image_allowed else "this site has approved this image only with another command or other settings"

    def still_waits(self, waiting: WaitingProgram) -> bool:
        """True if the present rules would refuse the program again."""
        program = waiting.program
        if waiting.lacks_template:
            return not self.knows_image(program.digests)
        return bool(self.objection(program))

    def _approvals_of(self, digests: Collection[str]) -> list[Approval]:
        return [approval for approval in self.approvals if approval.program.digest in digests]
