"""This granted port describes what runs on the node. Of a template, which has Secrets in place, it gives only the images."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from msgspec.structs import replace

from veil.base.types import ReplicaKey
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.store.journal import Binding
from veil.model.wire.peers.containers import CONTAINERS_MAX, ContainerReport
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.replicas import BoundTemplates
from veil.node.instances.slot_rules import binding_of
from veil.node.ports.hosting import Hosting
from veil.secrecy.placement.service import PlacementService

Images = tuple[tuple[str, str], ...]
"""Holds the name and the image of each container."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Outline:
    """Describes a replica or a task. ``status`` is None until there is one."""

    key: ReplicaKey
    namespace: str
    workload: str
    alias: str
    status: InstanceStatus | None
    reports: tuple[ContainerReport, ...]
    containers: Images
    init_containers: Images
    is_slot: bool


class RecordedTask(NamedTuple):
    """Names a task that runs or has run in a slot here, and the life of the namespace that it came from."""

    key: ReplicaKey
    life: bytes
    has_ended: bool


class InstanceOutlines:
    """Outlines this node's replicas and tasks."""

    def __init__(self, placement: PlacementService, hosting: Hosting) -> None:
        self._placement = placement
        self._hosting = hosting
        self._templates = BoundTemplates()

    def replicas(self, is_wanted: Callable[[ReplicaKey], bool]) -> list[Outline]:
        """Returns the wanted ones among the bound replicas of namespaces that still live."""
        placement = self._placement
        bound = [binding for binding in placement.bindings() if binding.state != "reserved" and is_wanted(binding.key)]
        held = [binding for binding in bound if not placement.is_outlived(binding.object_id)]
        outlines = []
        for binding, (template, _) in zip(held, self._templates.read(held), strict=True):
            key = binding.key
            outlines.append(_outline(key, binding, template, placement.status_of(key), self._hosting.agent.containers(key)))
        return outlines

    def recorded_tasks(self) -> Iterator[RecordedTask]:
        """Yields the tasks, the newest first."""
        if (slots := self._hosting.slots) is not None:
            for key, task in reversed(slots.records.items()):
                yield RecordedTask(key, task.life, task.end is not None)

    def tasks(self, keys: Sequence[ReplicaKey]) -> list[Outline]:
        """Returns these of the :meth:`recorded_tasks`."""
        if (slots := self._hosting.slots) is None:
            return []
        desired = self._hosting.agent.desired()
        outlines = []
        for key in keys:
            task = slots.records[key]
            template = desired[key].spec if key in desired else {"containers": [{"name": name} for name in task.containers]}
            report = slots.report(key)
            status = report.status if report else None
            reports = report.containers if report else ()
            outlines.append(_outline(key, binding_of(task.order, task.namespace), template, status, reports))
        return outlines


def _outline(
    key: ReplicaKey,
    binding: Binding,
    template: Mapping[str, Any],
    status: InstanceStatus | None,
    reports: Sequence[ContainerReport],
) -> Outline:
    return Outline(
        key=key,
        namespace=binding.namespace,
        workload=binding.name,
        alias=binding.alias,
        status=status,
        reports=tuple(map(_without_output, reports)),
        containers=_images(template.get("containers")),
        init_containers=_images(template.get("initContainers")),
        is_slot=POOL in template,
    )


def _without_output(report: ContainerReport) -> ContainerReport:
    return replace(report, last_end=replace(report.last_end, last_words=b"")) if report.last_end else report


def _images(containers: object) -> Images:
    """Returns the name and image of each container. It accepts any value, since another organisation wrote the template."""
    listed = containers[:CONTAINERS_MAX] if isinstance(containers, list) else []
    return tuple(
        (str(container.get("name", "")), str(container.get("image", ""))) for container in listed if isinstance(container, dict)
    )
