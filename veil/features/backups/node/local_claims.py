"""The node finds a claim's directory and the Instances that use it from the chain and its own bindings, never from an order.

A claim is *held* while a restore keeps programs from starting on it.

A node lists a repository's backups for another home node only if it has the claim's directory, or a replica with data of that
namespace.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.types import PeerId, ReplicaKey, namespace_of
from veil.errors import Conflict, ContainerFailed, DeadlineExceeded, Forbidden, NotFound, VeilError
from veil.features.backups.messages import BackupOrder
from veil.features.backups.node.directories import is_empty
from veil.features.backups.restic.checked_claims import CHECKED, ListableClaim, LocalClaim  # noqa: TID251 - this module does the checks
from veil.features.backups.restic.repositories import ClaimRepository
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.ports import SessionSource
from veil.host.agent.volumes.guest_claims import GuestClaims
from veil.host.agent.volumes.guest_disk import is_lent
from veil.host.agent.volumes.made_claims import HINT, NO_DISK, MadeClaims
from veil.host.runtime.ports import ExecSession
from veil.model.manifest.sidecars import lasting
from veil.model.store.envelopes import envelope_of
from veil.model.store.readers import ProjectionReader
from veil.model.wire.aliases import public_name_in
from veil.model.wire.claims import ClaimAddress, address_in, claim_name
from veil.model.wire.objects import KINDS, Envelope, object_id
from veil.model.wire.steering import place_of, same_place

AGREE_WAIT_S = 60.0
"""How long the node waits to read on the chain what the home node has already read."""

STOP_WAIT_S = 600.0
"""How long a restore waits for the programs that use the claim to end."""

POLL_S = 0.2
HOOK_OUTPUT_BYTES = 400
"""How much of a failed hook's last output the claim's status shows."""

_NOT_HERE = "by the chain, the claim is not on this node, or a restore has begun or ended meanwhile"


class LocalClaims:
    """Knows the claims of this node, which the chain calls ``here``.

    ``desired`` returns the Instances that are to run here, ``phase`` an Instance's phase, and ``ending`` the Instances that are
    not wanted and have not stopped yet.
    """

    def __init__(
        self,
        root: Path,
        projection: ProjectionReader,
        sessions: SessionSource,
        *,
        here: str,
        desired: Callable[[], Mapping[ReplicaKey, DesiredInstance]],
        phase: Callable[[ReplicaKey], str],
        ending: Callable[[], Iterable[ReplicaKey]],
        guests: GuestClaims | None = None,
    ) -> None:
        self._guests = guests
        self._root = root
        self._made = MadeClaims(root)
        self._projection = projection
        self._sessions = sessions
        self._own_place = here
        self._phase = phase
        self._ending = ending
        self._desired = desired

    def directory(self, claim: ClaimAddress) -> Path:
        return self._root / claim.path(self._projection.life(claim.owner_id).line)

    async def is_empty(self, claim: ClaimAddress) -> bool:
        """True if the claim is known to have no files. One whose directory is missing may have some."""
        directory = self.directory(claim)
        return await asyncio.to_thread(lambda: not self._made.is_missing(directory) and is_empty(directory))

    def _envelope(self, kind: str, namespace: str, name: str) -> Envelope | None:
        row = self._projection.object(KINDS[kind], object_id(namespace, name))
        envelope = envelope_of(row) if row is not None and row.envelope else None
        return self._projection.with_annex(envelope) if envelope is not None else None

    def is_here(self, claim: ClaimAddress, *, held: bool) -> bool:
        """True if the chain has the claim on this node, and ``held`` matches whether a restore holds it.

        A home node before 0.8.0 says both in the envelope of the StatefulSet that the directory was made for.
        """
        stored = self._envelope("PersistentVolumeClaim", claim.namespace, claim.claim)
        owner = self._envelope("Workload", claim.namespace, claim.owner) if claim.volume else None
        sources = [(stored.steering, 0)] if stored is not None and address_in(stored) == claim else []
        sources += [(owner.steering, claim.replica)] if owner is not None and owner.uid == claim.uid else []
        if not sources:
            return False
        is_held = any(replica in steering.restoring for steering, replica in sources)
        steering, replica = sources[0]
        return same_place(steering.place(replica), self._own_place) and is_held is held

    async def to_list(self, claim: ClaimAddress, repository: ClaimRepository, sender: PeerId) -> ListableClaim:
        """Returns the claim if this node has accepted it, or is itself the home node that asks. Raises Forbidden."""
        if place_of(sender) != self._own_place:
            await self._require_accepted(claim, within_s=0)
        return ListableClaim(proof=CHECKED, repository=repository)

    async def to_work_on(self, claim: ClaimAddress, repository: ClaimRepository, *, held: bool) -> LocalClaim:
        """Returns the claim once this node has accepted it and it :meth:`is_here`. Raises Forbidden, Conflict, NotFound."""
        if held:  # a backup needs the directory, which only an accepted claim has
            await self._require_accepted(claim, AGREE_WAIT_S)
        if not await _wait_until(lambda: self.is_here(claim, held=held), AGREE_WAIT_S):
            raise Conflict(_NOT_HERE)
        if any("dataset" in volume for instance in self.users(claim) for volume in instance.spec.get("volumes") or ()):
            raise Forbidden("a program with a dataset uses the claim, so its data neither leaves the node nor is replaced")
        await asyncio.to_thread(self._made.require_disk)
        directory = self.directory(claim)
        if in_share := is_lent(directory.parent):
            if not presence.exists(directory.parent):
                raise NotFound(NO_DISK, hint=HINT)
            directory = directory.resolve()
        return LocalClaim(proof=CHECKED, repository=repository, directory=directory, in_share=in_share)

    @asynccontextmanager
    async def in_place(self, order: BackupOrder, *, own: bool) -> AsyncIterator[None]:
        """Keeps a checked claim from moving to another disk. A guest's claim is restored on the guests' file system."""
        if self._guests is None:
            yield
            return
        holder = f"job {id(order)}"
        as_guest = order.action == "restore" and not own and self._guests.is_wanted
        try:
            await self._guests.hold(holder, [self.directory(order.claim)], as_guest=as_guest)
            yield
            if as_guest:
                with suppress(OSError):  # the next sync links the data of before, too
                    await asyncio.to_thread(self._guests.tidy)
        finally:
            self._guests.release(holder)

    async def _require_accepted(self, claim: ClaimAddress, within_s: float) -> None:
        """Waits until the node has the claim's directory, or a replica with data of its namespace. Raises Forbidden.

        The chain alone proves nothing: a claim's owner writes its place there, and could name any node.
        """

        def has_replica() -> bool:
            instances = [instance for instance in self._desired().values() if instance.namespace == claim.namespace]
            return any("claim" in volume for instance in instances for volume in instance.spec.get("volumes") or ())

        if not await asyncio.to_thread(presence.is_dir, self.directory(claim)) and not await _wait_until(has_replica, within_s):
            raise Forbidden("it has not accepted a workload with data of this namespace", hint="start one that uses the claim")

    async def while_here(self, claim: ClaimAddress, work: asyncio.Future[Any], *, held: bool) -> None:
        """Waits for ``work``, and stops it if the chain moves on: stale data must not be backed up. Raises Conflict."""
        try:
            while not (await asyncio.wait([work], timeout=POLL_S))[0]:
                if not self.is_here(claim, held=held):
                    raise Conflict(_NOT_HERE)
        finally:
            work.cancel()
            await asyncio.wait([work])

    def users(self, claim: ClaimAddress) -> list[DesiredInstance]:
        """Returns the Instances here that have the claim and have not ended for good."""
        instances = [instance for _, instance in sorted(self._desired().items()) if _volumes_of(instance, claim)]
        return [instance for instance in instances if self._phase(instance.key) not in ("Succeeded", "Failed")]

    async def stop_users(self, claim: ClaimAddress) -> None:
        """Removes the containers that have the claim; they start again once it is released. Raises DeadlineExceeded."""
        namespace = namespace_of(claim.owner_id)

        def are_held() -> bool:
            is_ending = any(key.namespace_id == namespace for key in self._ending())
            return not is_ending and not any(instance.has_claims or instance.keeps_claims for instance in self.users(claim))

        try:
            async with asyncio.timeout(STOP_WAIT_S):
                if not await _wait_until(are_held, STOP_WAIT_S):
                    raise TimeoutError
                await asyncio.gather(*(self._sessions.restart(instance.key).wait() for instance in self.users(claim)))
        except TimeoutError:
            raise DeadlineExceeded(f"the claim's programs did not end within STOP_WAIT_S={STOP_WAIT_S:g} seconds") from None

    async def run_hook(self, order: BackupOrder) -> None:
        """Runs the order's hook in a container that has the claim. Raises NotFound, ContainerFailed, DeadlineExceeded."""
        key, container = self._hook_container(order)
        try:
            session = await self._sessions.open_exec(key, container, order.hook, tty=False)
        except VeilError as error:
            raise ContainerFailed(f"the hook did not start in container {container}: {error.message}") from error
        try:
            async with asyncio.timeout(order.hook_timeout_s):
                code, stderr = await _outcome(session)
        except TimeoutError:
            raise DeadlineExceeded(f"the hook did not end within {order.hook_timeout_s} s, so no backup was made") from None
        finally:
            await session.close()
        if code:
            raise ContainerFailed(f"the hook ended with {code}, so no backup was made{f': {stderr}' if stderr else ''}")

    def _hook_container(self, order: BackupOrder) -> tuple[ReplicaKey, str]:
        for instance in self.users(order.claim):
            volumes = _volumes_of(instance, order.claim)
            for container in lasting(instance.spec) if self._phase(instance.key) == "Running" else ():
                mounts = any(mount["name"] in volumes for mount in container.get("volumeMounts") or ())
                if container["name"] == order.hook_container or (mounts and not order.hook_container):
                    return instance.key, str(container["name"])
        named = f" {order.hook_container}" if order.hook_container else ""
        raise NotFound(f"no container{named} runs with this claim, so the hook cannot run and no backup was made")


async def _outcome(session: ExecSession) -> tuple[int, str]:
    """Returns the exit code, and the end of the standard error. The standard output may be the data itself."""
    stderr = b""
    await session.end_input()
    while (piece := await session.read()) is not None:
        stderr = (stderr + piece[1])[-HOOK_OUTPUT_BYTES:] if piece[0] == 2 else stderr
    return await session.wait(), " ".join(stderr.decode(errors="replace").split())


async def _wait_until(check: Callable[[], bool], within_s: float) -> bool:
    for _ in range(int(within_s / POLL_S)):
        if check():
            return True
        await asyncio.sleep(POLL_S)
    return check()


def _volumes_of(instance: DesiredInstance, claim: ClaimAddress) -> set[str]:
    """Returns the names under which the Instance has the claim."""

    def mounts_claim(volume: Mapping[str, Any]) -> bool:
        name = volume["claim"].get("name") or claim_name(volume["name"], instance.workload, instance.key.replica)
        return (instance.namespace, public_name_in(instance.aliases, "PersistentVolumeClaim", str(name))) == (
            claim.namespace,
            claim.claim,
        )

    return {volume["name"] for volume in instance.spec.get("volumes") or () if "claim" in volume and mounts_claim(volume)}
