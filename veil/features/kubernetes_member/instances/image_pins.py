"""Reads the manifest of another organisation's image before a kubelet does, and pins the pod to that manifest.

A manifest may give a layer ``urls``, which containerd asks before the registry, from inside of the organisation's network. The
pin is the manifest for the node's own architecture: an index's others are not read, because Docker Hub counts each as a pull.
"""

import asyncio
import json
import logging
from collections.abc import Mapping
from typing import Any

from veil.base.types import ReplicaKey
from veil.errors import Forbidden, ImageUnavailable, RequestFailed, VeilError
from veil.features.kubernetes_member.objects.images import is_listed, is_open_to_all
from veil.host.agent.plan.spec import InstancePlan
from veil.host.runtime.images.credentials import Logins
from veil.host.runtime.images.oci import resolve
from veil.host.runtime.images.reference import ImageReference, full_name, has_registry, parse_reference
from veil.host.runtime.images.registries import Registries

log = logging.getLogger(__name__)

PIN_MAX_S = 60.0
"""How long a registry may take for one image's manifest."""

_Pins = Mapping[ImageReference, str]


class ImagePins:
    """Finds digests in the background: a slow registry holds up no other Instance. ``listed``: VEIL_REGISTRY_HOSTS."""

    def __init__(self, listed: tuple[str, ...]) -> None:
        self._registries = Registries(listed=listed)
        self._asked: dict[ReplicaKey, tuple[set[ImageReference], asyncio.Task[_Pins | ImageUnavailable]]] = {}

    def of(self, key: ReplicaKey, plan: InstancePlan) -> _Pins | None:
        """Returns the digests of those images that need one; None while they are being found out.

        Raises ImageUnavailable, with words that name nothing of the cluster. The next call asks again.
        """
        references = {parse_reference(planned.spec.image) for planned in plan.everything if full_name(planned.spec.image)}
        images = {
            image for image in references if has_registry(image) and is_open_to_all(image.registry, self._registries.listed)
        }
        if plan.own or not images:
            return {}
        if key not in self._asked or self._asked[key][0] != images:
            self.forget(key)
            self._asked[key] = images, asyncio.create_task(self._find(images, plan.logins), name=f"pin {key.text}")
        if not (task := self._asked[key][1]).done():
            return None
        if isinstance(result := task.result(), ImageUnavailable):
            self.forget(key)
            raise result
        return result

    def forget(self, key: ReplicaKey) -> None:
        if key in self._asked:
            self._asked.pop(key)[1].cancel()

    async def _find(self, images: set[ImageReference], logins: Logins) -> _Pins | ImageUnavailable:
        pins = {}
        for image in images:
            try:
                login = logins.find(image.registry, image.repository)
                async with asyncio.timeout(PIN_MAX_S), self._registries.source(image, login, trusted=False) as source:
                    manifest = await resolve(source, str(image))
                if leads_elsewhere(manifest.raw):
                    return ImageUnavailable(f"image {image}: its manifest has urls", hint="push all its layers to the registry")
                pins[image] = manifest.descriptor.digest
            except (VeilError, OSError, ValueError, TypeError, AttributeError, RecursionError) as error:
                log.warning("the node cannot read the manifest of a stranger's image: %r", error)
                is_unreached = isinstance(error.__cause__, RequestFailed | Forbidden)
                if not (is_unreached and is_listed(image.registry, self._registries.listed)):  # machines may have a mirror
                    return _unread(image, error, is_unreached=is_unreached)
        return pins


def leads_elsewhere(manifest: bytes) -> bool:
    """True if a manifest lists ``urls`` or further manifests, as Go reads it: in any case of letters, or under a repeated key."""
    lists: set[str] = set()

    def note(pairs: list[tuple[str, Any]]) -> None:
        lists.update(name.casefold() for name, value in pairs if isinstance(value, list) and value)

    json.loads(manifest, object_pairs_hook=note)
    return not lists.isdisjoint({"urls", "manifests"})


def _unread(image: ImageReference, error: Exception, *, is_unreached: bool) -> ImageUnavailable:
    """Returns the error for the owner. It drops a failed connection's message, which names the cluster's proxy and addresses."""
    if isinstance(error, ImageUnavailable) and not is_unreached:
        return error
    cause = "this node cannot reach its registry" if is_unreached else "its manifest cannot be read"
    return ImageUnavailable(f"image {image}: {cause}", hint="the node's operator finds the reason in its log")
