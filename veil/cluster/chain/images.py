"""Finds which list of allowed images the registry names: its digest is in the newest event only."""

from veil.base.types import Digest
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.events.history import read_registry


async def image_list_digest(chain: RegistryChain) -> Digest | None:
    """Returns the digest of the list under the present root; None when all images are allowed.

    Raises ChainUnavailable, HeadMismatch, DeadlineExceeded.
    """
    if not any(bytes(await chain.read("imageRoot"))):
        return None
    registry = await read_registry(chain)
    try:
        allowed = registry.images()
    finally:
        registry.close()
    return allowed.images if allowed is not None else None
