"""Decides what to do with an Instance's controller: whether it may run, and whether it has to wait for other pods. Pure."""

import hashlib
from collections.abc import Collection, Iterable
from enum import StrEnum

import msgspec

from veil.base.types import ReplicaKey
from veil.errors import ImageUnavailable
from veil.features.kubernetes_member.instances.views import InstanceView, PodView
from veil.host.agent.machine.image_pulls import ImagePolicy, ImageRequest, Refusal
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.spec import InstancePlan
from veil.host.agent.status import IMAGE_LIST_MISSING, IMAGE_NOT_ALLOWED, IMAGE_REFUSED_BY_NODE
from veil.host.runtime.images.reference import parse_reference
from veil.model.wire.claims import home_name

GRACE_LEAST_S = 1
"""The shortest grace period.

A deletion with none removes the pod from the API before it has ended, so nobody would see it run.
"""


class ControllerStep(StrEnum):
    """Names what to do with the Job, Deployment or StatefulSet."""

    KEEP = "keep"
    """It is active, and stays so."""
    WAIT = "wait"
    """Nothing of the Instance runs, or may be started."""
    CREATE = "create"
    START = "start"
    STOP = "stop"
    REPLACE = "replace"
    """It was made from another template: delete it, and create a new one."""


def next_step(
    desired: DesiredInstance, view: InstanceView, template: str, *, refusal: Refusal | None = None, has_restarted: bool = False
) -> ControllerStep:
    """Returns the next step for an Instance that has not ended. ``template``: its :func:`template_digest`.

    As on a machine, containers keep running when nothing may be started, even with an image for which there is a ``refusal``. A
    kubelet would restart that image without asking, so the Instance is stopped once its containers are down, or
    ``has_restarted``.
    """
    controller = view.controller
    may_start = desired.starts and desired.runs and desired.has_claims and refusal is None
    if controller is None:
        return ControllerStep.CREATE if may_start else ControllerStep.WAIT
    if may_start and controller.template != template:
        return ControllerStep.REPLACE
    if not controller.is_active:
        return ControllerStep.START if may_start else ControllerStep.WAIT
    is_up = any(container.running for pod in view.pods if pod.is_live for container in pod.containers.values())
    is_banned = refusal is not None and refusal.reason != IMAGE_LIST_MISSING and (has_restarted or not is_up)
    return ControllerStep.STOP if is_banned or not desired.runs else ControllerStep.KEEP


def template_digest(desired: DesiredInstance) -> str:
    """Returns a digest of the template, and of the directories that a replica's own claims have in place of the workload's.

    Another release or setting of the node, or a changed ConfigMap or Secret, restarts no pod.
    """
    home = f"{home_name(desired.key.object_id, desired.uid, desired.line)}/"
    own_volumes = [volume["name"] for volume in desired.spec.get("volumes") or () if "name" not in volume.get("claim", {})]
    paths = [claim.path for name in own_volumes if (claim := desired.claims.get(name)) and not claim.path.startswith(home)]
    template = dict(desired.sealed_spec or desired.spec)
    return hashlib.sha256(msgspec.json.encode(template, order="sorted") + "".join(paths).encode()).hexdigest()[:32]


def image_refusal(plan: InstancePlan, policy: ImagePolicy) -> tuple[Refusal | None, bool]:
    """Returns why an image may not run, and whether another node may allow it.

    A kubelet fetches whatever a tag stands for and starts it at once. So where the policy is about an image, only a name with a
    digest can pass.
    """
    for image in (planned.spec.image for planned in plan.everything if policy.restricts):
        try:
            digest = parse_reference(image).digest
        except ImageUnavailable:
            digest = ""
        if (refusal := policy.refusal(image, digest)) is None:
            continue
        if digest or refusal.reason != IMAGE_NOT_ALLOWED:
            return refusal, False
        return Refusal(IMAGE_NOT_ALLOWED, f"name {image} with its digest (@sha256:…): the registry restricts images"), True
    return None, False


def signature_refusal(plan: InstancePlan, policy: ImagePolicy, key: ReplicaKey) -> tuple[Refusal | None, bool]:
    """Returns why an image lacks a signature, and whether another node may run it. Ask again while it is being verified.

    Only a name with a digest can pass, as in :func:`image_refusal`.
    """
    for image in (planned.spec.image for planned in plan.everything if policy.restricts):
        try:
            reference = parse_reference(image)
            digest = reference.digest
            login = plan.logins.find(reference.registry, reference.repository)
        except ImageUnavailable:
            digest = ""
            login = None
        request = ImageRequest(image, login, None, None, plan.own)
        if (refusal := policy.signature_refusal(request, digest, key, lambda: None)) is None:
            continue
        if digest:
            return refusal, refusal.reason == IMAGE_REFUSED_BY_NODE
        return Refusal(IMAGE_REFUSED_BY_NODE, f"name {image} with its digest (@sha256:…): only signed images run here"), True
    return None, False


def was_never_tried(view: InstanceView) -> bool:
    """True if a Job has failed only because a kubelet refused its last pod, which Kubernetes counts as a try."""
    last = view.last_finished()
    has_failed = view.controller is not None and view.controller.failure == "BackoffLimitExceeded"
    return has_failed and last is not None and last.is_evicted and not last.is_disrupted and not last.has_begun


def holds_claims(pods: Iterable[PodView], claims: Collection[str]) -> bool:
    """True if a pod that is being deleted may still write to one of these claims.

    There is no time limit: a machine that is cut off looks like a dead one. Its administrators know, and delete the machine.
    """
    return any(pod.is_deleted and not pod.is_finished and not pod.claims.isdisjoint(claims) for pod in pods)


def to_hurry(view: InstanceView, allowed_s: float) -> tuple[list[PodView], int]:
    """Returns the pods that would take longer to end than they may, and the grace period to delete them with."""
    grace_s = max(GRACE_LEAST_S, int(allowed_s))
    return [pod for pod in view.pods if not pod.is_finished and pod.grace_s > grace_s], grace_s
