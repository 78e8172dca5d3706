"""Keeps other members' latest bookmarks, in one file for each member."""

import asyncio
import logging
from collections.abc import Collection
from pathlib import Path

from veil.base.durable import replace_file
from veil.base.types import ClusterId, PeerId
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import StorageUnavailable, WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.bookmarks import JOURNALS_MAX, Bookmark, KeptBookmarks
from veil.model.wire.signed import Signed, open_signed

log = logging.getLogger(__name__)

FOLDER = "bookmarks"


class BookmarkKeeper:
    """Answers a member's bookmark with the latest one of the same journal. A member reaches only its own file."""

    def __init__(self, directory: Path, cluster: ClusterId) -> None:
        self._folder = directory / FOLDER
        self._cluster = cluster
        self._writing = asyncio.Lock()
        self.handler = CheckedHandler(self._check, self._answer)

    async def sweep(self, members: Collection[PeerId]) -> None:
        """Forgets the bookmarks of all nodes but these."""
        async with self._writing:
            for path in set(self._folder.glob("*")) - {self._folder / member.hex() for member in members}:
                path.unlink()

    async def _check(self, sender: PeerId, payload: bytes) -> Signed:
        signed = decode(payload, Signed)
        open_signed(signed, self._cluster, Bookmark, by=sender)
        return signed

    async def _answer(self, signed: Signed) -> bytes:
        async with self._writing:
            try:
                return encode(await asyncio.to_thread(self._keep, signed))
            except OSError as error:
                raise StorageUnavailable("the member cannot keep a bookmark on its disk") from error

    def _keep(self, signed: Signed) -> Signed:
        """Stores the bookmark unless a later one is here, and returns the latest."""
        path = self._folder / signed.signer.hex()
        offered = decode(signed.body, Bookmark)
        by_journal = _read(path)
        held = by_journal.pop(offered.journal, None)
        if held is not None and decode(held.body, Bookmark).number >= offered.number:
            return held
        replace_file(path, encode(KeptBookmarks(bookmarks=(*by_journal.values(), signed)[-JOURNALS_MAX:])))
        return signed


def _read(path: Path) -> dict[bytes, Signed]:
    try:
        return {decode(signed.body, Bookmark).journal: signed for signed in decode(path.read_bytes(), KeptBookmarks).bookmarks}
    except FileNotFoundError:
        return {}
    except WireInvalid as error:
        log.warning("%s is damaged, and is written again: %s", path, error.message)
        return {}
