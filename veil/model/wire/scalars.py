"""Defines the bounded values that the fields of messages have."""

from typing import Annotated

from msgspec import Meta

from veil.base.types import NAMESPACE_ID_BYTES, TAINTS_MAX, NamespaceId

LABELS_MAX = 16
HOOK_TIMEOUT_MAX_S = 6 * 3600

Labels = Annotated[dict[str, str], Meta(max_length=LABELS_MAX)]
Taints = Annotated[dict[str, str], Meta(max_length=TAINTS_MAX)]
Bytes16 = Annotated[bytes, Meta(min_length=16, max_length=16)]
Bytes32 = Annotated[bytes, Meta(min_length=32, max_length=32)]
Bytes64 = Annotated[bytes, Meta(min_length=64, max_length=64)]
NamespaceField = Annotated[NamespaceId, Meta(min_length=NAMESPACE_ID_BYTES, max_length=NAMESPACE_ID_BYTES)]
UInt = Annotated[int, Meta(ge=0, le=2**63 - 1)]
OptionalDigest = Annotated[bytes, Meta(max_length=32)]
"""A digest has 32 bytes, or is empty for none."""
