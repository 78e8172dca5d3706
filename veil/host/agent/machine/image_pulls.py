"""Pulls each image once, however many Instances of a namespace wait for it, and pauses after failures.

No caller waits here: an Instance asks, is told *not yet*, and is looked at again when the pull is over. So an Instance that is
deleted meanwhile does not hang in another Instance's download.
"""

import asyncio
import logging
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import replace
from enum import StrEnum
from typing import NamedTuple, Protocol

from veil.base.concurrency.slots import NamespaceSlots
from veil.base.types import NO_NAMESPACE, Clock, Generation, NamespaceId, ObjectId, ReplicaKey
from veil.errors import DigestMismatch, ImageUnavailable, RuntimeUnavailable, VeilError
from veil.host.agent.backoff import Trouble, after_failure
from veil.host.agent.status import IMAGE_PULL, IMAGE_REFUSED_BY_NODE, PULLING
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.pull_policy import PULL_MAX_S, PullPolicy, asks_again, never_pulled
from veil.host.runtime.images.reference import full_name, parse_reference
from veil.host.runtime.ports import Image, Runtime

log = logging.getLogger(__name__)

PRESENT_FOR_S = 60.0
"""How long a pull is not repeated. An image that is removed within that time is noticed when a container is created."""

PULLS_AT_ONCE = 5
"""How many pulls run at a time. One namespace can have three of them."""

REFUSED_FOR_S = 5.0
"""How soon a refused image is checked again: the registry's answer may have changed."""


class Refusal(NamedTuple):
    """Says why an image may not run: a reason of :mod:`.agent.status`, and a message that quotes nothing but the image."""

    reason: str
    message: str


class ImagePolicy(Protocol):
    """Says which images the cluster allows."""

    @property
    def restricts(self) -> bool:
        """True if any image may be refused at all."""
        ...

    def refusal(self, image: str, manifest: str) -> Refusal | None:
        """Returns why ``image`` may not run, or None. ``manifest`` is its digest here (``sha256:…``); empty without images."""
        ...

    def signature_refusal(
        self, request: ImageRequest, manifest: str, key: ReplicaKey, wake: Callable[[], None]
    ) -> Refusal | None:
        """Returns why ``manifest`` lacks a signature that the Instance ``key`` needs here, or None.

        The reason is PULLING while that is not known yet: ``wake`` is called once it is.
        """
        ...


class EveryImage:
    """An ImagePolicy that allows every image."""

    restricts = False

    def refusal(self, image: str, manifest: str) -> Refusal | None:
        return None

    def signature_refusal(
        self, request: ImageRequest, manifest: str, key: ReplicaKey, wake: Callable[[], None]
    ) -> Refusal | None:
        return None


class ImageRequest(NamedTuple):
    """An image as one Instance wants it. Those that want the same wait for one pull."""

    image: str
    login: RegistryLogin | None
    """The Instance's own login."""
    policy: PullPolicy | None
    template: tuple[ObjectId, Generation] | None
    """The template that the pull is for, if a newer image may be fetched.

    An image pulled for another template may be outdated.
    """
    own: bool = True
    """True if the Instance is of a namespace of this node's operator, whose registries and logins it then has."""
    namespace_id: NamespaceId = NO_NAMESPACE
    """Namespaces share no pull: one would wait in the other's queue."""


def image_request(
    image: str, login: RegistryLogin | None, policy: PullPolicy | None, key: ReplicaKey, *, made_before: bool, own: bool
) -> ImageRequest:
    """Returns what an Instance asks of an image.

    ``made_before``: its container has run here, so it keeps the image that is here. Raises ImageUnavailable for an invalid name.
    """
    if parse_reference(image).scope or (made_before and policy is not PullPolicy.NEVER):  # a home node is no registry
        policy = PullPolicy.IF_NOT_PRESENT
    if asks_again(parse_reference(image), policy, pulled=True):
        return ImageRequest(image, login, policy, (key.object_id, key.generation), own, key.namespace_id)
    return ImageRequest(image, login, policy or PullPolicy.IF_NOT_PRESENT, None, own, key.namespace_id)


def _is_loaded_and_suffices(request: ImageRequest, images: Collection[Image]) -> bool:
    """True if the image is among those that were loaded by hand, and the template asks for no newer one."""
    reference = parse_reference(request.image)
    is_loaded = any(reference.names(image.name, image.digests) for image in images if not image.pulled)
    return is_loaded and not asks_again(reference, request.policy, pulled=False)


class ImageState(StrEnum):
    PRESENT = "present"
    PULLING = "pulling"
    FAILED = "failed"


class ImagePulls:
    """Knows which images are here, and pulls the others.

    ``wake`` is called with every Instance that waited when its pull is over.

    An image that is here for one login does not count for another: the registry decides whether that login may have it.
    """

    def __init__(
        self,
        runtime: Runtime,
        clock: Clock,
        wake: Callable[[ReplicaKey], None],
        policy: ImagePolicy,
        *,
        has_share: Callable[[], bool] = lambda: False,
    ) -> None:
        self._has_share = has_share
        self.of_guests: dict[str, float] = {}
        """When a guest last got each image, by its full name, on a node with a share."""
        self._runtime = runtime
        self._policy = policy
        self._clock = clock
        self._wake = wake
        self._present: dict[ImageRequest, tuple[float, str]] = {}
        """When each request's image was found present, and its manifest."""
        self._pulls: dict[ImageRequest, asyncio.Task[None]] = {}
        self._waiting: dict[ImageRequest, set[ReplicaKey]] = {}
        self._away: dict[ReplicaKey, RuntimeUnavailable] = {}
        """The runtime did not answer for these Instances, and they have not been told yet."""
        self._interrupted: set[ImageRequest] = set()
        """The last pull of these images ended without an answer from the runtime.

        The first time, the runtime may have restarted. The second time counts as the image's fault.
        """
        self._troubles: dict[ImageRequest, Trouble] = {}
        self._waited_in_vain: dict[ImageRequest, set[ReplicaKey]] = {}
        """These Instances waited for a pull that failed. Only they keep its pause: the image may be there for the next one."""
        self._refused_here: set[tuple[ReplicaKey, str]] = set()
        """These Instances wait for an image that only this node refuses."""
        self._slots = NamespaceSlots(PULLS_AT_ONCE, "the pull")

    def ensure(self, request: ImageRequest, key: ReplicaKey) -> ImageState:
        """Returns the image's state, and starts a pull if need be.

        FAILED: :meth:`trouble` says why and until when it is not tried again. What the cluster does not allow is FAILED too,
        once it is here and its manifest known. Raises RuntimeUnavailable when the runtime did not answer while ``key`` waited.
        """
        if (away := self._away.pop(key, None)) is not None:
            raise away
        since_s, manifest = self._present.get(request, (None, ""))
        if since_s is not None and self._clock.monotonic_s() - since_s < PRESENT_FOR_S:
            return self._judged(request, manifest, key)
        trouble = self._troubles.get(request)
        if request not in self._pulls:
            if trouble is not None and trouble.holds(self._clock.now_s()) and self._pause_applies(trouble, request, key):
                return ImageState.FAILED
            self._pulls[request] = asyncio.get_running_loop().create_task(self._pull(request), name=f"pull {request.image}")
            self._pulls[request].add_done_callback(lambda _: self._ended(request))  # also if it is cancelled before it begins
        self._waiting.setdefault(request, set()).add(key)
        return ImageState.PULLING

    def _pause_applies(self, trouble: Trouble, request: ImageRequest, key: ReplicaKey) -> bool:
        """True if the pause of ``trouble`` applies to the Instance ``key`` too."""
        return trouble.reason != IMAGE_PULL or key in self._waited_in_vain.get(request, ())

    async def may_start(self, request: ImageRequest, key: ReplicaKey, id: str) -> bool:
        """True if the existing container ``id`` may be started; False also while that is not known yet.

        What counts is the manifest that it was made from: its image's name may stand for another by now.
        """
        if not self._policy.restricts:
            self._refused_here.discard((key, request.image))
            return True
        manifest = (await self._runtime.state(id)).manifest
        if not manifest:
            return self.ensure(request, key) is ImageState.PRESENT
        if request in self._pulls:  # the pull is another Instance's; a refusal is reported once it is over
            self._waiting.setdefault(request, set()).add(key)
        return self._judged(request, manifest, key) is ImageState.PRESENT

    def _judged(self, request: ImageRequest, manifest: str, key: ReplicaKey) -> ImageState:
        refusal = self._policy.refusal(request.image, manifest)
        refusal = refusal or self._policy.signature_refusal(request, manifest, key, lambda: self._wake(key))
        self._refused_here.discard((key, request.image))
        if refusal is None or refusal.reason == PULLING:
            self._troubles.pop(request, None)
            return ImageState.PRESENT if refusal is None else ImageState.PULLING
        if refusal.reason == IMAGE_REFUSED_BY_NODE:
            self._refused_here.add((key, request.image))
        if request not in self._troubles:
            log.warning("image %s may not run: %s", request.image, refusal.reason)
        until_s = self._clock.now_s() + REFUSED_FOR_S
        self._troubles[request] = Trouble(reason=refusal.reason, message=refusal.message, attempts=1, until_s=until_s)
        return ImageState.FAILED

    def trouble(self, request: ImageRequest) -> Trouble | None:
        """Returns why an image is not here, from the first failure until a pull succeeds; None also while it is on its way."""
        return None if request in self._pulls else self._troubles.get(request)

    def pulling_for(self, key: ReplicaKey) -> frozenset[str]:
        """Returns the images that are on their way for an Instance's namespace: it learns nothing of the pulls of others."""
        return frozenset(request.image for request in self._pulls if request.namespace_id == key.namespace_id)

    @property
    def given_up(self) -> frozenset[ReplicaKey]:
        """The Instances that another node may take, because it may accept their images."""
        return frozenset(key for key, _ in self._refused_here)

    def do_without(self, key: ReplicaKey, image: str) -> None:
        """Notes that an Instance no longer waits for an image, so that a refusal of it does not move the Instance."""
        self._refused_here.discard((key, image))

    def forget(self, key: ReplicaKey) -> None:
        """Forgets an Instance that is not to run any more, and cancels the pulls for which it alone waits."""
        for request, waiting in self._waiting.items():
            if waiting == {key} and not self._pulls[request].cancelling():
                self._pulls[request].cancel()
            waiting.discard(key)
        self._away.pop(key, None)
        self._refused_here = {refused for refused in self._refused_here if refused[0] != key}
        self._waited_in_vain = {request: others for request, waited in self._waited_in_vain.items() if (others := waited - {key})}
        template = key.object_id, key.generation
        self._troubles = {request: trouble for request, trouble in self._troubles.items() if request.template != template}
        self._interrupted = {request for request in self._interrupted if request.template != template}

    def missing(self, image: str) -> None:
        """Notes that an image that was thought present is not."""
        self._present = {
            request: presence for request, presence in self._present.items() if full_name(request.image) != full_name(image)
        }

    async def loaded(self) -> set[ReplicaKey]:
        """Returns the Instances whose pause is over because their image was loaded into this node since. Raises VeilError."""
        failed = [request for request, trouble in self._troubles.items() if trouble.reason == IMAGE_PULL]
        if not failed:
            return set()
        images = await self._runtime.images()
        satisfied = [request for request in failed if _is_loaded_and_suffices(request, images)]
        for request in satisfied:
            self._troubles.pop(request, None)
        return {key for request in satisfied for key in self._waited_in_vain.pop(request, ())}

    async def close(self) -> None:
        pulls = list(self._pulls.values())
        for pull in pulls:
            pull.cancel()
        await asyncio.gather(*pulls, return_exceptions=True)

    def _note_failure(self, request: ImageRequest, message: str) -> None:
        """Records a failed pull. An attempt for a new Instance during the pause of the others does not make that pause longer."""
        before = self._troubles.get(request)
        now_s = self._clock.now_s()
        if before is not None and before.reason == IMAGE_PULL and before.holds(now_s):
            self._troubles[request] = replace(before, message=message)
        else:
            self._troubles[request] = after_failure(before, reason=IMAGE_PULL, message=message, now_s=now_s)

    async def _fetch(self, request: ImageRequest) -> str:
        """Returns the image's manifest. An image that is here, and will do, waits for no slot."""
        if request.policy is PullPolicy.NEVER and not request.own and self._has_share():
            reference = parse_reference(request.image)  # what only the owner has pulled counts as absent
            if not _is_loaded_and_suffices(request, await self._runtime.images()) and str(reference) not in self.of_guests:
                raise never_pulled(reference, guarded=False)
        if request.template is None and self._slots.would_wait(request.namespace_id):
            with suppress(ImageUnavailable):
                return await self._runtime.pull(request.image, request.login, PullPolicy.NEVER, trusted=request.own)
        async with self._slots.hold(request.namespace_id, at_most_s=PULL_MAX_S):
            return await self._runtime.pull(request.image, request.login, request.policy, trusted=request.own)

    async def _pull(self, request: ImageRequest) -> None:
        image = request.image
        try:
            manifest = await self._fetch(request)
            now_s = self._clock.monotonic_s()
            self._present = {other: presence for other, presence in self._present.items() if now_s - presence[0] < PRESENT_FOR_S}
            self._present[request] = (now_s, manifest)
            if not request.own and self._has_share():
                self.of_guests[str(parse_reference(image))] = now_s
            self._troubles.pop(request, None)
            self._waited_in_vain.pop(request, None)
            self._interrupted.discard(request)
        except RuntimeUnavailable as error:
            log.warning("image %s: %s", image, error.message)
            if request in self._interrupted:
                self._note_failure(request, f"image {image} cannot be fetched: the runtime does not finish the pull")
            else:
                self._away |= dict.fromkeys(self._waiting.get(request, ()), error)
            self._interrupted.add(request)
        except VeilError as error:
            log.warning("image %s: %s: %s", image, error.reason, error.message)
            own_words = isinstance(error, (ImageUnavailable, DigestMismatch))
            self._note_failure(request, error.message if own_words else f"image {image} cannot be fetched: {error.reason}")
        except Exception as error:
            log.error("image %s cannot be read", image, exc_info=error)
            self._note_failure(request, f"image {image} cannot be read: {type(error).__name__}")

    def _ended(self, request: ImageRequest) -> None:
        del self._pulls[request]
        waited = self._waiting.pop(request, set())
        if waited and request in self._troubles:
            self._waited_in_vain.setdefault(request, set()).update(waited)
        for key in waited:
            self._wake(key)
