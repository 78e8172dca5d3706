"""Makes the trial of a workload: a Workload that asks nodes for the same, and carries nothing else of the original. Pure.

It has the original's placement rules, figures and needs. It has no labels, so no Service selects it. Its template names no image,
command, Secret or claim, so it publishes none of them and binds no data. The images are only among its sealed needs.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from msgspec import structs

from veil.base.types import Obj
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.kubernetes import cronjobs
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.kubernetes.volume_claims import begins_with_image, named_claims, size_of
from veil.model.manifest.machine_needs import with_contents
from veil.model.manifest.runtime_class import class_of
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.sidecars import lasting
from veil.model.manifest.steering import common_place, places_of
from veil.model.manifest.validation.validate import default
from veil.model.manifest.values.gpus import wish_of, with_wish
from veil.model.wire.steering import Steering
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.split import split

NAME_PREFIX = "fits-"

NO_IMAGE = "veil.dev/trial"
"""A template has to name an image. Nodes ask no registry for an image of the host ``veil.dev``."""


def workload_of(obj: Obj) -> Obj:
    """Returns a valid Workload with its defaults; for a CronJob, one of its runs."""
    return default(cronjobs.workload_for(obj, obj["metadata"]["name"]) if obj["kind"] == cronjobs.KIND else obj)


def replicas_at_once(workload: Obj) -> int:
    """Returns how many of the workload's replicas need a place at the same time."""
    spec = workload["spec"]
    return int(min(spec["replicas"], spec.get("parallelism", spec["replicas"])))


def claims_of(workload: Obj, find: Callable[[str], Obj | None]) -> dict[str, Obj | None]:
    """Returns the PersistentVolumeClaims that the workload names; None for one that ``find`` cannot read."""
    claims = {name: find(name) for name in named_claims(workload["spec"]["template"])}
    return {name: claim if claim and claim.get("spec") else None for name, claim in claims.items()}


def trial_of(workload: Obj, name: str, replicas: int, claims: Sequence[Obj] = ()) -> Admitted:
    """Returns the trial ``name`` for so many replicas of ``workload``, which names ``claims``."""
    spec = workload["spec"]
    placement = spec["placement"] | ({"antiAffinity": True} if spec.get("everyNode") else {})
    trial_spec = {"trial": True, "replicas": replicas, "confidential": spec["confidential"], "placement": placement}
    metadata = {"name": name, "namespace": workload["metadata"]["namespace"]}
    bare = Admitted.of(
        {
            "apiVersion": API_VERSION,
            "kind": "Workload",
            "metadata": metadata,
            "spec": trial_spec | {"template": _bare(spec["template"])},
        }
    )
    original = split({key: value for key, value in workload.items() if key != "status"})
    assert original.resources is not None
    assert bare.parts.resources is not None
    unplaced = [claim["spec"] for claim in claims if not any(places_of(claim))]
    fills = {CLAIM: {str(number): {"imageFiles": begins_with_image(claim["spec"])} for number, claim in enumerate(claims)}}
    resources = structs.replace(
        bare.parts.resources,
        needs=with_contents(original.resources.needs, fills),
        data_bytes=original.resources.data_bytes + sum(parse_bytes(size_of(claim)) for claim in unplaced),
    )
    place = common_place(place for claim in claims for place in places_of(claim))
    steering = Steering(places=(place,) * replicas if place else original.steering.places[:1])
    return Admitted(replace(bare.parts, resources=resources, steering=steering), bare.spec)


def _bare(template: Obj) -> Obj:
    """Returns a trial's template. It has one container for each of the original's: a runtime class costs memory for each."""
    containers = [
        {"name": f"c{number}", "image": NO_IMAGE, "resources": container.get("resources", {})}
        for number, container in enumerate(lasting(template))
    ]
    runtime_class = {"runtimeClass": name} if (name := class_of(template)) else {}
    return with_wish({"containers": containers} | runtime_class, wish_of(template))
