"""Describes the guests that this machine holds: replicas, slots of pools, and the tasks in them."""

from msgspec.structs import replace

from veil.base.types import ReplicaKey
from veil.features.guest_list.messages import TEXT_MAX_CHARS, HostedGuest
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.outlines import Images, InstanceOutlines, Outline
from veil.secrecy.placement.reasons import STARTING

FINISHED_TASKS_MAX = 256
"""How many finished tasks of a machine stay listed for their logs: the newest."""

_STARTING = InstanceStatus(phase="Pending", reason=STARTING)


class HostedGuests:
    def __init__(self, node: FeaturePorts) -> None:
        self._outlines = node.granted(InstanceOutlines)
        self._owns = node.viewpoint.owns
        self._life = node.view.life

    def all(self) -> tuple[HostedGuest, ...]:
        replicas = self._outlines.replicas(lambda key: not self._owns(key.object_id))
        tasks = self._outlines.tasks(self._listed_tasks())
        return (*map(_as_guest, replicas), *map(_as_task, tasks))

    def _listed_tasks(self) -> list[ReplicaKey]:
        keys = []
        finished = 0
        for task in self._outlines.recorded_tasks():
            workload = task.key.object_id
            is_too_old = task.has_ended and finished == FINISHED_TASKS_MAX
            if is_too_old or self._owns(workload) or task.life != self._life(workload):
                continue
            finished += task.has_ended
            keys.append(task.key)
        return keys


def _as_guest(outline: Outline) -> HostedGuest:
    return HostedGuest(
        namespace=outline.namespace,
        workload=outline.workload,
        alias=outline.alias or None,
        generation=outline.key.generation,
        replica=outline.key.replica,
        status=outline.status or _STARTING,
        reports=outline.reports,
        containers=_shortened(outline.containers),
        init_containers=_shortened(outline.init_containers),
        is_slot=outline.is_slot,
    )


def _as_task(outline: Outline) -> HostedGuest:
    guest = _as_guest(outline)
    return replace(guest, status=replace(guest.status, message=""), is_slot=False)


def _shortened(images: Images) -> Images:
    return tuple((name[:TEXT_MAX_CHARS], image[:TEXT_MAX_CHARS]) for name, image in images)
