"""Keeps the restrictions that count, in the projection and in one file for each namespace.

The file outlives the object, which an editor can delete before the registry has taken its right. The signer is judged when the
object arrives, so a restriction also outlives the machine that made it.
"""

import logging
from pathlib import Path
from typing import NamedTuple

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import ClusterId, NamespaceId, ObjectId, PeerId, namespace_of
from veil.errors import Untrusted
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.codec import decode
from veil.model.wire.objects import KINDS
from veil.model.wire.peers.restrictions import Restriction
from veil.model.wire.policy import has_standby_channel
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.access.access import Access

log = logging.getLogger(__name__)

RESTRICTION = KINDS["Restriction"]


class _Entry(NamedTuple):
    data: bytes
    signer: PeerId
    restriction: Restriction


class RestrictionBook:
    """Gives ``projection`` its restrictions, from now on and before any other subscriber of it that is made later."""

    def __init__(self, folder: Path, projection: Projection) -> None:
        self._folder = folder
        self._projection = projection
        self._access = Access(projection)
        self._entries: dict[NamespaceId, _Entry] = {}
        self._unsaved: set[NamespaceId] = set()
        self._arrived: set[ObjectId] = set()
        for path in presence.glob(folder, "*.signed"):
            if (entry := _opened(path.read_bytes(), projection.cluster)) is not None:
                self._entries[entry.restriction.namespace] = entry
        projection.subscribe_objects(self._note_object)
        projection.subscribe(self._review)
        self._review()

    def sweep(self) -> None:
        """Removes the restrictions that have ended. Call it only once the chain has been read. Raises OSError."""
        for namespace, entry in list(self._entries.items()):
            if not self._is_pending(entry):
                self._path(namespace).unlink(missing_ok=True)
                self._unsaved.discard(namespace)
                del self._entries[namespace]
        self._save()

    def _note_object(self, key: tuple[int, ObjectId]) -> None:
        kind, object_id = key
        if kind == RESTRICTION:
            self._arrived.add(object_id)

    def _review(self) -> None:
        """Takes in the objects that have arrived, and tells the projection which restrictions count."""
        while self._arrived:
            if (row := self._projection.object(RESTRICTION, self._arrived.pop())) is not None:
                self._take(row)
        self._save()
        pending = {namespace: entry.restriction for namespace, entry in self._entries.items() if self._is_pending(entry)}
        self._projection.restrict(pending)

    def _take(self, row: ObjectRow) -> None:
        """Keeps a restriction if a node of the present owner has signed it, and it is newer than the one that counts."""
        namespace = namespace_of(row.object_id)
        entry = _opened(row.envelope, self._projection.cluster)
        if entry is None or entry.restriction.namespace != namespace or not self._is_pending(entry):
            return
        is_signer_own = self._access.is_member(entry.signer) and self._access.is_own(entry.signer, namespace)
        if not is_signer_own and not self._is_inherited(row, entry):
            return
        kept = self._entries.get(namespace)
        if kept is None or not self._is_pending(kept) or kept.restriction.number < entry.restriction.number:
            self._entries[namespace] = entry
            self._unsaved.add(namespace)

    def _is_pending(self, entry: _Entry) -> bool:
        """True if its Namespace exists, and has not taken it in yet."""
        restriction = entry.restriction
        space = self._projection.names.namespace_envelope(restriction.namespace)
        return space is not None and space.uid == restriction.uid and space.steering.restricted < restriction.number

    def _is_inherited(self, row: ObjectRow, entry: _Entry) -> bool:
        """True if a removed machine of the owner has signed it, and the namespace's writer has it in its ledger."""
        signer = self._projection.node(entry.signer)
        was_own = signer is not None and signer.operator in self._access.confirmed_owners(entry.restriction.namespace)
        is_ahead = self._projection.anchored_object(RESTRICTION, row.object_id) is None
        return was_own and is_ahead and has_standby_channel(self._projection.policy())

    def _save(self) -> None:
        for namespace in list(self._unsaved):
            try:
                replace_file(self._path(namespace), self._entries[namespace].data)
            except OSError as error:  # it counts on a full disk too
                log.warning("%s is not written yet: %s", self._path(namespace), error.strerror)
            else:
                self._unsaved.remove(namespace)

    def _path(self, namespace: NamespaceId) -> Path:
        return self._folder / f"{namespace.hex()}.signed"


def _opened(data: bytes, cluster: ClusterId) -> _Entry | None:
    """Returns None for bytes that are no signed restriction, which the registry accepts too."""
    try:
        signed = decode(data, Signed)
        return _Entry(data, PeerId(signed.signer), open_signed(signed, cluster, Restriction))
    except Untrusted:
        return None
