"""Decides for all drivers whether a registry is asked for an image that is here already: Kubernetes' imagePullPolicy."""

from enum import StrEnum

from veil.errors import ImageUnavailable
from veil.host.runtime.images.reference import ImageReference, has_registry

ASK_TIMEOUT_S = 10.0
"""How long a registry may take to resolve a name, if the local image could be used instead."""

PULL_MAX_S = 6 * 3600.0
"""How long the transfer of an image may take: 64 GiB over a line of 25 Mbit/s. One that stands still is given up long before."""

MOVING_TAG = "latest"
"""Each new build takes this tag, so a local image with it may be out of date."""


class PullPolicy(StrEnum):
    """A template's imagePullPolicy.

    None means ``Always`` for the moving tag, else ``IfNotPresent``; but then a loaded image is used as it is, and so is a local
    image if the registry fails.
    """

    ALWAYS = "Always"
    IF_NOT_PRESENT = "IfNotPresent"
    NEVER = "Never"


def asks_again(reference: ImageReference, policy: PullPolicy | None, *, pulled: bool) -> bool:
    """True if the registry may have a newer image than the local one. ``pulled`` is True if that came from a registry."""
    if reference.digest or not has_registry(reference):
        return False
    if policy is None:
        return pulled and reference.tag == MOVING_TAG
    return policy is PullPolicy.ALWAYS


def never_pulled(reference: ImageReference, *, guarded: bool) -> ImageUnavailable:
    """Returns the error for an image that is needed and has the policy Never.

    ``guarded`` means that the image is here, but was granted to another login.
    """
    why = "was fetched with a different login" if guarded else "is not on this node"
    return ImageUnavailable(
        f"image {reference} {why}, and imagePullPolicy is Never",
        hint=f"load it there, `veil image load ARCHIVE --name {reference}`, or allow it to be pulled",
    )


def not_from_home(reference: ImageReference) -> ImageUnavailable:
    """Returns the error of a driver that cannot keep an image for one namespace."""
    return ImageUnavailable(f"image {reference} comes from its home node, and only nodes with containerd can fetch it there")
