"""Keeps placeholders for the rest of the quota.

It removes a placeholder only after an Instance's pod has its machine. Before that, the placeholder is what keeps the room.
"""

import math
from contextlib import suppress

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Clock
from veil.errors import AlreadyExists, Conflict, Forbidden, InvalidInput, NotFound
from veil.features.kubernetes_member.kinds import PODS
from veil.features.kubernetes_member.namespace import NamespaceObjects
from veil.features.kubernetes_member.room.amounts import each, fits, less
from veil.features.kubernetes_member.room.capacity import HeldCapacity
from veil.features.kubernetes_member.room.placeholder import placeholder_pod
from veil.features.kubernetes_member.room.plan import PlaceholderPlan, plan, size_of
from veil.features.kubernetes_member.room.survey import PlaceholderState, RoomSurvey

PERIOD_S = 1.0
"""How often the keeper runs. No change wakes it, so that Instances that start together cause one change of placeholders."""

UNSCHEDULABLE_S = 10.0
"""If a pod finds no machine for this long, the placeholders with room for it are useless: their machine is cordoned or tainted.

A pod that waits for its claim is unschedulable for a shorter time.
"""

ENDED_PAUSE_S = 10.0
"""How long no placeholder is made after one has ended.

A kubelet that refuses or evicts a placeholder would do the same to its successor at once.
"""

TROUBLE_S = 30.0
"""How long trouble has to last before it is reported. A quota refuses pods until it has noticed that others are gone."""

NO_QUOTA = "no ResourceQuota gives CPU and memory to the Instances' PriorityClass, so this node offers nothing"
REFUSED = "the cluster refuses placeholders, so this node offers less than its quota"
NOT_STARTING = "placeholders do not start, so this node offers less than its quota"


class PlaceholderKeeper:
    """Makes and removes placeholders. :meth:`sync` is level-triggered."""

    def __init__(self, namespace: NamespaceObjects, capacity: HeldCapacity, clock: Clock, settings: KubernetesSettings) -> None:
        self._namespace = namespace
        self._capacity = capacity
        self._clock = clock
        self._settings = settings
        self._disproves_s: dict[str, float] = {}
        """When each unschedulable pod marks placeholders as useless, by its uid. It does so once."""
        self._paused_until_s = -math.inf
        self._trouble = ""
        self._trouble_since_s = 0.0

    @property
    def problem(self) -> str:
        """Returns what the operator has to mend; empty for nothing. A full cluster is no problem, and is never reported."""
        if not self._capacity.is_current:
            return "the node offers nothing until it has read the chain, reaches its API server and renews its Lease"
        if not self._capacity.survey.quota.is_given:
            return NO_QUOTA
        return self._trouble if self._clock.monotonic_s() - self._trouble_since_s >= TROUBLE_S else ""

    async def sync(self) -> None:
        """Brings the placeholders in line with the quota's rest. Raises RuntimeUnavailable."""
        if not self._capacity.is_current:
            return
        survey = self._capacity.survey
        now_s = self._clock.monotonic_s()
        states = {placeholder.state for placeholder in survey.placeholders}
        if PlaceholderState.ENDED in states:
            self._paused_until_s = now_s + ENDED_PAUSE_S
        is_paused = now_s < self._paused_until_s
        trouble = NOT_STARTING if states & {PlaceholderState.ENDED, PlaceholderState.CANNOT_START} else ""
        steps = self._plan(survey, now_s)
        try:
            for placeholder in steps.remove:
                with suppress(Conflict):
                    await self._namespace.delete(PODS, placeholder.name, uid=placeholder.uid, grace_s=0)
            for name, figures in ({} if is_paused else steps.add).items():
                with suppress(AlreadyExists):
                    await self._namespace.create(PODS, placeholder_pod(name, figures, self._settings))
        except Forbidden, InvalidInput, NotFound, Conflict:  # their messages have the quota's figures
            trouble = REFUSED
        # Between two placeholders that end there is none, or one that is starting.
        if trouble or now_s >= self._paused_until_s + ENDED_PAUSE_S:
            if not self._trouble:
                self._trouble_since_s = now_s
            self._trouble = trouble

    def _plan(self, survey: RoomSurvey, now_s: float) -> PlaceholderPlan:
        use = self._capacity.use()
        wanted = survey.quota.rest(use.landed)
        size, most = size_of(survey.quota.rest(NOTHING))
        if self._capacity.off_duty:
            wanted = each(min, wanted, use.waiting)
        most = survey.quota.placeholders_within(most, use.count)
        return plan(
            survey.placeholders, less(wanted, use.nominated), size=size, most=most, useless=self._disproved(survey, now_s)
        )

    def _disproved(self, survey: RoomSurvey, now_s: float) -> set[str]:
        """Returns the machines whose placeholders hold enough for a pod that the scheduler does not put there."""
        stuck = [pod for pod in survey.instances if pod.is_unschedulable]
        self._disproves_s = {pod.uid: self._disproves_s.get(pod.uid, now_s + UNSCHEDULABLE_S) for pod in stuck}
        due = [pod for pod in stuck if now_s >= self._disproves_s[pod.uid]]
        self._disproves_s |= {pod.uid: math.inf for pod in due}
        return {machine for pod in due for machine, held in survey.held_by_machine().items() if fits(pod.figures, held)}
