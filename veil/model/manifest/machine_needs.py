"""Says what a template asks of its node's machine: ports, directories, its network.

It is sealed with the exact figures, which only a node that is offered the replica reads. So a node that lacks or forbids
something can leave the replica to others.
"""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.features import features_of, registry_of
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.references import Objects
from veil.model.wire.needs import FROM_HOME, SHARED, Feature, MachineNeeds

_ALWAYS_ALLOWED_REGISTRIES = frozenset({"docker.io", ""})
"""No node refuses Docker Hub, nor an image without a registry."""


def needs_of(template: Mapping[str, Any]) -> MachineNeeds:
    """Returns each need once, in sorted order."""
    containers = [container for kind in ("containers", "initContainers") for container in template.get(kind) or ()]
    ports = [port for container in containers for port in container.get("ports") or () if port.get("hostPort")]
    volumes = template.get("volumes") or ()
    datasets = datasets_of(template)
    return MachineNeeds(
        ports=tuple(sorted({(port["hostPort"], port.get("protocol", "TCP")) for port in ports})),
        directories=tuple(sorted({str(path) for volume in volumes if (path := (volume.get("hostPath") or {}).get("path"))})),
        nfs=tuple(sorted({f"{nfs['server']}:{nfs['path']}" for volume in volumes if (nfs := volume.get("nfs"))})),
        shared=tuple(name for name in sorted(SHARED) if template.get(name)),
        features=features_of(template),
        registries=tuple(
            sorted({registry_of(str(container.get("image"))) for container in containers} - _ALWAYS_ALLOWED_REGISTRIES)
        ),
        datasets=datasets,
        images=tuple(dict.fromkeys(str(container.get("image")) for container in containers)) if datasets else (),
    )


def with_digests(needs: MachineNeeds, digests: Mapping[str, str]) -> MachineNeeds:
    """Returns ``needs`` with what the tags of its images stand for (:mod:`veil.host.agent.plan.builds`)."""
    if any(digest.endswith(FROM_HOME) for digest in digests.values()):
        needs = replace(needs, features=tuple(sorted({*needs.features, Feature.HOME_IMAGES.value})))
    pinned = {image: f"{image.partition('@')[0]}@{digest.removesuffix(FROM_HOME)}" for image, digest in digests.items()}
    return replace(needs, images=tuple(pinned.get(image, image) for image in needs.images))


def with_contents(needs: MachineNeeds, contents: Objects) -> MachineNeeds:
    """Returns ``needs`` with what follows from the objects that the template names."""
    if not any(claim.get("imageFiles") for claim in contents.get(CLAIM, {}).values()):
        return needs
    return replace(needs, features=tuple(sorted({*needs.features, Feature.IMAGE_FILES.value})))
