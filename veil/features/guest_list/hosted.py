"""Describes the guests that this machine holds: replicas, slots of pools, and the tasks in them."""

from msgspec.structs import replace

from veil.base.types import ReplicaKey
from veil.features.guest_list.messages import TEXT_MAX_CHARS, HostedGuest
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.wire.peers.containers import CONTAINERS_MAX, ContainerReport
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.replicas import BoundTemplates
from veil.node.instances.slot_rules import binding_of
from veil.node.parts.core_parts import CoreParts
from veil.secrecy.placement.reasons import STARTING

FINISHED_TASKS_MAX = 256
"""How many finished tasks of a machine stay listed for their logs: the newest."""

_STARTING = InstanceStatus(phase="Pending", reason=STARTING)


class HostedGuests:
    def __init__(self, node: CoreParts) -> None:
        self._placement = node.replicas.placement
        self._hosting = node.replicas.hosting
        self._owns = node.state.viewpoint.owns
        self._life = node.state.view.life
        self._templates = BoundTemplates()

    def all(self) -> tuple[HostedGuest, ...]:
        return (*self._replicas(), *self._tasks())

    def _is_guest(self, key: ReplicaKey) -> bool:
        return not self._owns(key.object_id) and not self._placement.is_outlived(key.object_id)

    def _replicas(self) -> list[HostedGuest]:
        held = [binding for binding in self._placement.bindings() if binding.state != "reserved" and self._is_guest(binding.key)]
        return [
            HostedGuest(
                namespace=binding.namespace,
                workload=binding.name,
                alias=binding.alias or None,
                generation=binding.generation,
                replica=binding.replica,
                status=self._placement.status_of(binding.key) or _STARTING,
                reports=tuple(map(_without_output, self._hosting.agent.containers(binding.key))),
                containers=_images(template.get("containers")),
                init_containers=_images(template.get("initContainers")),
                is_slot=POOL in template,
            )
            for binding, (template, _) in zip(held, self._templates.read(held), strict=True)
        ]

    def _tasks(self) -> list[HostedGuest]:
        if (slots := self._hosting.slots) is None:
            return []
        guests = []
        finished = 0
        desired = self._hosting.agent.desired()
        for key, task in reversed(slots.records.items()):
            is_too_old = task.end is not None and finished == FINISHED_TASKS_MAX
            if is_too_old or self._owns(key.object_id) or task.life != self._life(key.object_id):
                continue
            finished += task.end is not None
            report = slots.report(key)
            binding = binding_of(task.order, task.namespace)
            template = desired[key].spec if key in desired else {"containers": [{"name": name} for name in task.containers]}
            guest = HostedGuest(
                namespace=task.namespace,
                workload=binding.name,
                alias=binding.alias or None,
                generation=key.generation,
                replica=key.replica,
                status=replace(report.status, message="") if report else _STARTING,
                reports=tuple(map(_without_output, report.containers)) if report else (),
                containers=_images(template.get("containers")),
                init_containers=_images(template.get("initContainers")),
            )
            guests.append(guest)
        return guests


def _without_output(report: ContainerReport) -> ContainerReport:
    return replace(report, last_end=replace(report.last_end, last_words=b"")) if report.last_end else report


def _images(containers: object) -> tuple[tuple[str, str], ...]:
    """Returns the name and image of each container. It accepts any value, since another organisation wrote the template."""
    listed = containers[:CONTAINERS_MAX] if isinstance(containers, list) else []
    return tuple(
        (str(container.get("name", ""))[:TEXT_MAX_CHARS], str(container.get("image", ""))[:TEXT_MAX_CHARS])
        for container in listed
        if isinstance(container, dict)
    )
