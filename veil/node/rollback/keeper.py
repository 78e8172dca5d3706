"""Keeps the latest bookmark of each other member, in one file each."""

import asyncio
import logging
from collections import defaultdict
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import ClusterId, PeerId
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import StorageUnavailable, WireInvalid
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.bookmarks import Bookmark
from veil.model.wire.signed import Signed, open_signed

log = logging.getLogger(__name__)

FOLDER = "bookmarks"

REST_S = 0.2
"""After a write, the same member's next request waits so long: each write costs a sync of the disk."""


class BookmarkKeeper:
    """Answers a member's bookmark with its latest one. A member reaches only its own file."""

    def __init__(self, directory: Path, cluster: ClusterId) -> None:
        self._folder = directory / FOLDER
        self._cluster = cluster
        self._locks: defaultdict[bytes, asyncio.Lock] = defaultdict(asyncio.Lock)
        self.handler = CheckedHandler(self._check, self._answer)

    def sweep(self, projection: Projection) -> None:
        """Forgets the bookmarks of nodes that are no members. The view must be complete."""
        for path in set(presence.glob(self._folder, "[!.]*")) - {self._folder / member.hex() for member in projection.members()}:
            path.unlink()

    async def _check(self, sender: PeerId, payload: bytes) -> Signed:
        signed = decode(payload, Signed)
        open_signed(signed, self._cluster, Bookmark, by=sender)
        return signed

    async def _answer(self, offered: Signed) -> bytes:
        lock = self._locks[offered.signer]
        await lock.acquire()
        rest_s = REST_S
        try:
            latest = await asyncio.to_thread(self._keep, offered)
            rest_s = REST_S if latest is offered else 0.0
        except OSError as error:
            raise StorageUnavailable("the member cannot keep a bookmark on its disk") from error
        finally:
            asyncio.get_running_loop().call_later(rest_s, lock.release)
        return encode(latest)

    def _keep(self, offered: Signed) -> Signed:
        """Stores the bookmark if it is the latest, and returns the latest."""
        path = self._folder / offered.signer.hex()
        try:
            held = decode(path.read_bytes(), Signed)
            if not decode(offered.body, Bookmark).is_after(decode(held.body, Bookmark)):
                return held
        except FileNotFoundError:
            pass
        except WireInvalid as error:
            log.warning("%s is damaged, and is written again: %s", path, error.message)
        replace_file(path, encode(offered))
        return offered
