"""Fetches the signatures that a registry keeps for an image, in both ways in which cosign stores them.

cosign 2 writes a manifest under the tag ``sha256-….sig``, with one layer for each signature. cosign 3 writes sigstore bundles
that refer to the image; a registry without the referrers API lists them under the tag ``sha256-…``. Nothing here is trusted: the
tenant chose the registry. Sources: cosign's SIGNATURE_SPEC and BUNDLE_SPEC, the OCI distribution specification 1.1.
"""

import json
import re
from collections.abc import AsyncGenerator, AsyncIterator
from dataclasses import dataclass
from typing import Any

from veil.errors import DigestMismatch
from veil.host.runtime.images.oci import Descriptor, resolve, sha256
from veil.host.runtime.images.registry import RegistrySource
from veil.host.signatures.bundles import BUNDLE_TYPE, MALFORMED, SignatureBundle, referring_bundle, tagged_bundle

SIGNATURES_MAX = 16
"""How many signatures of one digest are read in each of the two ways. Each may cost a run of cosign for each signer."""

REFERRERS_MAX = 64
"""How many bundles are looked at to find these signatures: attestations are bundles, too."""

SIGNATURE_MAX_BYTES = 256 << 10
"""A bundle with a certificate and a log's proof has some 10 KB. Larger ones are attestations."""

_MAY_BE_BUNDLE = (BUNDLE_TYPE, "application/vnd.oci.empty.v1+json")
"""Some lists of referrers have the type of an artifact's config in place of its own."""

_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredSignatures:
    """Holds what claims to sign the manifest or index ``digest``."""

    digest: str
    bundles: tuple[SignatureBundle, ...] = ()
    others: int = 0
    """How many further signatures under the ``.sig`` tag name another digest or cannot be read."""


class _Trail:
    """Wraps an ImageSource, and notes the documents through which a name leads to this machine's manifest."""

    def __init__(self, source: RegistrySource, root: bytes) -> None:
        self._source = source
        self.documents = [root]

    async def root(self) -> tuple[bytes, str]:
        return self.documents[0], ""

    async def document(self, descriptor: Descriptor) -> bytes:
        self.documents.append(await self._source.document(descriptor))
        return self.documents[-1]

    def blob(self, descriptor: Descriptor) -> AsyncIterator[bytes]:
        return self._source.blob(descriptor)


async def signatures_of(source: RegistrySource, wanted: str, manifest: str) -> AsyncGenerator[StoredSignatures]:
    """Yields the signatures of ``manifest``, then of the indexes that lead to it from the tag or digest ``wanted``.

    An index counts only if its own bytes name the manifest, so a tag that has moved gives no signature to the image that runs.
    Raises ImageUnavailable, DigestMismatch.
    """
    yield await _stored(source, manifest)
    # Asked also if it names the manifest: a registry that refuses the image itself has not said that it is unsigned.
    if (root := await source.optional(wanted)) is None or sha256(root) == manifest:
        return
    trail = _Trail(source, root)
    if (await resolve(trail, wanted)).descriptor.digest == manifest:
        for index in trail.documents:
            if sha256(index) != manifest:
                yield await _stored(source, sha256(index))


async def _stored(source: RegistrySource, digest: str) -> StoredSignatures:
    tag = digest.replace(":", "-")
    entries = _entries(await source.attached(f"{tag}.sig"), "layers")[-SIGNATURES_MAX:]
    tagged = [bundle for entry in entries if (bundle := tagged_bundle(entry, await _content(source, entry), digest))]
    referrer_list = await source.referrers(digest) or await source.attached(tag)
    referrers = [entry for entry in _entries(referrer_list, "manifests") if _may_be_signature(entry)]
    bundles: list[SignatureBundle] = []
    for referrer in referrers[:REFERRERS_MAX]:
        for layer in _entries(await _by_digest(source, referrer["digest"]), "layers")[:1]:
            if str(layer.get("mediaType")).startswith(BUNDLE_TYPE) and (
                bundle := referring_bundle(await _content(source, layer))
            ):
                bundles.append(bundle)
        if len(bundles) == SIGNATURES_MAX:
            break
    return StoredSignatures(digest=digest, bundles=(*bundles, *tagged), others=len(entries) - len(tagged))


def _may_be_signature(referrer: dict[str, Any]) -> bool:
    return str(referrer.get("artifactType") or BUNDLE_TYPE).startswith(_MAY_BE_BUNDLE)


def _entries(document: bytes | None, field: str) -> list[dict[str, Any]]:
    """Returns the descriptors in a document's list that are safe to ask a registry for."""
    try:
        listed = [entry for entry in json.loads(document or b"")[field] if isinstance(entry, dict)]
    except MALFORMED:
        return []
    return [entry for entry in listed if _DIGEST.fullmatch(str(entry.get("digest"))) and isinstance(entry.get("size"), int)]


async def _by_digest(source: RegistrySource, digest: str) -> bytes | None:
    document = await source.optional(digest)
    if document is not None and sha256(document) != digest:
        raise DigestMismatch(f"manifest {digest} arrived with the digest {sha256(document)}", hint="do not use this registry")
    return document


async def _content(source: RegistrySource, entry: dict[str, Any]) -> bytes:
    """Returns a small blob; empty for a large one, and for one that is not what ``entry`` names."""
    if not 0 < entry["size"] <= SIGNATURE_MAX_BYTES:
        return b""
    content = b""
    try:
        async for chunk in source.blob(Descriptor("", entry["digest"], entry["size"])):
            content += chunk
    except DigestMismatch:
        return b""
    return content if sha256(content) == entry["digest"] else b""
