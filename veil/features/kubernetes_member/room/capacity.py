"""Offers the room that running placeholders hold."""

from collections.abc import Callable

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Clock, Figures
from veil.client.mirror import Mirror
from veil.features.kubernetes_member.room.survey import RoomSurvey, RoomUse, survey
from veil.host.agent.machine.promises import PromisedCapacity


class HeldCapacity(PromisedCapacity):
    """Keeps a cluster's capacity, and what is promised to whom. It answers from memory.

    ``pods`` mirrors all pods of the namespace. One watch shows the eviction of placeholders before it shows the pod that got
    their room, so that room is never offered twice. ``closed``: offer nothing, and leave the placeholders as they are.
    """

    def __init__(
        self,
        clock: Clock,
        settings: KubernetesSettings,
        *,
        pods: Mirror,
        quotas: Mirror,
        closed: Callable[[], bool] = lambda: False,
        instances_max: int = 0,
    ) -> None:
        super().__init__(
            clock, closed=lambda: not (pods.is_current and quotas.is_current) or closed(), instances_max=instances_max
        )
        self._settings = settings
        self._pods = pods
        self._quotas = quotas
        self._survey: RoomSurvey | None = None
        pods.subscribe(self._forget)
        quotas.subscribe(self._forget)

    @property
    def is_current(self) -> bool:
        """True while the node is in touch with the API server, so that :attr:`survey` is up to date."""
        return not self._closed()

    @property
    def closed(self) -> bool:
        """True if the node accepts nothing new. Without a running placeholder there may be no room for any pod."""
        return super().closed or not self.survey.quota.is_given or not self.survey.held_by_machine()

    @property
    def full(self) -> bool:
        """True if there are as many promises as the operator allows, or as many pods as a quota does."""
        return super().full or not self.survey.quota.admits_instance(self.use().count)

    @property
    def survey(self) -> RoomSurvey:
        if self._survey is None:
            self._survey = survey(self._pods.objects.values(), self._quotas.objects.values(), self._settings)
        return self._survey

    def use(self) -> RoomUse:
        """Returns what the Instances take, with all promises."""
        self._expire()
        return self.survey.use({key: promise.figures for key, promise in self._promises.items()})

    def total(self) -> Figures:
        """Returns the quota."""
        return self.survey.quota.size

    def free(self) -> Figures:
        """Returns what one more Instance may have; nothing while closed."""
        return self.free_beside(None)

    def free_beside(self, withheld: Figures | None) -> Figures:
        """Takes ``withheld`` from the quota, and not from one machine's room: it may be on any machines."""
        return NOTHING if self.closed else self.survey.offer(self.use(), withheld)

    def _forget(self, _: object) -> None:
        self._survey = None
