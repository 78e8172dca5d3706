"""Lets the node serve and fetch the images that were loaded at a namespace's home node."""

import asyncio
from collections.abc import Mapping

from veil.base.types import NamespaceId, PeerId, namespace_of
from veil.cluster.mesh.serving import CheckedHandler, RefusalReply
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.images.namespace_images import NamespaceImages
from veil.host.runtime.images.reference import ImageReference
from veil.model.wire.codec import decode, encode
from veil.model.wire.images import IMAGE_PIECE, ImagePiece, ImagePieceQuestion
from veil.model.wire.objects import namespace_id
from veil.node.images.fetching import HomeSource
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability
from veil.secrecy.placement.rules.eligibility import find_workload


class ImagesCapability(Capability):
    """Serves pieces of loaded images as a home node, and lets the runtime fetch them as a replica's holder."""

    def __init__(self, node: CoreParts) -> None:
        self._state = node.state
        self._local = node.local
        if isinstance(node.local.runtime, ContainerdRuntime):
            node.local.runtime.home_source = self._source

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {IMAGE_PIECE: CheckedHandler(self._check, self._serve)}

    def _source(self, reference: ImageReference) -> HomeSource:
        homes = self._state.view.access.homes(namespace_id(reference.namespace))
        return HomeSource(self._state.mesh, homes, reference, self._local.clock)

    async def _check(self, sender: PeerId, payload: bytes) -> ImagePieceQuestion | RefusalReply:
        question = decode(payload, ImagePieceQuestion)
        if not self._state.follower.caught_up or not self._holds(sender, namespace_id(question.namespace)):
            return RefusalReply(encode(ImagePiece("refused")))
        return question

    async def _serve(self, question: ImagePieceQuestion) -> bytes:
        namespace = namespace_id(question.namespace)
        data = None
        if self._state.viewpoint.gives_images(namespace):
            images = NamespaceImages(self._local.settings.directory, question.namespace)
            data = await asyncio.to_thread(images.read, question.digest, question.offset, question.count)
        return encode(ImagePiece("absent") if data is None else ImagePiece("given", data))

    def _holds(self, peer: PeerId, namespace: NamespaceId) -> bool:
        """True if the gate has admitted ``peer`` for a replica of the namespace that is wanted and has not ended."""
        holders = self._state.reports.holders
        for object_id in holders.held_by(peer):
            if namespace_of(object_id) == namespace and (workload := find_workload(self._state.view, object_id)) is not None:
                places = holders.still_wanted(object_id, workload.generation, workload.envelope.replicas).values()
                if any(holder.peer == peer and status.phase not in ("Succeeded", "Failed") for holder, status in places):
                    return True
        return False
