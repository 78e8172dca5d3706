"""Gives each node of a world a real folder of contents, and its sweep."""

import os
from collections.abc import Iterator, MutableMapping
from pathlib import Path
from unittest.mock import AsyncMock

from tests.doubles.clocks import HandClock
from tests.doubles.mesh.network import FakeMesh
from tests.unit.secrecy.objects.world import World
from veil.base.types import Clock, Digest
from veil.cluster.mesh.blobs import BlobStore
from veil.secrecy.objects.sweep import SWEEP_S, ContentSweep, SweepContext

TEN_MINUTES_S = 600
DAY_S = 86_400


class BlobFolder(MutableMapping[Digest, bytes]):
    """Takes the place of a fake mesh's dictionary of contents. Files get the time of ``clock``."""

    def __init__(self, mesh: FakeMesh, directory: Path, clock: Clock) -> None:
        self.store = BlobStore(directory)
        self._clock = clock
        self.update(mesh.blobs)
        mesh.blobs = self  # type: ignore[assignment]

    def __setitem__(self, digest: Digest, content: bytes) -> None:
        self.store.path(digest).write_bytes(content)
        os.utime(self.store.path(digest), (self._clock.now_s(),) * 2)

    def __getitem__(self, digest: Digest) -> bytes:
        if not self.store.has(digest):
            raise KeyError(digest)
        return self.store.read(digest)

    def __delitem__(self, digest: Digest) -> None:
        self.store.drop(digest)

    def __iter__(self) -> Iterator[Digest]:
        return self.store.digests()

    def __len__(self) -> int:
        return sum(1 for _ in self)


class Sweeps:
    def __init__(self, world: World, directory: Path) -> None:
        self.world = world
        self.clock = HandClock(world.ledger.next_timestamp_s)
        self.makes_blocks = True
        self.stands = False
        self.finality = "latest"
        self.audited = AsyncMock(return_value=set())
        self.folders = [BlobFolder(node.mesh, directory / str(number), self.clock) for number, node in enumerate(world.nodes)]
        self.restart()

    def restart(self) -> None:
        self._sweeps = []
        for node, folder in zip(self.world.nodes, self.folders, strict=True):
            context = SweepContext(
                peer=node.mesh.peer_id, stands=lambda: self.stands, finality=lambda: self.finality, audited=self.audited
            )
            self._sweeps.append(ContentSweep(folder.store, node.projection, self.clock, context))

    def stored(self) -> list[set[Digest]]:
        return [set(folder) for folder in self.folders]

    def copies(self, digest: bytes) -> int:
        return sum(digest in folder for folder in self.folders)

    async def run(self, for_s: float = TEN_MINUTES_S, *, after_s: float = 0) -> None:
        """Makes the passes of ``for_s``, after ``after_s`` without any. The chain's time then runs a day ahead."""
        if after_s and self.makes_blocks:
            self.world.ledger.advance(int(after_s + for_s) + DAY_S)
            self.world.ledger.mine()
        await self.world.settle()
        self.clock.time_s += after_s
        for _ in range(int(for_s // SWEEP_S)):
            self.clock.time_s += SWEEP_S
            for sweep in self._sweeps:
                await sweep.sync()
