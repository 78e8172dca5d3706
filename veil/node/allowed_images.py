"""The registry says which images this node may run, and the mesh keeps the list of them.

The registry has a Merkle root over the manifests that are allowed, and the digest of their list. The list is fetched by that
digest from any member that has it, kept here for others, and counts only if the root over it is the registry's. Until it is here,
nothing that is restricted starts. Beside it the registry may say for single names which manifest they stand for.
"""

import logging
from collections.abc import Callable

from eth_hash.auto import keccak

from veil.base.types import Digest, ReplicaKey
from veil.cluster.mesh.ports import Mesh
from veil.errors import ImageUnavailable, MeshUnavailable, NotFound, WireInvalid
from veil.host.agent.machine.image_pulls import ImageRequest, Refusal
from veil.host.agent.status import IMAGE_LIST_MISSING, IMAGE_NOT_ALLOWED
from veil.host.runtime.images.reference import parse_reference
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode
from veil.model.wire.images import EVERY_IMAGE, IMAGES_MAX, ImageList
from veil.node.signed_images import SignedImages

log = logging.getLogger(__name__)

FETCH_TIMEOUT_S = 5.0
LIST_MAX_BYTES = 64 * IMAGES_MAX
_SHA256 = "sha256:"


def image_name(image: str) -> Digest:
    """Returns the key under which the registry keeps the manifest of an image's name.

    Raises ImageUnavailable for an invalid name.
    """
    full, _, _ = str(parse_reference(image)).partition("@")
    return Digest(keccak(full.encode()))


class AllowedImages:
    """Refuses images that the registry does not allow, and those that ``signed`` refuses.

    Implements :class:`veil.host.agent.machine.image_pulls.ImagePolicy`.
    """

    def __init__(self, projection: Projection, mesh: Mesh, signed: SignedImages) -> None:
        self.signed = signed
        self._projection = projection
        self._mesh = mesh
        self._root: Digest | None = None
        self._manifests: frozenset[bytes] = frozenset()

    async def sync(self) -> None:
        """Fetches the list that the registry names now. Raises MeshUnavailable while nobody reachable has it."""
        wanted = self._projection.images()
        if wanted is None or wanted.root == self._root:
            return
        try:
            content = await self._mesh.get(wanted.images, deadline_s=FETCH_TIMEOUT_S)
        except NotFound as error:
            raise MeshUnavailable(f"no reachable member has the list of allowed images {wanted.images.hex()[:16]}") from error
        try:
            image_list = decode(content, ImageList, max_bytes=LIST_MAX_BYTES)
        except WireInvalid as error:
            log.warning("the list of allowed images %s cannot be read: %s", wanted.images.hex()[:16], error)
            return
        if image_list.root != wanted.root:
            log.warning("the list of allowed images %s does not match the root in the registry", wanted.images.hex()[:16])
            return
        await self._mesh.put(content)
        self._root = wanted.root
        self._manifests = frozenset(image_list.manifests)
        log.info("%d images are allowed", len(self._manifests))

    @property
    def root(self) -> Digest | None:
        """Returns the Merkle root of the images allowed here; None while the list that the registry names is not here."""
        wanted = self._projection.images()
        if wanted is None:
            return EVERY_IMAGE
        return wanted.root if wanted.root == self._root else None

    @property
    def restricts(self) -> bool:
        return self._projection.images() is not None or self._projection.commits_images() or self.signed.restricts

    def signature_refusal(
        self, request: ImageRequest, manifest: str, key: ReplicaKey, wake: Callable[[], None]
    ) -> Refusal | None:
        return self.signed.refusal(request, manifest, key, wake)

    def refusal(self, image: str, manifest: str) -> Refusal | None:
        local_digest = bytes.fromhex(manifest.removeprefix(_SHA256))
        try:
            committed = self._projection.manifest(image_name(image))
        except ImageUnavailable:
            committed = None
        if committed is not None and committed != local_digest:
            text = f"the registry says that {image} is {_SHA256}{committed.hex()}; here it is {manifest or 'no image at all'}"
            return Refusal(IMAGE_NOT_ALLOWED, text)
        wanted = self._projection.images()
        if wanted is None or (wanted.root == self._root and local_digest in self._manifests):
            return None
        if wanted.root != self._root:
            return Refusal(IMAGE_LIST_MISSING, "this node has not received the registry's list of allowed images yet")
        return Refusal(IMAGE_NOT_ALLOWED, f"the registry does not allow {image} ({manifest or 'no image at all'})")
