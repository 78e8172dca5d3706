"""The GitSource controller runs with an API and repositories in memory."""

import asyncio
from copy import deepcopy
from typing import Any

from controllers.gitsource import GitSourceController
from tests.unit.controllers.gitsource_doubles import MemoryApi, MemoryGit, OwnDoor, PeoplesDoor
from veil.base.types import SystemRandom
from veil.client.kinds import GITSOURCES
from veil.features.gitops.sync.cluster import Cluster
from veil.features.gitops.sync.deletion import SourceDeletion
from veil.features.gitops.sync.syncer import Syncer

INTERVAL_S = 60.0
LONG_S = 3000.0
NO_JITTER = SystemRandom(lambda count: b"\xff" * count)


class Killed(BaseException):
    """The process ends here."""


class World:
    """A cluster, its repositories, and the one controller that runs."""

    def __init__(self) -> None:
        self.api, self.git = MemoryApi(), MemoryGit()
        self.api.watcher = self._changed
        self.controller: Any = None

    def start(self) -> None:
        """A new controller, which knows nothing but what the API has."""

        def now() -> str:
            return f"{asyncio.get_running_loop().time():012.3f}"

        syncer = Syncer(OwnDoor(self.api), Cluster(PeoplesDoor(self.api)), self.git, now)
        self.controller = GitSourceController(self.api, syncer, SourceDeletion(self.api, syncer, now), random=NO_JITTER)
        self.controller.queue.start()
        for (kind, _, _), obj in self.api.objects.copy().items():
            if kind == "GitSource":
                self.controller.on_changed(deepcopy(obj))

    def _changed(self, source: Any, gone: bool) -> None:
        if self.controller is not None:
            (self.controller.on_gone if gone else self.controller.on_changed)(source)

    async def stop(self) -> None:
        """Nobody acts any more."""
        self.api.before = lambda request: None
        controller, self.controller = self.controller, None
        if controller is not None:
            await controller.queue.close()

    async def restart(self) -> None:
        await self.stop()
        self.start()

    def change(self, name: str = "site", **spec: Any) -> None:
        """As a person does; the watch tells the controller."""
        self.api.source(name, **spec)

    async def delete(self, name: str = "site") -> None:
        """As a person does."""
        await self.api.delete(GITSOURCES, name, "shop")

    async def pass_by(self, seconds: float = INTERVAL_S + 5) -> None:
        await asyncio.sleep(seconds)
