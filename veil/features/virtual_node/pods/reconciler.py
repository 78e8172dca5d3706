"""Keeps each Pod of the Node and its remote Pod alike.

It acts on an absence only if it has seen a whole list, so an outage of either API ends nothing. A Pod ends or disappears in
Kubernetes only after its remote Pod has, and Veil removes that only once its host has confirmed the end. So no successor starts
beside it.
"""

import asyncio
from contextlib import suppress
from datetime import datetime
from uuid import UUID

from veil.base.concurrency.work_queue import RetryPauses, WorkQueue
from veil.base.types import Obj, rfc3339
from veil.client.kinds import PODS
from veil.errors import Conflict, Forbidden, InvalidInput, LimitExceeded, NotFound, VeilError
from veil.features.virtual_node.cluster import OwnKubernetes, delete_object
from veil.features.virtual_node.kinds import REMOTE_PREFIX, remote_name
from veil.features.virtual_node.network.stand_ins import PodNetwork, StandInLost, StandIns
from veil.features.virtual_node.pods.pools import pool_labels, why_no_slot
from veil.features.virtual_node.pods.status import (
    DEADLINE,
    STOPPING,
    SUBMITTED,
    StatusDraft,
    cause_of,
    has_ended,
    holds,
    started_containers,
)
from veil.features.virtual_node.remote import RemoteNamespace
from veil.features.virtual_node.settings import VirtualNodeSettings
from veil.features.virtual_node.translation.admission import admit, closed, joins_network, unhonoured
from veil.features.virtual_node.translation.remote_pod import remote_ephemeral, remote_pod
from veil.features.virtual_node.translation.sources import gather

RETRY_S = 10.0
"""How often a Pod is tried again that waits for something which no mirror shows, such as a Secret."""

LOST_AFTER_S = 30.0
"""How long a remote Pod may be missing: a home node that starts may answer before it has read the chain."""

UNREADY_AFTER_S = 30.0
"""How long a running Pod stays ready without a connection. A restart of either node takes less."""

ORPHAN_GRACE_S = 2
"""The grace period of a Pod that was deleted by force, as with a kubelet."""

_NO_NETWORK = PodNetwork(address="", spec={}, token="", authority="")
_USUAL_WAITS = ("ContainerCreating", "PodInitializing")


class RemotePods:
    """Handles one Pod's uid at a time, whenever either side has changed."""

    def __init__(self, settings: VirtualNodeSettings, cluster: OwnKubernetes, veil: RemoteNamespace) -> None:
        self._settings = settings
        self._cluster = cluster
        self._veil = veil
        self._queue = WorkQueue("pods", self._reconcile, retry=RetryPauses(most_s=RETRY_S))
        self.stand_ins = StandIns(settings, cluster, veil.config, self._queue.add)
        self._last_seen: dict[str, Obj] = {}
        """The remote Pods, also after their deletion: its event says how the containers ended."""
        self._missing_since_s: dict[str, float] = {}
        self._unreached_since_s: dict[str, float] = {}
        cluster.pods.subscribe(lambda pod: self._queue.add(pod["metadata"]["uid"]), self._look_at_all)
        veil.pods.subscribe(self._remote_changed, self._look_at_all)

    async def run(self) -> None:
        """Works until it is cancelled."""
        self._queue.start()
        try:
            await asyncio.Event().wait()
        finally:
            await self._queue.close()

    def _remote_changed(self, remote: Obj) -> None:
        with suppress(ValueError):  # a Pod of another name, such as a pool's slot
            uid = str(UUID(remote["metadata"]["name"].removeprefix(REMOTE_PREFIX)))
            self._last_seen[uid] = remote
            self._queue.add(uid)

    def _look_at_all(self) -> None:
        for uid in (*self._cluster.pods.objects, *self._last_seen):
            self._queue.add(uid)

    async def _reconcile(self, uid: str) -> float | None:
        if not self._cluster.pods.is_current:
            return None
        if (pod := self._cluster.pods.objects.get(uid)) is None:
            await self._forget(uid)
            return None
        draft = self._draft_of(pod)
        ready_s = self._time_until_unready_s(pod)
        try:
            remote = self._veil.pods.objects.get(remote_name(uid)) or await self._find(uid)
            if "deletionTimestamp" in pod["metadata"] or holds(pod, STOPPING):
                await self._stop(pod, remote, draft)
                return None
            if has_ended(pod):
                await self._keep_ended(pod, remote, draft)
                return None
            pause_s = await self._keep_running(pod, remote, draft)
        except VeilError as error:
            await self._cluster.report(pod, "FailedSync", _error_text(error))
            if ready_s == 0:
                await self._cut_off_without_veil(pod)
            raise
        if ready_s == 0:
            draft.cut_off()
        await self._write(pod, draft)
        return min(ready_s, pause_s or ready_s) if ready_s else pause_s

    def _draft_of(self, pod: Obj) -> StatusDraft:
        return StatusDraft(pod, self._settings.address, rfc3339(self._cluster.clock.now_s()))

    def _is_reachable(self, uid: str, *, has_address: bool) -> bool:
        """True if the Pod can be reached.

        A Pod without an address has no link, and is reached through the home node's API alone.
        """
        return self.stand_ins.is_linked(uid) if has_address else self._veil.pods.is_current

    def _time_until_unready_s(self, pod: Obj) -> float | None:
        """Returns how long a running Pod that cannot be reached still counts as ready; None for any other Pod."""
        uid = pod["metadata"]["uid"]
        now_s = self._cluster.clock.monotonic_s()
        if pod["status"]["phase"] != "Running" or self._is_reachable(uid, has_address="podIP" in pod["status"]):
            self._unreached_since_s.pop(uid, None)
            return None
        return max(0.0, self._unreached_since_s.setdefault(uid, now_s) + UNREADY_AFTER_S - now_s)

    async def _cut_off_without_veil(self, pod: Obj) -> None:
        """Marks the Pod as not ready without asking Veil, and its stand-in too, because a Service may select that."""
        draft = self._draft_of(pod)
        draft.cut_off()
        await self._keep_connected(pod, draft, has_address="podIP" in pod["status"])
        await self._write(pod, draft)

    async def _find(self, uid: str) -> Obj | None:
        """Asks Veil's API for the remote Pod, because the mirror is a moment behind a creation."""
        return await self._veil.client.find(PODS, remote_name(uid), self._veil.name)

    async def _forget(self, uid: str) -> None:
        orphan = self._veil.pods.objects.get(remote_name(uid))
        if orphan is not None and self._veil.is_own(orphan):
            await self._delete_remote(orphan, ORPHAN_GRACE_S)
        self._last_seen.pop(uid, None)
        self._missing_since_s.pop(uid, None)
        self._unreached_since_s.pop(uid, None)

    async def _keep_running(self, pod: Obj, remote: Obj | None, draft: StatusDraft) -> float | None:
        """Creates or follows the remote Pod, and enforces the Pod's deadline. Returns when to look again."""
        limit_s = pod["spec"].get("activeDeadlineSeconds")
        left_s = None if limit_s is None else float(limit_s) - self._age_s(pod)
        if left_s is not None and left_s <= 0 and not (remote and has_ended(remote)):
            await self._give_up(pod, draft, DEADLINE, "Pod was active on the node longer than the specified deadline")
            return None
        if remote is not None:
            self._missing_since_s.pop(pod["metadata"]["uid"], None)
            await self._follow(pod, remote, draft)
            if pod["status"]["phase"] == "Running":
                return left_s
        elif holds(pod, SUBMITTED):
            now_s = self._cluster.clock.monotonic_s()
            if now_s - self._missing_since_s.setdefault(pod["metadata"]["uid"], now_s) >= LOST_AFTER_S:
                await self._give_up(pod, draft, "RemotePodLost", "its remote Pod was deleted in Veil")
        else:
            await self._submit(pod, draft)
        return min(RETRY_S, left_s or RETRY_S)

    async def _submit(self, pod: Obj, draft: StatusDraft) -> None:
        try:
            opened = admit(pod, self._settings)
            network = await self.stand_ins.ensure(pod, started=False) if joins_network(pod, opened) else _NO_NETWORK
            if network is None:
                return
            sources = await gather(self._cluster.client, pod, opened)
            wanted = remote_pod(pod, sources, network, opened, self._settings)
            wanted["metadata"]["labels"] = pool_labels(pod, self._settings.pool, opened, self._veil.mark)
            remote = await self._veil.create(PODS, wanted)
        except (InvalidInput, Forbidden) as error:
            draft.refuse(_error_text(error))
            await self._cluster.report(pod, "Refused", _error_text(error))
            return
        draft.follow(remote, address=network.address, is_reachable=not network.address)
        message = (
            f"Sent to Veil as {self._veil.name}/{remote['metadata']['name']}, with its ConfigMaps and Secrets as they are now"
        )
        await self._cluster.report(pod, "Submitted", message, normal=True)

    async def _follow(self, pod: Obj, remote: Obj, draft: StatusDraft) -> None:
        address = remote["spec"].get("uplink", {}).get("address", "")
        if not has_ended(remote):
            await self._keep_connected(pod, draft, has_address=bool(address))
        draft.follow(remote, address=address, is_reachable=self._is_reachable(pod["metadata"]["uid"], has_address=bool(address)))
        await self._add_ephemeral(pod, remote, draft)
        await self._explain(pod, remote)

    async def _add_ephemeral(self, pod: Obj, remote: Obj, draft: StatusDraft) -> None:
        """Sends the ephemeral containers that have no status yet, once the remote Pod has begun."""
        for container in draft.unsent_ephemeral() if started_containers(remote) and not has_ended(remote) else ():
            alone = {"containers": [container], "initContainers": [], "volumes": [], "imagePullSecrets": []}
            try:
                sources = await gather(self._cluster.client, pod | {"spec": pod["spec"] | alone}, admit(pod, self._settings))
                added = remote_ephemeral(container, pod, sources, self._settings)
                draft.follow_ephemeral(await self._veil.add_ephemeral(remote["metadata"]["name"], added))
            except (InvalidInput, Forbidden, LimitExceeded) as error:
                draft.refuse_ephemeral(container, _error_text(error))
                await self._cluster.report(pod, "Refused", f"{container['name']}: {_error_text(error)}")

    async def _explain(self, pod: Obj, remote: Obj) -> None:
        """Writes Events about what the Pod waits for. Every Pod lacks a host for a moment, which gets no Event."""
        if not holds(remote, "PodScheduled") and self._age_s(pod) >= RETRY_S:
            causes = cause_of(remote), await why_no_slot(remote, self._veil)
            await self._cluster.report(pod, "NoHost", "; ".join(filter(None, causes)) or "Veil is looking for a host")
        for container in (*remote["status"].get("initContainerStatuses", ()), *remote["status"].get("containerStatuses", ())):
            if (waiting := container["state"].get("waiting")) and waiting["reason"] not in _USUAL_WAITS:
                await self._cluster.report(pod, waiting["reason"], f"{container['name']}: {waiting.get('message', 'it waits')}")
        for message in unhonoured(pod, remote):
            await self._cluster.report(pod, "NotHonoured", message)

    async def _keep_connected(self, pod: Obj, draft: StatusDraft, *, has_address: bool) -> None:
        if self._settings.opened(pod["metadata"]["namespace"]) is None:
            await self._give_up(pod, draft, "NamespaceClosed", closed(pod["metadata"]["namespace"]))
        elif has_address:
            try:
                await self.stand_ins.ensure(pod, started=True)
            except StandInLost as error:
                await self._give_up(pod, draft, error.reason, error.message)
            except InvalidInput as error:
                await self._cluster.report(pod, "NetworkNotReady", _error_text(error))

    async def _give_up(self, pod: Obj, draft: StatusDraft, reason: str, message: str) -> None:
        """Notes why the Pod has to fail. Only the next pass stops the remote Pod, so the reason is stored before any deletion."""
        draft.stop(reason, message)
        await self._cluster.report(pod, reason, message)

    async def _keep_ended(self, pod: Obj, remote: Obj | None, draft: StatusDraft) -> None:
        """Handles a Pod that has ended, and removes its stand-in.

        The remote Pod stays for its logs, unless it still runs because another party has ended the Pod.
        """
        if remote is not None and has_ended(remote):
            draft.follow(remote)
            await self._write(pod, draft)
        elif remote is not None and any(
            "running" in container["state"] for container in pod["status"].get("containerStatuses", ())
        ):
            await self._delete_remote(remote, _grace_s(pod))
        await self.stand_ins.remove(pod)

    async def _stop(self, pod: Obj, remote: Obj | None, draft: StatusDraft) -> None:
        if last := remote or self._last_seen.get(pod["metadata"]["uid"]):
            draft.follow(last)
        if remote is not None:
            await self._delete_remote(remote, _grace_s(pod))
            await self._write(pod, draft)
            return
        draft.end()
        if await self._write(pod, draft):
            await self.stand_ins.remove(pod)
            if "deletionTimestamp" in pod["metadata"]:
                await delete_object(self._cluster.client, PODS, pod, grace_s=0)

    async def _delete_remote(self, remote: Obj, grace_s: int) -> None:
        metadata = remote["metadata"]
        if "deletionTimestamp" not in metadata or metadata.get("deletionGracePeriodSeconds", 0) > grace_s:
            await delete_object(self._veil.client, PODS, remote, grace_s=grace_s)

    async def _write(self, pod: Obj, draft: StatusDraft) -> bool:
        """Writes the status. Returns False if the Pod has changed meanwhile: the mirror then queues it again."""
        try:
            if (new := draft.pod()) != pod:
                await self._cluster.client.update(PODS, new, subresource="status")
        except Conflict, NotFound:
            return False
        for name in sorted(started_containers(new) - started_containers(pod)):
            await self._cluster.report(pod, "Started", f"Started container {name}", normal=True)
        return True

    def _age_s(self, pod: Obj) -> float:
        began = pod["status"].get("startTime")
        return self._cluster.clock.now_s() - datetime.fromisoformat(began).timestamp() if began else 0.0


def _grace_s(pod: Obj) -> int:
    """Returns the time that a Pod's containers get to end. It is never 0, with which Veil would not wait for the host."""
    return max(1, int(pod["metadata"].get("deletionGracePeriodSeconds", pod["spec"].get("terminationGracePeriodSeconds", 30))))


def _error_text(error: VeilError) -> str:
    return f"{error.message} ({error.hint})" if error.hint else error.message
