"""The node removes what retired key epochs leave on the disk: tens of megabytes each, and its share of the secret key.

An epoch is retired for good, and its evaluators end within a minute (:mod:`veil.node.epochs.keeper`). Its keys stay KEPT_S
longer, counted from when this process first saw it retired: a chain that takes the retirement back has done so by then, and
nobody but the members has the keys. The KeyEpoch itself is small, and stays for `veil key show`.

The share goes with the keys: a disk that is read later then opens nothing of that epoch. The journal forgets the epoch's rounds
after the transcripts' retention: a round that took a forgotten one's name would replace its transcript.
"""

import logging
from collections.abc import Callable

from veil.base.types import Clock, Digest
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import DigestMismatch, NotFound, WireInvalid
from veil.model.store.journal import Journal
from veil.model.store.projection import Projection
from veil.model.wire.dealers import decode_epoch
from veil.secrecy.ceremony.publication import blobs_of

log = logging.getLogger(__name__)

KEPT_S = 3600.0


class RetiredEpochs:
    """Removes the keys of retired epochs. :meth:`sync` is level-triggered, and asked every few minutes."""

    def __init__(
        self, blobs: BlobStore, journal: Journal, projection: Projection, clock: Clock, *, retention_s: Callable[[], float]
    ) -> None:
        """``retention_s`` returns for how long transcripts are kept."""
        self._blobs = blobs
        self._shares = journal.shares
        self._rounds = journal.rounds
        self._retention_s = retention_s
        self._projection = projection
        self._clock = clock
        self._since_s: dict[Digest, float] = {}

    async def sync(self) -> None:
        """Removes what has been retired for KEPT_S. Raises StorageUnavailable.

        While the description of an unretired epoch is not on this disk, only shares are removed: its keys may be among those of a
        retired one.
        """
        now_s = self._clock.monotonic_s()
        rows = self._projection.epochs()
        retired = [row for row in rows if not row.active and now_s - self._since_s.setdefault(row.digest, now_s) >= KEPT_S]
        for epoch in {row.epoch for row in retired}.intersection(self._shares.epochs()):
            self._shares.remove(epoch)
            log.info("removed this node's share of epoch %d, which is retired", epoch)
        for row in retired:
            self._rounds.close_epoch(row.epoch, quiet_since_s=int(self._clock.now_s() - self._retention_s()))
        used = [self._blobs_of(row.digest) for row in rows if row.active]
        if None in used:
            return
        wanted = {digest for parts in used if parts for digest in parts}
        for row in retired:
            unused = [digest for digest in self._blobs_of(row.digest) or () if digest not in wanted and self._blobs.has(digest)]
            for digest in unused:
                self._blobs.drop(digest)
            if unused:
                log.info("removed the keys of epoch %d, which is retired", row.epoch)

    def _blobs_of(self, digest: Digest) -> set[Digest] | None:
        """Returns the digests of the epoch's blobs; None if its description is not here."""
        try:
            epoch = decode_epoch(self._blobs.read(digest))
        except NotFound, DigestMismatch, WireInvalid:
            return None
        return set(blobs_of(epoch))
