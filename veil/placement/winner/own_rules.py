"""A node that is offered a replica checks the rules of its operator before it looks at its room.

After a refusal it answers that coordinator's openings with "never", so that follow-up decisions mark other nodes. Another
coordinator gets to hear the refusal itself: to the workload's owner it could only say that no node accepts it.
"""

from typing import NamedTuple

from veil.placement.local import Local
from veil.placement.rules.eligibility import Anchored
from veil.placement.settings import ROUNDS_HELD_MAX
from veil.types import PeerId
from veil.wire.datasets import dataset_digests
from veil.wire.needs import MachineNeeds
from veil.wire.placement.rounds import Open
from veil.wire.site_rules import SiteRefusal, SiteRule


class _GivenRefusal(NamedTuple):
    refusal: SiteRefusal
    needs: MachineNeeds
    until_s: float


class OwnRules:
    """Asks the node's rules, and remembers a refusal for the length of a round."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._given: dict[tuple[PeerId, bytes, int], _GivenRefusal] = {}

    def refusal(self, coordinator: PeerId, opened: Open, found: Anchored, needs: MachineNeeds) -> SiteRefusal | None:
        """Returns the rule that refuses the coordinator's offer; None if none does."""
        key = coordinator, opened.object_id, opened.generation
        self._given.pop(key, None)
        if (refusal := self._ask(found, needs)) is not None:
            self._given[key] = _GivenRefusal(refusal, needs, self.local.now() + self.local.settings.round_s)
        if len(self._given) > ROUNDS_HELD_MAX:
            del self._given[next(iter(self._given))]
        return refusal

    def has_refused(self, coordinator: PeerId, opened: Open, found: Anchored) -> bool:
        """True if the coordinator has lately heard a refusal, and the rules still refuse in the same words."""
        given = self._given.get((coordinator, opened.object_id, opened.generation))
        return given is not None and self.local.now() < given.until_s and self._ask(found, given.needs) == given.refusal

    def _ask(self, found: Anchored, needs: MachineNeeds) -> SiteRefusal | None:
        """The sealed needs have to name exactly the envelope's datasets, by which the committee let the workload ask here."""
        if dataset_digests(self.local.cluster, needs.datasets) != found.envelope.datasets:
            return SiteRefusal(SiteRule.DATASET_MISUSED)
        return self.local.traits.refuses(found.object_id, needs)
