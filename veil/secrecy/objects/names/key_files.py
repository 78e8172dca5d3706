"""Keeps name keys in the node's directory, sealed to the node itself."""

import logging
from pathlib import Path
from typing import Literal

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.identity import Identity, seal
from veil.base.types import NamespaceId, Secret
from veil.errors import StorageUnavailable, Untrusted
from veil.model.wire.aliases import NameKey

log = logging.getLogger(__name__)

FOLDER = "name-keys"


class KeptKey(msgspec.Struct, frozen=True, kw_only=True):
    format: Literal["name-key/1"] = "name-key/1"
    namespace: NamespaceId
    secret: bytes
    life: bytes | None
    """The name of the namespace's life for which this node got the key; None until the chain has the new namespace."""
    copies: frozenset[bytes] = frozenset()
    """The digests of the contents in which it was sealed to home nodes."""
    unused_since_s: int | None = None
    """The chain's time at which this node first had no use for the key."""

    @property
    def key(self) -> NameKey:
        return NameKey(Secret(self.secret))


class KeyFiles:
    """Holds the keys by namespace and fingerprint. Without a ``directory`` it keeps them only in memory."""

    def __init__(self, directory: Path | None, identity: Identity) -> None:
        self._folder = directory and directory / FOLDER
        self._identity = identity
        self.kept: dict[tuple[NamespaceId, bytes], KeptKey] = {}
        for path in presence.glob(self._folder, "*.key") if self._folder else ():
            try:
                kept = msgspec.json.decode(identity.open(path.read_bytes()), type=KeptKey)
            except OSError, Untrusted, msgspec.DecodeError:
                log.warning("%s is damaged: the node asks for that key again", path)
            else:
                self.kept[kept.namespace, kept.key.fingerprint] = kept

    def put(self, kept: KeptKey) -> None:
        """Stores a key. Raises StorageUnavailable."""
        if self.kept.get((kept.namespace, kept.key.fingerprint)) == kept:
            return
        if self._folder:
            try:
                replace_file(self._folder / _file_name(kept), seal(self._identity.peer_id, msgspec.json.encode(kept)))
            except OSError as error:
                message = f"the key to a namespace's names cannot be stored: {error.strerror}"
                raise StorageUnavailable(message, hint="free room on this node's disk") from error
        self.kept[kept.namespace, kept.key.fingerprint] = kept

    def delete(self, kept: KeptKey) -> None:
        if self._folder:
            (self._folder / _file_name(kept)).unlink(missing_ok=True)
        del self.kept[kept.namespace, kept.key.fingerprint]


def _file_name(kept: KeptKey) -> str:
    return f"{kept.namespace.hex()}-{kept.key.fingerprint.hex()}.key"
