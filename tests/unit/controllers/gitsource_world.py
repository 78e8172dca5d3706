"""The GitSource controller as kopf loads it, with an API and repositories in memory."""

import asyncio
import importlib.util
import sys
from copy import deepcopy
from pathlib import Path
from types import ModuleType
from typing import Any

from tests.unit.controllers.gitsource_doubles import MemoryApi, MemoryGit, OwnDoor, PeoplesDoor
from veil.client.kinds import GITSOURCES
from veil.gitops.cluster import Cluster
from veil.gitops.deletion import SourceDeletion
from veil.gitops.sync import Syncer

INTERVAL_S = 60.0
LONG_S = 3000.0


def load() -> ModuleType:
    """By path, as kopf does."""
    path = Path(__file__).parents[3] / "controllers" / "gitsource.py"
    spec = importlib.util.spec_from_file_location("gitsource_under_test", path)
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return module


controller = load()


class Killed(BaseException):
    """The process ends here."""


class World:
    """A cluster, its repositories, and the one controller that runs."""

    def __init__(self) -> None:
        self.api, self.git = MemoryApi(), MemoryGit()
        self.api.watcher = self._changed
        self.followers: Any = None

    def start(self) -> None:
        """A new controller, which knows nothing but what the API has."""

        def now() -> str:
            return f"{asyncio.get_running_loop().time():012.3f}"

        syncer = Syncer(OwnDoor(self.api), Cluster(PeoplesDoor(self.api)), self.git, now)
        self.followers = controller.Followers(self.api, syncer, SourceDeletion(self.api, syncer, now), chance=lambda: 0.0)
        for (kind, _, _), obj in self.api.objects.copy().items():
            if kind == "GitSource":
                self.followers.seen(deepcopy(obj))

    def _changed(self, source: Any, gone: bool) -> None:
        if self.followers is not None:
            (self.followers.gone if gone else self.followers.seen)(source)

    async def stop(self) -> None:
        """Nobody acts any more."""
        self.api.before = lambda request: None
        followers, self.followers = self.followers, None
        if followers is not None:
            await followers.close()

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
