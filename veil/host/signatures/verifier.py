"""Finds out whether one of some signers has signed the digest that is to run."""

import asyncio
import logging
from collections.abc import Callable
from contextlib import aclosing
from pathlib import Path
from typing import NamedTuple

from veil.base.concurrency.slots import NamespaceSlots
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import NO_NAMESPACE, Clock, NamespaceId
from veil.errors import DeadlineExceeded, ImageUnavailable, VeilError
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.reference import has_registry, parse_reference
from veil.host.runtime.images.registries import Registries
from veil.host.signatures.cosign import Cosign
from veil.host.signatures.signers import ImageSigner
from veil.host.signatures.stored import signatures_of
from veil.host.signatures.verified import VerifiedImages

log = logging.getLogger(__name__)

VERIFY_MAX_S = 120.0
"""How long one image may take, with the registry's answers and all runs of cosign."""

AT_ONCE = 3
"""How many images are verified at a time. A run of cosign takes some 60 MB."""

ASK_AGAIN_S = 20.0
ASK_AGAIN_MAX_S = 300.0
"""How long a refusal holds before the registry is asked again, because the image may have been signed since.

The pause is a quarter of the time for which the image has been refused, between ASK_AGAIN_S and this.
"""

FORGET_S = 600.0
"""How long a refusal is kept that nobody asks for."""


class ImageToVerify(NamedTuple):
    """Names an image as a template does, and the digest of the manifest or index that would run."""

    image: str
    digest: str
    login: RegistryLogin | None = None
    """Holds the workload's own login, if it has one."""
    own: bool = False
    """True for a namespace of this node's operator, which has the operator's registries and logins."""
    namespace_id: NamespaceId = NO_NAMESPACE
    """The verification waits for a slot of this namespace."""


class SignatureVerdict(NamedTuple):
    """Names the ``signer`` that has signed an image, or says ``why`` none counts."""

    signer: ImageSigner | None
    why: str = ""
    is_final: bool = True
    """False if the signatures could not be fetched or verified."""


_Question = tuple[ImageToVerify, tuple[ImageSigner, ...]]


class SignatureVerifier:
    """Verifies images, and remembers in ``folder`` those that passed. It connects where a pull of the same image may."""

    def __init__(self, folder: Path, registries: Registries, clock: Clock, cosign: Cosign | None = None) -> None:
        self._verified = VerifiedImages(folder)
        self._registries = registries
        self._clock = clock
        self._cosign = cosign or Cosign()
        self._slots = NamespaceSlots(AT_ONCE, "the verification of its signatures")
        self._verdicts: dict[_Question, tuple[float, SignatureVerdict]] = {}
        self._running: dict[_Question, asyncio.Task[None]] = {}
        self.problem = ""
        """Why cosign could not be used when :meth:`look_for_cosign` ran last."""
        self._first_verdict_s: dict[_Question, float] = {}

    async def look_for_cosign(self) -> str:
        """Returns why this node cannot verify signatures; empty if it can."""
        self.problem = await self._cosign.problem()
        return self.problem

    def poll_verdict(
        self, image: ImageToVerify, signers: tuple[ImageSigner, ...], wake: Callable[[], None] = lambda: None
    ) -> SignatureVerdict | None:
        """Returns the verdict without waiting; None while the first is being found, after which ``wake`` is called.

        An old refusal is returned while it is being checked again.
        """
        if (verdict := self._verdict_without_registry(image, signers)) is not None:
            return verdict
        question = image, signers
        since_s, verdict = self._verdicts.get(question, (float("-inf"), None))
        pause_s = min(ASK_AGAIN_MAX_S, max(ASK_AGAIN_S, (since_s - self._first_verdict_s.get(question, 0.0)) / 4))
        if question not in self._running and self._clock.monotonic_s() - since_s >= pause_s:
            self._running[question] = asyncio.create_task(self._answer(question), name=f"verify {image.image}")
        if verdict is None:
            self._running[question].add_done_callback(lambda task: None if task.cancelled() else wake())
        return verdict

    async def verify(self, image: ImageToVerify, signers: tuple[ImageSigner, ...]) -> SignatureVerdict:
        """Returns the verdict; asks the registry unless the image has passed before."""
        if (verdict := self._verdict_without_registry(image, signers)) is not None:
            return verdict
        try:
            async with self._slots.hold(image.namespace_id, at_most_s=VERIFY_MAX_S):
                if problem := await self.look_for_cosign():
                    return SignatureVerdict(None, f"{problem} on this node", is_final=False)
                verdict = await self._ask_registry(image, signers)
        except TimeoutError, DeadlineExceeded:
            return SignatureVerdict(None, f"its signatures were not verified within {VERIFY_MAX_S:.0f} s", is_final=False)
        except VeilError as error:
            return SignatureVerdict(None, error.message, is_final=False)
        except OSError as error:
            return SignatureVerdict(None, f"its signatures cannot be verified: {error.strerror}", is_final=False)
        if verdict.signer is not None:
            try:
                await asyncio.to_thread(self._verified.add, _pinned(image), verdict.signer)
            except OSError as error:
                log.warning("image %s is signed, but its restart will need the registry: %s", image.image, error.strerror)
        return verdict

    async def close(self) -> None:
        running = list(self._running.values())
        await cancel_and_wait(*running)

    def _verdict_without_registry(self, image: ImageToVerify, signers: tuple[ImageSigner, ...]) -> SignatureVerdict | None:
        try:
            reference = parse_reference(image.image)
            pinned = _pinned(image)
        except ImageUnavailable:
            return SignatureVerdict(None, "it has no digest here")
        if not has_registry(reference):
            return SignatureVerdict(None, "it is on no registry, where its signatures would be")
        return next((SignatureVerdict(signer) for signer in signers if self._verified.has(pinned, signer)), None)

    async def _answer(self, question: _Question) -> None:
        try:
            verdict = await self.verify(*question)
        except Exception as error:
            log.error("the signatures of %s cannot be read", question[0].image, exc_info=error)
            verdict = SignatureVerdict(None, f"its signatures cannot be read: {type(error).__name__}", is_final=False)
        finally:
            del self._running[question]
        now_s = self._clock.monotonic_s()
        self._verdicts = {
            asked: timed_verdict for asked, timed_verdict in self._verdicts.items() if now_s - timed_verdict[0] < FORGET_S
        }
        self._verdicts[question] = now_s, verdict
        self._first_verdict_s = {asked: self._first_verdict_s.get(asked, now_s) for asked in self._verdicts}

    async def _ask_registry(self, image: ImageToVerify, signers: tuple[ImageSigner, ...]) -> SignatureVerdict:
        reference = parse_reference(image.image)
        count = 0
        login = await asyncio.to_thread(self._registries.login, image.login, reference, trusted=image.own)
        async with (
            self._registries.source(reference, login, trusted=image.own) as source,
            aclosing(signatures_of(source, reference.digest_or_tag, image.digest)) as all_stored,
        ):
            async for stored in all_stored:
                count += len(stored.bundles) + stored.others
                for signer in signers:
                    if await self._cosign.verifies(stored, signer):
                        return SignatureVerdict(signer)
        return SignatureVerdict(
            None, "its signatures are of other signers or of other images" if count else "it has no signature"
        )


def _pinned(image: ImageToVerify) -> str:
    """Returns the image's repository with the digest that runs. Raises ImageUnavailable without one."""
    reference = parse_reference(image.image)
    return str(parse_reference(f"{reference.registry}/{reference.repository}@{image.digest}"))
