"""The node's rules about signers and its verifier, with a table in place of the registry and cosign."""

from pathlib import Path

from tests.doubles.clocks import LoopClock
from tests.unit.node.world import World
from veil.errors import ImageUnavailable
from veil.host.runtime.images.registries import Registries
from veil.host.signatures.signers import ImageSigner
from veil.host.signatures.verifier import ImageToVerify, SignatureVerdict, SignatureVerifier
from veil.model.wire.policy import NEW_CLUSTER, changed, write_policy
from veil.model.wire.signers import TrustedSigner
from veil.node.signed_images import SignedImages

ANN, BOB = ImageSigner(name="ann", key="ann's key"), ImageSigner(name="bob", key="bob's key")


class TableVerifier(SignatureVerifier):
    """``signed`` has a digest and a signer for each signature."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder, Registries(), LoopClock())
        self.signed: set[tuple[str, ImageSigner]] = set()
        self.is_away = False
        self.lacks = ""

    async def look_for_cosign(self) -> str:
        self.problem = self.lacks
        return self.problem

    async def _ask_registry(self, image: ImageToVerify, signers: tuple[ImageSigner, ...]) -> SignatureVerdict:
        if self.is_away:
            raise ImageUnavailable("the registry is away")
        found = [SignatureVerdict(one) for one in signers if (image.digest, one) in self.signed]
        return found[0] if found else SignatureVerdict(None, "it has no signature")


def signed_images(world: World, verifier: SignatureVerifier | None = None, *own: ImageSigner) -> SignedImages:
    return SignedImages(world.projection, world.mesh, LoopClock(), verifier or TableVerifier(Path("never-written")), own=own)


def trust(world: World, *signers: ImageSigner | TrustedSigner) -> None:
    """Makes these the signers of the cluster's policy."""
    listed = tuple(one if isinstance(one, TrustedSigner) else TrustedSigner(name=one.name, key=one.key) for one in signers)
    world.write(lambda writer: writer.put_policy(write_policy(changed(NEW_CLUSTER, {"signers": listed}))))
