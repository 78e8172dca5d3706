"""Says what a task may have of its slot. Only the slot counts, so no answer depends on the room of its node. Pure."""

from collections.abc import Iterable
from dataclasses import replace
from functools import partial

from msgspec import structs

from veil.base.types import Figures, Generation, Obj
from veil.host.agent.plan.keys import DesiredInstance
from veil.model.manifest.kubernetes.volume_claims import named_claims
from veil.model.manifest.machine_needs import needs_of
from veil.model.manifest.runtime_class import class_of
from veil.model.manifest.sidecars import lasting
from veil.model.store.journal import Binding
from veil.model.wire.aliases import aliases_in
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Body, Resources, object_id
from veil.model.wire.peers.tasks import TaskOrder
from veil.node.instances.replicas import template_of

RESOURCES = {"cpu_milli": "cpu", "memory_bytes": "memory", "disk_bytes": "ephemeral-storage", "gpu_count": "GPUs"}


def exceeded_resource(room: Figures, sizes: Iterable[Figures]) -> str:
    """Returns a resource of which ``sizes`` together have more than ``room``; empty if they fit."""
    sizes = list(sizes)
    for field, resource in RESOURCES.items():
        if sum(getattr(size, field) for size in sizes) > getattr(room, field):
            return resource
    return ""


def unmet_need(slot: Obj, task: Obj) -> str:
    """Returns something that a task needs of a node, and that its slot was not placed for; empty if there is nothing."""
    offered = needs_of(slot)
    needs = needs_of(task)
    absent = [
        *(f"the claim {name}" for name in named_claims(task) if name not in named_claims(slot)),
        *(f"the dataset {name}" for name in needs.datasets if name not in offered.datasets),
        *(f"the volume {path}" for path in (*needs.directories, *needs.nfs) if path not in (*offered.directories, *offered.nfs)),
        *(f"the hostPort {port}" for port, _ in needs.ports),
        *needs.shared,
        *([f"the runtime class {class_of(task)}"] if class_of(task) not in ("", class_of(slot)) else []),
    ]
    return next(iter(absent), "")


def binding_of(order: TaskOrder, namespace: str) -> Binding:
    """Returns a task's order as a Binding, the form in which a node keeps the replicas that it has won."""
    return Binding(
        object_id=object_id(namespace, order.workload),
        generation=Generation(order.generation),
        replica=order.replica,
        state="bound",
        resources=order.resources,
        template=order.template,
        expires_s=0,
        workload=order.workload,
        namespace=namespace,
    )


def without_secrets(order: TaskOrder) -> TaskOrder:
    """Returns what a host keeps of a task that has ended: no template and no figures, but its name."""
    aliases = dict(aliases_in(b"", order.resources))
    return structs.replace(order, template=b"", resources=encode(Resources(containers={}, aliases=aliases)) if aliases else b"")


class SlotTask:
    """Holds a home node's order to run a task, checked against the task's slot. Only its sender has validated the rest.

    Raises WireInvalid, KeyError, TypeError, ValueError or AttributeError for any other order.
    """

    def __init__(self, order: TaskOrder, slot: DesiredInstance) -> None:
        self._binding = binding_of(order, slot.namespace)
        template = template_of(self._binding, partial(decode, kind=Body))
        room = slot.resources.total()
        figures = decode(order.resources, Resources).containers
        containers = {container["name"]: figures[container["name"]] for container in lasting(template)}
        self.asked = Resources(containers=containers, gpu=slot.resources.gpu)
        if missing := unmet_need(dict(slot.spec), template) or exceeded_resource(room, [self.asked.total()]):
            raise ValueError(f"the slot lacks {missing}")
        slot_volumes = {volume["claim"]["name"]: volume for volume in slot.spec.get("volumes", ()) if "claim" in volume}
        self._claims: dict[str, str] = {}
        """The slot's volume for each claim among the task's volumes."""
        for volume in template.get("volumes", ()):
            if "claim" not in volume:
                continue
            slot_volume = slot_volumes[volume["claim"]["name"]]
            volume["claim"] = slot_volume["claim"] | ({"readOnly": True} if volume["claim"].get("readOnly") else {})
            self._claims[volume["name"]] = slot_volume["name"]
        self.template = template | ({"runtimeClass": name} if (name := class_of(slot.spec)) else {})
        self.containers = tuple(str(container["name"]) for container in template["containers"])

    def within(self, slot: DesiredInstance) -> DesiredInstance:
        """Returns the task as the agent runs it. It may start and run whenever its slot may."""
        return replace(
            slot,
            key=self._binding.key,
            slot=slot.key,
            workload=self._binding.name,
            aliases={**slot.aliases, **self._binding.aliases},
            spec=self.template,
            sealed_spec=None,
            resources=self.asked,
            claims={
                volume: slot.claims[slot_volume] for volume, slot_volume in self._claims.items() if slot_volume in slot.claims
            },
            has_claims=slot.has_claims or not self._claims,
        )
