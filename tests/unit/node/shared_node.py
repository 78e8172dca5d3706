"""A node's agent and its jobs on claims, for several namespaces. The runtime, the kernel's links and restic are doubles.

They take their time, and one slows down no other: what a namespace loses here, it loses in a queue of the node.
"""

import asyncio
import itertools
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, cast
from unittest.mock import Mock

from tests import waiting
from tests.doubles.runtime import FakeRuntime, FakeSession
from tests.unit.host.agent.host import FakePlugins, Host, instance
from tests.unit.node.world import World
from veil.base.settings.groups import BackupSettings
from veil.base.types import Generation, ReplicaKey
from veil.features.backups.messages import BackupAnswer, BackupOrder
from veil.features.backups.node.jobs import BackupJobs
from veil.features.backups.node.local_claims import LocalClaims
from veil.features.backups.node.work import ClaimWork
from veil.features.backups.restic.checked_claims import LocalClaim
from veil.features.backups.restic.snapshots import MadeBackup, RestoredBackup, StoredBackup
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.images.pull_policy import PullPolicy
from veil.host.runtime.machine import links
from veil.host.runtime.ports import Container, ContainerSpec
from veil.model.wire.claims import ClaimAddress
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Envelope, encode_envelope, object_id
from veil.model.wire.scalars import HOOK_TIMEOUT_MAX_S
from veil.model.wire.steering import Steering

HERE, UID = "a" * 32, bytes(range(16))
STEP_S, TRANSFER_S, SLOW_S = 0.2, 1.0, 5 * 3600
"""How long a step on the machine takes, a transfer, and anything that has "slow" in its name."""
COPY = StoredBackup(id="c0", time_s=1)


class TimedHook(FakeSession):
    def __init__(self, lasts_s: float) -> None:
        super().__init__()
        self._lasts_s = lasts_s

    async def end_input(self) -> None:
        await asyncio.sleep(self._lasts_s)
        self._end(0)


class TimedRuntime(FakeRuntime):
    async def pull(self, image: str, login: Any = None, policy: Any = None, *, trusted: bool = True) -> str:
        if image not in self.machine.images and policy is not PullPolicy.NEVER:
            await asyncio.sleep(SLOW_S if "slow" in image else TRANSFER_S)
        return await super().pull(image, login, policy, trusted=trusted)

    async def create(self, spec: ContainerSpec) -> Container:
        await asyncio.sleep(STEP_S)
        return await super().create(spec)

    async def start(self, id: str) -> Container:
        await asyncio.sleep(2 * STEP_S)
        return await super().start(id)

    async def open_exec(self, id: str, command: Sequence[str], *, tty: bool = False) -> TimedHook:
        return TimedHook(SLOW_S if "slow" in command else STEP_S)


class TimedLinks(FakePlugins):
    def __init__(self) -> None:
        super().__init__("veth{}")
        self._kernel = asyncio.Semaphore(links.AT_ONCE)

    async def attach(self, *arguments: Any, **named: Any) -> Any:
        async with self._kernel:
            await asyncio.sleep(STEP_S)
            return await super().attach(*arguments, **named)


class TimedRestic:
    async def copy(self, claim: LocalClaim, **options: object) -> MadeBackup:
        await asyncio.sleep(SLOW_S if "slow" in claim.repository.claim else TRANSFER_S)
        return MadeBackup(copy=COPY, kept=(COPY,), added_bytes=1)

    async def restore(self, claim: LocalClaim, **options: object) -> RestoredBackup:
        await self.copy(claim)
        return RestoredBackup(copy=COPY, files=1, size_bytes=1)


class SharedNode(Host):
    def __init__(self, folder: Path, settings: BackupSettings | None = None) -> None:
        super().__init__(folder / "logs")
        self.runtime, self.links = cast(Any, TimedRuntime(self.machine)), TimedLinks()
        self.machine.images["app:1"] = "sha256:" + "a" * 64
        self.agent, self.world, self._ids = self.new_agent(), World(), itertools.count()
        claims = LocalClaims(
            folder / "claims",
            self.world.projection,
            self.agent.sessions,
            here=HERE,
            desired=self.agent.desired,
            phase=lambda key: self.agent.statuses()[key].phase,
            ending=tuple,
        )
        restic, settings = cast(Any, TimedRestic()), settings or BackupSettings()
        work = ClaimWork(claims, restic, self.clock, owns=lambda of: False, has_directories=True, settings=settings)
        self.jobs = BackupJobs(Mock(), self.clock, work.carry_out, has_replaced=work.has_replaced)

    async def __aenter__(self) -> SharedNode:
        await self.agent.start()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.jobs.close()
        await self.agent.close()

    def add(self, *more: DesiredInstance) -> None:
        self.want(*self.agent.desired().values(), *more)

    async def start(self, *more: DesiredInstance) -> None:
        """Returns once they are ready."""
        self.add(*more)
        await comes(lambda: all((said := self.agent.statuses().get(one.key)) and said.ready for one in more))

    async def order(self, action: Any, user: DesiredInstance, *hook: str) -> bytes:
        """Orders a job on the claim of ``user``, as a home node does, and returns the order."""
        steering = Steering(ordered=True, places=(HERE,), restoring=(0,) if action == "restore" else ())
        envelope = Envelope(kind="Workload", namespace=user.namespace, name=user.workload, uid=UID, steering=steering)
        self.world.anchor("Workload", user.key.object_id, encode_envelope(envelope))
        self.add(replace(user, has_claims=action != "restore"))
        claim = ClaimAddress(namespace=user.namespace, owner=user.workload, uid=UID, volume="data")
        order = BackupOrder(
            id=next(self._ids).to_bytes(16),
            action=action,
            claim=claim,
            name=claim.claim,
            access=b'{"RESTIC_REPOSITORY": "/copies", "RESTIC_PASSWORD": "the-password-of-this-claim"}',
            hook=hook,
            hook_timeout_s=HOOK_TIMEOUT_MAX_S,
        )
        await self.step(encode(order))
        return encode(order)

    async def step(self, order: bytes) -> str:
        said = decode(await self.jobs.serve(self.world.other.peer_id, order), BackupAnswer)
        assert not said.error
        return "done" if said.done else said.step

    async def carry_out(self, action: str, user: DesiredInstance, *hook: str) -> None:
        order = await self.order(action, user, *hook)
        while await self.step(order) != "done":
            await asyncio.sleep(0.05)


comes = partial(waiting.until, timeout_s=120, every_s=0.05)


def replica(namespace: str, name: str, template: dict[str, Any] | None = None, **container: Any) -> DesiredInstance:
    spec = {"containers": [{"name": "main", "image": "app:1", "command": ["serve"], **container}], **(template or {})}
    key = ReplicaKey(object_id(namespace, name), Generation(1), 0)
    return replace(instance(), key=key, namespace=namespace, workload=name, spec=spec, uid=UID.hex())


def database(namespace: str, name: str) -> DesiredInstance:
    volumes = [{"name": "data", "claim": {"size": "1Gi"}}]
    return replica(namespace, name, {"volumes": volumes}, volumeMounts=[{"name": "data", "mountPath": "/data"}])
