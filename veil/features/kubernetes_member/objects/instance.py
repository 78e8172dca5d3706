"""Turns one Instance into all of its objects."""

from dataclasses import dataclass

from veil.base.types import Obj
from veil.errors import Forbidden, ImageUnavailable, InvalidInput, Unavailable
from veil.features.kubernetes_member.marks import USES_CLAIM
from veil.features.kubernetes_member.objects.claims import claim_name, claims_of, is_replicas_own
from veil.features.kubernetes_member.objects.controllers import controller_of
from veil.features.kubernetes_member.objects.images import login_file
from veil.features.kubernetes_member.objects.planning import plan_for_pod
from veil.features.kubernetes_member.objects.pod import PodWriter
from veil.features.kubernetes_member.objects.refusal import refusal
from veil.features.kubernetes_member.objects.secret_values import SecretValues, secret
from veil.features.kubernetes_member.objects.surroundings import PodSurroundings
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.references import MISSING
from veil.host.agent.plan.spec import InstancePlan
from veil.host.agent.volumes.directories import Volume, VolumeKind
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.machine_needs import needs_of


@dataclass(frozen=True, slots=True, kw_only=True)
class InstanceObjects:
    """Holds an Instance's objects, without their namespace. The Secrets go with the Instance, and the claims outlive it."""

    controller: Obj
    """A Job, Deployment or StatefulSet that is stopped: :func:`.kubernetes_member.objects.controllers.switch` starts it."""
    secrets: tuple[Obj, ...]
    claims: tuple[Obj, ...]
    plan: InstancePlan
    """The Instance as the agent reads it. Its paths, and the limits in its containers, mean nothing in a cluster."""


def objects_of(desired: DesiredInstance, surroundings: PodSurroundings) -> InstanceObjects:
    """Returns the Instance's objects. They do not depend on whether it is reserved or may run.

    Raises InvalidInput for a template that no node can run, Forbidden for one that this cluster cannot run, and Unavailable while
    an object that it names, or the uid that its claims go by, is unknown. No message quotes the template.
    """
    if desired.spec.get(MISSING):
        raise Unavailable("an object that the template names is missing", hint="create it in the workload's namespace")
    try:
        return _objects(desired, plan_for_pod(desired, surroundings.node), surroundings)
    except (KeyError, TypeError, ValueError, AttributeError, ImageUnavailable) as error:
        raise InvalidInput(
            f"the template of {desired.namespace}/{desired.workload} cannot be run: {type(error).__name__}",
            hint="apply the manifest again: the error then names the wrong field",
        ) from error


def _objects(desired: DesiredInstance, plan: InstancePlan, surroundings: PodSurroundings) -> InstanceObjects:
    key = desired.key
    settings = surroundings.settings
    if lacking := refusal(needs_of(desired.spec), settings, own=desired.own, registry_hosts=surroundings.registry_hosts):
        raise Forbidden(f"this node cannot give {lacking}", hint="remove it from the template, or let another node run it")
    data = [volume for volume in plan.volumes if volume.kind is VolumeKind.CLAIM]
    shared = sorted({claim_name(volume) for volume in data if not is_replicas_own(volume, desired)})
    _check_own_claims(desired, [volume for volume in data if is_replicas_own(volume, desired)])
    values = SecretValues(key)
    logins = login_file(plan)
    logins_name = f"{key.text}-logins"
    writer = PodWriter(desired=desired, plan=plan, surroundings=surroundings, values=values)
    pod = writer.spec(logins=logins_name if logins else "")
    secrets = values.secrets()
    if logins:
        secrets += (secret(key, logins_name, "kubernetes.io/dockerconfigjson", {".dockerconfigjson": logins}),)
    labels = {USES_CLAIM + name: "true" for name in shared}
    controller = controller_of(desired, plan, surroundings, pod | _beside_pods_with(labels), labels)
    return InstanceObjects(controller=controller, secrets=secrets, claims=claims_of(data, settings), plan=plan)


def _check_own_claims(desired: DesiredInstance, claims: list[Volume]) -> None:
    """Raises Forbidden if the claims exceed what the node has accepted, and Unavailable while the workload's uid is unknown.

    The node has accepted the sealed figures, not the template, and the operator pays for each claim at its full size.
    """
    sizes = [
        volume["claim"]["size"]
        for volume in desired.spec.get("volumes") or ()
        if volume["name"] in {claim.name for claim in claims}
    ]
    if sum(map(parse_bytes, sizes)) > desired.resources.data_bytes:
        raise Forbidden("the template's claims are larger than what this node has accepted", hint="apply the manifest again")
    if claims and not desired.uid:
        raise Unavailable("the workload's uid, which names its claims, is unknown", hint="wait until the node has read the chain")


def _beside_pods_with(labels: dict[str, str]) -> Obj:
    """Returns the affinity that puts all pods of a shared claim on one machine, which alone can have it attached."""
    terms = [
        {"labelSelector": {"matchLabels": dict([label])}, "topologyKey": "kubernetes.io/hostname"} for label in labels.items()
    ]
    return {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}} if terms else {}
