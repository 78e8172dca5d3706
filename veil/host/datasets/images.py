"""Finds out, without making a caller wait for a registry, which digest a tag has on this node and who has signed an image."""

import asyncio
import contextlib

from veil.base.bounded_dict import BoundedDict
from veil.base.types import NamespaceId
from veil.errors import ImageUnavailable, VeilError
from veil.host.datasets.programs import DatasetProgram
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.pull_policy import PullPolicy
from veil.host.runtime.ports import Runtime
from veil.host.signatures.signers import ImageSigner
from veil.host.signatures.verifier import ImageToVerify, SignatureVerdict, SignatureVerifier

TAGS_MAX = 256
"""How many tags the node remembers the digests of."""


class DatasetImages:
    """Looks up the images of one node's runtime, and remembers the digests of their tags."""

    def __init__(self, runtime: Runtime, verifier: SignatureVerifier) -> None:
        self._runtime = runtime
        self._verifier = verifier
        self._manifests = BoundedDict[tuple[str, bool], str](TAGS_MAX)
        self._lookups: dict[tuple[str, bool], asyncio.Task[None]] = {}

    @property
    def can_verify(self) -> bool:
        """False if cosign was missing when the node last needed it."""
        return not self._verifier.problem

    async def loaded(self, image: str, *, own: bool) -> str:
        """Returns the manifest's digest of an image that is on this node; empty for any other. Raises RuntimeUnavailable."""
        try:
            return await self._runtime.pull(image, None, PullPolicy.NEVER, trusted=own)
        except ImageUnavailable:
            return ""

    def last_loaded(self, image: str, *, own: bool) -> str | None:
        """Returns the last result of :meth:`loaded`, or None before the first. It starts another lookup in the background."""
        if (image, own) not in self._lookups:
            self._lookups[image, own] = asyncio.create_task(self._look_up(image, own))
        return self._manifests.get((image, own))

    def verdict(
        self,
        program: DatasetProgram,
        signers: tuple[ImageSigner, ...],
        login: RegistryLogin | None,
        *,
        own: bool,
        namespace_id: NamespaceId,
    ) -> SignatureVerdict | None:
        """Returns which of ``signers`` has signed the program's image; None while that is being found out."""
        return self._verifier.poll_verdict(ImageToVerify(program.image, program.digest, login, own, namespace_id), signers)

    async def _look_up(self, image: str, own: bool) -> None:
        try:
            with contextlib.suppress(VeilError):  # the next question asks again
                self._manifests[image, own] = await self.loaded(image, own=own)
        finally:
            del self._lookups[image, own]
