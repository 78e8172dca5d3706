"""The node drafts policy changes as calls of the registry. An account with the needed role signs them, never the node."""

from eth_utils.address import is_address, to_checksum_address

from veil.api.drafts import ImageChange, SettingsChange
from veil.base.types import Address, Obj
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.governance.unsigned import CallToMake, safe_batch
from veil.cluster.chain.queries import try_call
from veil.cluster.mesh.ports import Mesh
from veil.errors import InvalidInput, NotFound, Unavailable
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.images import ImageList, manifest_of
from veil.model.wire.policy import changed, policy_fields, read_policy, write_policy
from veil.secrecy.objects.agreed import describe_images
from veil.secrecy.objects.assemble import API_VERSION

FETCH_TIMEOUT_S = 5.0


class PolicyDrafts:
    """Drafts calls that change the policy. Implements :class:`veil.api.drafts.DraftSource`."""

    def __init__(self, chain: RegistryChain, projection: Projection, mesh: Mesh) -> None:
        self._chain = chain
        self._projection = projection
        self._mesh = mesh

    async def draft(self, change: ImageChange | SettingsChange, account: Address | None) -> Obj:
        if account is not None and not is_address(account):
            raise InvalidInput(f"{account!r} is not an account", hint="an account is 0x and 40 hexadecimal digits")
        signer = Address(to_checksum_address(account)) if account is not None else None
        spec, call, encoded_list = (
            await self._draft_images(change) if isinstance(change, ImageChange) else self._draft_settings(change)
        )
        if signer is not None:
            await try_call(self._chain.endpoints, self._chain.registry, call, sender=signer)
        if encoded_list:
            await self._mesh.put(encoded_list)
        to_make = CallToMake(self._chain.registry, call, 0)
        chain_id = self._chain.chain_id
        return {
            "kind": "PolicyDraft",
            "apiVersion": API_VERSION,
            "spec": spec,
            "call": {"chainID": chain_id, "to": self._chain.registry, "data": "0x" + call.hex(), "text": str(to_make)},
            "safe": safe_batch([to_make], chain_id, signer),
        }

    async def _draft_images(self, change: ImageChange) -> tuple[Obj, bytes, bytes]:
        """Returns the spec, the call and the encoded list. The registry gets only its digest, so this node has to serve it."""
        wanted = (await self._fetch_image_list()).drafted(
            added=[manifest_of(image) for image in change.allow],
            removed=[manifest_of(image) for image in change.refuse],
            every=change.every,
        )
        spec = {"images": describe_images(wanted, restricted=bool(wanted.manifests))}
        encoded_list = encode(wanted)
        return spec, self._chain.encode("setImageRoot", wanted.root, sha256(encoded_list)), encoded_list

    def _draft_settings(self, change: SettingsChange) -> tuple[Obj, bytes, bytes]:
        if not change.given_fields:
            raise InvalidInput("nothing to change", hint="name at least one setting")
        wanted = changed(read_policy(self._projection.announced_policy()), change.given_fields)
        return policy_fields(wanted), self._chain.encode("setClusterPolicy", write_policy(wanted)), b""

    async def _fetch_image_list(self) -> ImageList:
        """Returns the images that the registry allows now. An empty list allows every image."""
        current = self._projection.images()
        if current is None:
            return ImageList()
        try:
            return decode(await self._mesh.get(current.images, deadline_s=FETCH_TIMEOUT_S), ImageList)
        except NotFound as error:
            raise Unavailable(
                "no reachable member has the list of allowed images", hint="start a new list: allow every image first"
            ) from error
