"""Finds the images of a template that were loaded at this node for its namespace. Its replicas fetch those from a home node."""

from pathlib import Path

from veil.base.types import Obj
from veil.cluster.channel.remarks import remark
from veil.errors import Forbidden
from veil.host.runtime.images.namespace_images import NamespaceImages
from veil.host.runtime.images.reference import parse_reference
from veil.model.wire.compatibility import HOME_IMAGES, least_version_hint
from veil.model.wire.needs import FROM_HOME
from veil.model.wire.objects import namespace_id
from veil.node.parts.viewpoint import Viewpoint


def home_images(directory: Path, viewpoint: Viewpoint, namespace: str, template: Obj) -> dict[str, str]:
    """Returns the digests of the template's loaded images, each followed by FROM_HOME, by image name.

    Raises Forbidden, ImageUnavailable.
    """
    names = [container["image"] for container in (*template["containers"], *template.get("initContainers", ()))]
    digests: dict[str, str] = {}
    for image in NamespaceImages(directory, namespace).all():
        digests |= {name: image.digest + FROM_HOME for name in names if image.is_named(parse_reference(name))}
    if digests and not viewpoint.gives_images(namespace_id(namespace)):
        remark(f"the loaded image {min(digests)} is not used: load it at a home node of the organisation that owns {namespace}")
        return {}
    if digests and not HOME_IMAGES.is_in(viewpoint.view.policy().least_version):
        hint = least_version_hint(HOME_IMAGES.version)
        raise Forbidden(f"older nodes of this cluster cannot fetch the image {min(digests)} from its home node", hint=hint)
    return digests
