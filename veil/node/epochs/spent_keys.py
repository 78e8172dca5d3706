"""Deletes the one-time keys that open a key share (:mod:`veil.secrecy.ceremony.sealing_keys`), once the node has no use for them.

The loader of an epoch deletes the key as soon as the share is in the journal. This module covers two other cases: a crash between
these two steps, and an epoch in which this node will never open a share. In the second case it first waits for KEPT_S, because
the chain can revert an epoch, and a deleted key is lost for good.
"""

import logging

from veil.base.types import Clock, Epoch, PeerId
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import DigestMismatch, NotFound, WireInvalid
from veil.model.store.journal.shares import StoredShares
from veil.model.store.projection import Projection
from veil.model.wire.dealers import decode_epoch
from veil.node.epochs.retired import KEPT_S
from veil.node.epochs.share_ownership import ShareClaims, ShareOwner
from veil.secrecy.ceremony.sealing_keys import SealingKeys

log = logging.getLogger(__name__)


class SpentSealingKeys:
    """Deletes spent sealing keys. :meth:`sync` is level-triggered, and the node calls it every few minutes."""

    def __init__(
        self,
        keys: SealingKeys,
        *,
        peer: PeerId,
        shares: StoredShares,
        claims: ShareClaims,
        blobs: BlobStore,
        projection: Projection,
        clock: Clock,
    ) -> None:
        self._keys = keys
        self._peer = peer
        self._shares = shares
        self._claims = claims
        self._blobs = blobs
        self._projection = projection
        self._clock = clock
        self._useless_since_s: dict[Epoch, float] = {}

    async def sync(self) -> None:
        """Forgets each key whose share is stored, or that has been useless for KEPT_S. Raises StorageUnavailable."""
        now_s = self._clock.monotonic_s()
        numbers = self._keys.epochs()
        self._useless_since_s = {
            number: self._useless_since_s.get(number, now_s) for number in numbers if self._is_useless(number)
        }
        for number in numbers:
            if number in self._shares.epochs() or now_s - self._useless_since_s.get(number, now_s) >= KEPT_S:
                self._keys.forget(number)
                log.info("forgot the one-time key for epoch %d", number)

    def _is_useless(self, number: Epoch) -> bool:
        """True if this node will never open a share of the epoch with this number.

        That is so if the chain has skipped the number or retired the epoch, if the registry names another journal of this node
        for the share (one that was lost), or if the node is not in the epoch's committee.
        """
        rows = {row.epoch: row for row in self._projection.epochs()}
        if (row := rows.get(number)) is None:
            return number < max(rows, default=0)
        if not row.active or self._claims.owner_of(number) is ShareOwner.ANOTHERS:
            return True
        try:
            return self._peer not in decode_epoch(self._blobs.read(row.digest)).committee
        except NotFound, DigestMismatch, WireInvalid:
            return False
