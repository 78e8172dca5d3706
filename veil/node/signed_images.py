"""Applies the rules about signers: the cluster's and this node's. An image must meet both.

The policy pins a trusted root by its digest. The root is fetched by that digest from any member that has it, and kept here.
"""

from collections.abc import Callable
from functools import lru_cache

from veil.base.types import Clock, Digest, ObjectId, ReplicaKey
from veil.cluster.mesh.ports import Mesh
from veil.errors import MeshUnavailable, NotFound, WireInvalid
from veil.host.agent.machine.image_pulls import ImageRequest, Refusal
from veil.host.agent.status import IMAGE_NOT_SIGNED, IMAGE_NOT_VERIFIED, IMAGE_REFUSED_BY_NODE, PULLING
from veil.host.signatures.signers import ImageSigner, SignerRule
from veil.host.signatures.verifier import ImageToVerify, SignatureVerdict, SignatureVerifier
from veil.model.store.projection import Projection
from veil.model.wire.policy import signers_in
from veil.model.wire.signers import TrustedSigner
from veil.secrecy.placement.rules.eligibility import WORKLOAD

FETCH_TIMEOUT_S = 5.0

DECLINED_FOR_S = 600.0
"""How long the node accepts no replica of a template whose image its own setting has refused. The image may be signed later."""

CLUSTER = "the cluster"
NODE = "this node"


@lru_cache(maxsize=2)
def _policy_signers(policy: bytes) -> tuple[TrustedSigner, ...] | None:
    """Returns the policy's signers; None if this version cannot read them."""
    try:
        return signers_in(policy)
    except WireInvalid:
        return None


class SignedImages:
    """Refuses images without the signatures that they need here. ``own``: the signers of this node's settings."""

    def __init__(
        self, projection: Projection, mesh: Mesh, clock: Clock, verifier: SignatureVerifier, *, own: tuple[ImageSigner, ...] = ()
    ) -> None:
        self.verifier = verifier
        self._projection = projection
        self._mesh = mesh
        self._clock = clock
        self._own = own
        self._roots: dict[bytes, bytes] = {}
        self._declined: dict[tuple[ObjectId, int], float] = {}
        """Until when each template is declined, by workload and template generation."""

    @property
    def restricts(self) -> bool:
        """True if the cluster or this node names signers."""
        return bool(self._own) or _policy_signers(self._projection.policy()) != ()

    @property
    def problem(self) -> str:
        """Returns why this node cannot apply the rules that there are; empty if it can."""
        return (self.verifier.problem or self._policy_problem()) if self.restricts else ""

    async def sync(self) -> None:
        """Looks for cosign, and fetches the policy's trusted roots. Raises MeshUnavailable while one is on no reachable node."""
        if self.restricts:
            await self.verifier.look_for_cosign()
        for digest in {
            signer.trusted_root for signer in _policy_signers(self._projection.policy()) or () if self._lacks_root(signer)
        }:
            try:
                self._roots[digest] = await self._mesh.get(Digest(digest), deadline_s=FETCH_TIMEOUT_S)
            except NotFound:
                continue
            await self._mesh.put(self._roots[digest])
        if problem := self._policy_problem():
            raise MeshUnavailable(problem)

    def accepts(self, workload: ObjectId) -> bool:
        """False while this node cannot verify, and for a template whose image its own setting has just refused."""
        if self.problem:
            return False
        row = self._projection.object(WORKLOAD, workload) if self._declined else None
        return row is None or self._declined.get((workload, row.template_generation), float("-inf")) <= self._clock.monotonic_s()

    def refusal(self, request: ImageRequest, manifest: str, key: ReplicaKey, wake: Callable[[], None]) -> Refusal | None:
        """Implements :meth:`veil.host.agent.machine.image_pulls.ImagePolicy.signature_refusal`."""
        image = ImageToVerify(request.image, manifest, request.login, request.own, key.namespace_id)
        for rule in self._rules():
            verdict = (
                self.verifier.poll_verdict(image, rule.signers, wake) if rule.signers else SignatureVerdict(None, "no signer")
            )
            if verdict is None:
                return Refusal(PULLING, f"the signatures of {request.image} are being verified")
            if verdict.signer is None:
                return self._make_refusal(rule, image, verdict, key)
        return None

    def _make_refusal(self, rule: SignerRule, image: ImageToVerify, verdict: SignatureVerdict, key: ReplicaKey) -> Refusal:
        if rule.whose == CLUSTER and (problem := self._policy_problem()):
            return Refusal(IMAGE_NOT_VERIFIED, problem)
        expected = " or ".join(signer.words for signer in rule.signers)
        named = image.image if image.digest in image.image else f"{image.image}@{image.digest}"
        message = f"{rule.whose} requires an image signed by {expected}: {verdict.why} ({named})"
        if rule.whose == CLUSTER and not verdict.is_final and not self.verifier.problem:
            return Refusal(IMAGE_NOT_VERIFIED, message)
        if rule.whose == CLUSTER and verdict.is_final:
            return Refusal(IMAGE_NOT_SIGNED, message)
        if rule.whose == NODE:
            now_s = self._clock.monotonic_s()
            self._declined = {template: until_s for template, until_s in self._declined.items() if until_s > now_s}
            if verdict.is_final:
                self._declined[key.object_id, key.generation] = now_s + DECLINED_FOR_S
        return Refusal(IMAGE_REFUSED_BY_NODE, message)

    def _rules(self) -> list[SignerRule]:
        """Returns the rules, the cluster's first: no other node would run an image that it refuses."""
        trusted = _policy_signers(self._projection.policy())
        usable = tuple(self._to_image_signer(signer) for signer in trusted or () if not self._lacks_root(signer))
        return [*([SignerRule(CLUSTER, usable)] if trusted != () else []), *([SignerRule(NODE, self._own)] if self._own else [])]

    def _to_image_signer(self, signer: TrustedSigner) -> ImageSigner:
        root = self._roots.get(signer.trusted_root, b"")
        subject, caller = signer.subject_and_caller
        return ImageSigner(
            name=signer.name, key=signer.key, issuer=signer.issuer, subject=subject, trusted_root=root, caller=caller
        )

    def _lacks_root(self, signer: TrustedSigner) -> bool:
        return not signer.key and signer.trusted_root not in self._roots

    def _policy_problem(self) -> str:
        if (trusted := _policy_signers(self._projection.policy())) is None:
            return "this version of Veil cannot read the policy's signers"
        lacking = ", ".join(signer.name for signer in trusted if self._lacks_root(signer))
        return f"this node has not received the trusted root of signer {lacking} yet" if lacking else ""
