"""Finds which list of allowed images the registry names: its digest is in the newest event only."""

from veil.chain.client import RegistryChain
from veil.chain.events.history import read_registry
from veil.types import Digest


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
