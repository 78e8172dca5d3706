"""A cluster that answers trials as a test says, behind the API of a :class:`tests.doubles.api.FakeNode`."""

import asyncio
from pathlib import Path

from tests.doubles.api import FakeNode, FakeWriter
from veil.base.types import Obj
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.split import ObjectParts


def counted(places: int, replicas: int, reason: str = "", message: str = "") -> Obj:
    """Returns the status of a trial whose search has ended."""
    reason = reason or ("Fits" if places == replicas else "NoNodeFits")
    return {"trial": {"replicas": replicas, "places": places, "reason": reason, "message": message}}


class FakeTrials(FakeWriter):
    """Is the writer and the TrialTerms. Each trial gets the next of ``statuses``, and none when these are used up."""

    def __init__(self, store: ObjectStore) -> None:
        super().__init__()
        self._store = store
        self.statuses: list[Obj] = []
        self.asked: list[Admitted] = []
        self.open_at_once = 0
        self.permissions = ""
        self.eligible, self.per_hour, self.is_heard = 3, 8, True
        self.written, self.removed = asyncio.Event(), asyncio.Event()

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        stored = await super().apply(wanted, live)
        self.asked.append(wanted)
        self._store.put({**stored, "status": self.statuses.pop(0) if self.statuses else {}})
        self.open_at_once = max(self.open_at_once, len(self.open_now()))
        self.written.set()
        return stored

    async def release(self, obj: Obj) -> None:
        self._store.delete(obj["kind"], obj["metadata"]["namespace"], obj["metadata"]["name"])
        self.removed.set()

    def open_now(self) -> list[Obj]:
        """Returns the trials that are there."""
        return [one for one in self._store.list("Workload") if one["spec"].get("trial")]

    def hears(self, namespace: str) -> bool:
        return self.is_heard

    def eligible_count(self, trial: ObjectParts) -> int:
        return self.eligible

    def replicas_per_hour(self, trial: ObjectParts) -> int:
        return self.per_hour

    def needed_permissions(self, trial: ObjectParts, reason: str) -> str:
        return self.permissions


async def answering(node: FakeNode, socket: Path) -> FakeTrials:
    """Makes ``node`` answer questions at ``socket``."""
    trials = FakeTrials(node.store)
    node.give(writer=trials, trial_terms=trials)
    await node.server.listen_unix(socket)
    return trials
