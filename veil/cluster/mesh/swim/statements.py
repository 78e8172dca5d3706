"""Signs and verifies membership claims, and says which member may make which."""

from typing import Protocol

from veil.base.identity import Identity
from veil.base.types import ClusterId, PeerId
from veil.cluster.mesh.messages import Statement
from veil.model.wire.codec import decode
from veil.model.wire.signed import Signed, open_signed, sign

CLAIM_MAX_BYTES = 512
"""The size limit for a claim. One with full metadata is below 400 bytes."""


class Signatory(Protocol):
    """Signs this member's claims and checks those of others. Simulations of thousands may bring a cheaper one."""

    peer_id: PeerId

    def sign(self, claim: Statement) -> Signed: ...

    def read(self, signed: Signed) -> Statement:
        """Returns the claim without verifying it. Raises WireInvalid."""
        ...

    def check(self, signed: Signed) -> None:
        """Raises SignatureInvalid unless its signer signed it, for this cluster."""
        ...


class KeySignatory:
    """Signs and checks claims with the node's Ed25519 key, in the domain of one cluster."""

    def __init__(self, identity: Identity, cluster: ClusterId) -> None:
        self.peer_id = identity.peer_id
        self._identity = identity
        self._cluster = cluster

    def sign(self, claim: Statement) -> Signed:
        return sign(self._identity, self._cluster, claim)

    def read(self, signed: Signed) -> Statement:
        return decode(signed.body, Statement, max_bytes=CLAIM_MAX_BYTES)

    def check(self, signed: Signed) -> None:
        open_signed(signed, self._cluster, Statement)
