"""Works out which replicas of a workload a Service selects. Some labels of a pod depend on its number, and some on its template.

Pure. During a rollout the pods of one workload have several templates, each known by its generation.
"""

from collections.abc import Mapping
from typing import NamedTuple

from veil.base.types import LABEL_REPLICA, Obj
from veil.model.manifest.kubernetes.pods import is_bare
from veil.model.manifest.network.label_index import PodLabel
from veil.model.manifest.pod_labels import JOB_INDEX, POD_INDEX, POD_NAME, given_labels
from veil.model.wire.objects import REPLICAS_MAX

NUMBERED = (LABEL_REPLICA, POD_NAME, POD_INDEX, JOB_INDEX)
"""The values of these labels end in the replica's number."""

LabelsByGeneration = Mapping[int, Mapping[str, str]]
"""Has the labels that all pods of a template share, for each generation that has pods, and for the newest."""


class ReplicaChoice(NamedTuple):
    """Says which replicas of a workload are selected. None stands for any."""

    generations: tuple[int, ...] | None = None
    replica: int | None = None

    def includes(self, generation: int, replica: int) -> bool:
        return (self.generations is None or generation in self.generations) and self.replica in (None, replica)


ALL_REPLICAS = ReplicaChoice()


def numbered_labels(workload: Obj, replica: int) -> dict[str, str]:
    """Returns the labels that the pods with this number have besides those of their template."""
    template = (workload.get("spec") or {}).get("template") or {}
    return given_labels(template, workload["metadata"]["name"], replica) | {LABEL_REPLICA: str(replica)}


def indexed(label: PodLabel) -> PodLabel:
    """Returns the entry of an index under which a label is found. All replicas of a workload have the same entries."""
    return (label[0], "") if label[0] in NUMBERED else label


def choice_of(selector: Obj, workload: Obj, labels: LabelsByGeneration) -> ReplicaChoice | None:
    """Returns the replicas of ``workload`` whose pods have all labels of ``selector``; None if no pod can have them."""
    spec = workload.get("spec") or {}
    first = numbered_labels(workload, 0)
    replica = None
    if key := next((key for key in NUMBERED if key in selector and key in first), None):
        digits = str(selector[key]).rpartition("-")[2]
        is_counted = len(first) > 1 or is_bare(spec)  # the numbers of other replicas can have gaps
        count = spec.get("replicas", 1) if is_counted else REPLICAS_MAX
        if not (digits.isdecimal() and len(digits) <= len(str(REPLICAS_MAX)) and int(digits) < count):
            return None
        replica = int(digits)
    own = numbered_labels(workload, replica or 0)
    generations = [generation for generation, shared in labels.items() if selector.items() <= {**shared, **own}.items()]
    if not generations:
        return None
    are_all = len(generations) == len(labels)
    return ReplicaChoice(None if are_all else tuple(sorted(generations)), None if is_bare(spec) else replica)
