"""Reads from the namespace's pods and quotas what is held, what is taken, and what can be offered. It is pure."""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass
from enum import Enum, auto

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import NOTHING, Figures, Obj, metadata_of, together
from veil.features.kubernetes_member.marks import ROLE, PodRole, instance_of
from veil.features.kubernetes_member.room.amounts import each, less, limits_of, requests_of
from veil.features.kubernetes_member.room.quotas import GivenQuota, given_quota
from veil.model.manifest.values.conditions import find_condition

_CANNOT_START = {"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "CreateContainerConfigError", "CreateContainerError"}


class PlaceholderState(Enum):
    """Says how far a placeholder is. Only one that HOLDS counts for the offer."""

    HOLDS = auto()
    WAITS = auto()
    CANNOT_START = auto()
    """The kubelet cannot make its container, and keeps trying."""
    ENDED = auto()
    LEAVES = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class PlaceholderPod:
    name: str
    uid: str
    figures: Figures
    machine: str
    state: PlaceholderState


@dataclass(frozen=True, slots=True, kw_only=True)
class InstancePod:
    """Describes a pod that counts in the Instances' quota."""

    owner: Hashable
    """Its Instance's key, or its own uid if it has none."""
    uid: str
    figures: Figures
    has_machine: bool
    is_nominated: bool
    """True if the scheduler has evicted placeholders for it, and keeps their room for it."""
    is_unschedulable: bool
    """True if the scheduler finds no machine for it, not even by evicting placeholders."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RoomUse:
    """Sums up what Instances take: for each, what it was promised, or what its pods ask for where that is more."""

    landed: Figures
    """What the Instances take that have a pod on a machine."""
    waiting: Figures
    """What all other Instances take. Placeholders hold their room."""
    nominated: Figures
    """The part of ``waiting`` for which placeholders are evicted already."""
    count: int


@dataclass(frozen=True, slots=True, kw_only=True)
class RoomSurvey:
    """Holds the namespace as it was seen last."""

    quota: GivenQuota
    placeholders: tuple[PlaceholderPod, ...]
    instances: tuple[InstancePod, ...]

    def held_by_machine(self) -> dict[str, Figures]:
        """Returns what the running placeholders of each machine hold together."""
        by_machine = defaultdict(list)
        for placeholder in self.placeholders:
            if placeholder.state is PlaceholderState.HOLDS:
                by_machine[placeholder.machine].append(placeholder.figures)
        return {machine: together(figures) for machine, figures in by_machine.items()}

    def use(self, promises: Mapping[Hashable, Figures]) -> RoomUse:
        """Returns what the Instances take, with these promises."""
        by_owner: dict[Hashable, list[InstancePod]] = {key: [] for key in promises}
        for pod in self.instances:
            by_owner.setdefault(pod.owner, []).append(pod)
        landed = []
        waiting = []
        nominated = []
        for owner, pods in by_owner.items():
            promised = promises.get(owner, NOTHING)
            unscheduled = [pod.figures for pod in pods if not pod.has_machine]
            scheduled = [pod.figures for pod in pods if pod.has_machine]
            if scheduled:  # while it moves, it has a second pod
                landed.append(each(max, promised, together(scheduled)))
                waiting += unscheduled
            else:
                waiting.append(each(max, promised, together(unscheduled)))
            nominated += [pod.figures for pod in pods if pod.is_nominated]
        count = sum(len(pods) or 1 for pods in by_owner.values())
        return RoomUse(landed=together(landed), waiting=together(waiting), nominated=together(nominated), count=count)

    def offer(self, use: RoomUse, withheld: Figures | None = None) -> Figures:
        """Returns what one more Instance may have, while ``withheld`` of the quota stays unused.

        That is what one machine holds, as far as the quota goes, less all that waits: the scheduler may choose this machine for
        each of those. A machine with GPUs comes first, or they would never be offered beside a larger one without.
        """
        rest = self.quota.rest(use.landed).without(withheld)
        offers = [less(each(min, held, rest), use.waiting) for held in self.held_by_machine().values()]

        def worth(offer: Figures) -> tuple[int, float, int]:
            shares = offer.cpu_milli / (rest.cpu_milli or 1) + offer.memory_bytes / (rest.memory_bytes or 1)
            return (offer.gpu_count if offer.memory_bytes else 0, shares, offer.disk_bytes)

        return max(offers, key=worth, default=NOTHING)


def survey(pods: Iterable[Obj], quotas: Iterable[Obj], settings: KubernetesSettings) -> RoomSurvey:
    """Reads all pods and all quotas of the namespace."""
    placeholders = []
    instances = []
    others = []
    limits = []
    for pod in pods:
        figures = requests_of(pod["spec"], settings.gpu_resource)
        priority = pod["spec"].get("priorityClassName", "")
        role = (pod["metadata"].get("labels") or {}).get(ROLE)
        if role == PodRole.PLACEHOLDER:
            placeholders.append(_placeholder(pod, figures))
        elif _has_ended(pod):
            continue
        elif role == PodRole.INSTANCE or priority == settings.instance_priority:
            instances.append(_instance(pod, figures))
            limits.append((priority, less(limits_of(pod["spec"], settings.gpu_resource), figures)))
        else:
            others.append((priority, figures))
            limits.append((priority, limits_of(pod["spec"], settings.gpu_resource)))
    quota = given_quota(quotas, others, settings, limits=limits)
    return RoomSurvey(quota=quota, placeholders=tuple(placeholders), instances=tuple(instances))


def _placeholder(pod: Obj, figures: Figures) -> PlaceholderPod:
    metadata = metadata_of(pod)
    status = pod.get("status") or {}
    waits_for = {
        (container.get("state") or {}).get("waiting", {}).get("reason") for container in status.get("containerStatuses") or ()
    }
    if metadata.get("deletionTimestamp"):
        state = PlaceholderState.LEAVES
    elif _has_ended(pod):
        state = PlaceholderState.ENDED
    elif find_condition(pod, "Ready").get("status") == "True" and find_condition(pod, "DisruptionTarget").get("status") != "True":
        state = PlaceholderState.HOLDS
    else:
        state = PlaceholderState.CANNOT_START if waits_for & _CANNOT_START else PlaceholderState.WAITS
    machine = pod["spec"].get("nodeName", "")
    return PlaceholderPod(name=metadata["name"], uid=metadata["uid"], figures=figures, machine=machine, state=state)


def _instance(pod: Obj, figures: Figures) -> InstancePod:
    uid = pod["metadata"]["uid"]
    has_machine = bool(pod["spec"].get("nodeName"))
    is_nominated = not has_machine and bool((pod.get("status") or {}).get("nominatedNodeName"))
    return InstancePod(
        owner=instance_of(pod) or uid,
        uid=uid,
        figures=figures,
        has_machine=has_machine,
        is_nominated=is_nominated,
        is_unschedulable=not has_machine
        and not is_nominated
        and find_condition(pod, "PodScheduled").get("reason") == "Unschedulable",
    )


def _has_ended(pod: Obj) -> bool:
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")
