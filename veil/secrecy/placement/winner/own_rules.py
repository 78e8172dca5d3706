"""A node that is offered a replica checks the rules of its operator before it looks at its room.

After a refusal it answers that coordinator's openings with "never", so that follow-up decisions mark other nodes. Another
coordinator gets to hear the refusal itself: to the workload's owner it could only say that no node accepts it.
"""

from typing import NamedTuple

from veil.base.bounded_dict import BoundedDict
from veil.base.types import PeerId
from veil.model.wire.datasets import dataset_digests
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.placement.rounds import Open
from veil.model.wire.site_rules import SiteRefusal, SiteRule
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX


class _GivenRefusal(NamedTuple):
    refusal: SiteRefusal
    needs: MachineNeeds
    until_s: float


class OwnRules:
    """Asks the node's rules, and remembers a refusal for the length of a round."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._refusals = BoundedDict[tuple[PeerId, bytes, int], _GivenRefusal](ROUNDS_HELD_MAX)

    def refusal(self, coordinator: PeerId, opened: Open, workload: AnchoredWorkload, needs: MachineNeeds) -> SiteRefusal | None:
        """Returns the rule that refuses the coordinator's offer; None if none does."""
        key = coordinator, opened.object_id, opened.generation
        self._refusals.pop(key, None)
        if (refusal := self._ask(workload, needs)) is not None:
            self._refusals[key] = _GivenRefusal(refusal, needs, self.local.now() + self.local.settings.round_s)
        return refusal

    def has_refused(self, coordinator: PeerId, opened: Open, workload: AnchoredWorkload) -> bool:
        """True if the coordinator has lately heard a refusal, and the rules still refuse in the same words."""
        record = self._refusals.get((coordinator, opened.object_id, opened.generation))
        return record is not None and self.local.now() < record.until_s and self._ask(workload, record.needs) == record.refusal

    def _ask(self, workload: AnchoredWorkload, needs: MachineNeeds) -> SiteRefusal | None:
        """Returns the rule that refuses the workload, if any.

        Its sealed needs have to name exactly the envelope's datasets, because the committee admitted the round for those.
        """
        if dataset_digests(self.local.cluster, needs.datasets) != workload.envelope.datasets:
            return SiteRefusal(SiteRule.DATASET_MISUSED)
        return self.local.traits.refuses(workload.object_id, needs)
