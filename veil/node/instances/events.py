"""Each node that shows an Instance keeps what happened to it, as Kubernetes' Events.

Events are for people, and no logic depends on them. They come from changes of the status, so a state that comes and goes between
two renewals has none. Their number is limited for each Instance and in total, and they expire after an hour.
"""

from veil.base.types import Clock, Obj, metadata_of, rfc3339
from veil.model.rollout.names import LABEL_WORKLOAD
from veil.model.store.objects import ObjectStore
from veil.model.wire.peers.containers import OOM_KILLED
from veil.node.instances.containers import memory_kills

PER_INSTANCE_MAX = 16
"""How many events one Instance keeps. The oldest goes first. One that repeats raises its count instead."""

TOTAL_MAX = 4096
TTL_S = 3600.0
"""Events are kept as long as Kubernetes keeps them."""

PRUNE_EVERY_S = 30.0

USUAL = {
    "Placing",
    "Appending",
    "Listening",
    "PlaceFound",
    "Starting",
    "WaitingForFinality",
    "WaitingForKey",
    "WaitingForHolder",
    "ContainerCreating",
    "PullingImage",
    "Initializing",
    "NotStarted",
    "Running",
    "Completed",
    "Terminating",
    "Stopped",
    "Superseded",
    "Deleted",
    "ScaledDown",
    "Retired",
    "Released",
}
"""Every Instance passes through these reasons; any other is a warning."""


class InstanceEvents:
    """Keeps the Events; :class:`veil.node.instances.reports.InstanceReports` reports the changes to it."""

    def __init__(self, store: ObjectStore, clock: Clock) -> None:
        self._store = store
        self._clock = clock
        self._pruned_s = 0.0
        self._names = self._by_instance()

    def _by_instance(self) -> dict[tuple[str, str], list[str]]:
        """Returns the events' names by namespace and name of their object, the oldest first."""
        names: dict[tuple[str, str], list[str]] = {}
        for event in sorted(self._store.list("Event"), key=_last_timestamp):
            subject = event["metadata"]["namespace"], event["involvedObject"]["name"]
            names.setdefault(subject, []).append(event["metadata"]["name"])
        return names

    def note_change(self, instance: Obj, before: Obj, after: Obj) -> None:
        """Notes that the status of ``instance`` was ``before`` and is ``after``."""
        for reason, message in events_for_change(before, after):
            self.note(instance, reason, message, after.get("node", ""), usual=reason in USUAL or reason == "Placed")

    def prune(self) -> None:
        """Deletes expired events, and the oldest beyond TOTAL_MAX. It acts at most once in PRUNE_EVERY_S."""
        now_s = self._clock.now_s()
        if now_s - self._pruned_s < PRUNE_EVERY_S:
            return
        self._pruned_s = now_s
        events = sorted(self._store.list("Event"), key=_last_timestamp)
        oldest = rfc3339(now_s - TTL_S)
        excess = max(0, len(events) - TOTAL_MAX)
        with self._store.batch():
            for index, event in enumerate(events):
                if index < excess or _last_timestamp(event) < oldest:
                    self._store.delete("Event", event["metadata"]["namespace"], event["metadata"]["name"])
        self._names = self._by_instance()

    def note(self, subject: Obj, reason: str, message: str, node: str, *, usual: bool) -> None:
        """Notes what happened to ``subject``, on ``node``. What is not ``usual`` is a warning."""
        metadata = metadata_of(subject)
        now_s = self._clock.now_s()
        namespace = metadata["namespace"]
        names = self._names.setdefault((metadata["namespace"], metadata["name"]), [])
        stored = (self._store.find("Event", namespace, name) for name in names)
        events = sorted(filter(None, stored), key=_last_timestamp)
        same = next((event for event in events if (event["reason"], event["message"]) == (reason, message)), None)
        if same is not None:
            self._store.put({**same, "count": same["count"] + 1, "lastTimestamp": rfc3339(now_s)})
            return
        for event in events[: max(0, len(events) + 1 - PER_INSTANCE_MAX)]:
            self._store.delete("Event", namespace, event["metadata"]["name"])
            names.remove(event["metadata"]["name"])
        names.append(self._store.put(_event(subject, reason, message, node, now_s, usual=usual))["metadata"]["name"])


def events_for_change(before: Obj, after: Obj) -> list[tuple[str, str]]:
    """Returns reasons and messages of what is worth a note in this change."""
    events = []
    placement = after.get("placement") or {}
    previous = before.get("placement") or {}
    if placement and (not previous or placement.get("leaf") != previous.get("leaf")):
        where = f"on {after.get('node') or after.get('peer')}: shard {placement['shard']}"
        by = f"append {placement['sequence']}" if "sequence" in placement else "signed by two coordinators"
        events.append(("Placed", f"{where}, {by}"))
    if after.get("restarts", 0) > before.get("restarts", 0):
        events.append(("Restarted", "a container was restarted"))
    for name, _ in sorted(memory_kills(after) - memory_kills(before)):
        events.append((OOM_KILLED, f"container {name} ran out of memory"))
    state = [(status.get("phase", ""), status.get("reason", "")) for status in (before, after)]
    if state[0] != state[1]:
        phase, reason = state[1]
        message = after.get("message") or ("every container runs and is ready" if after.get("ready") else f"it is {phase}")
        events.append((reason or phase, message))
    return events


def _event(subject: Obj, reason: str, message: str, node: str, now_s: float, *, usual: bool) -> Obj:
    metadata = metadata_of(subject)
    now = rfc3339(now_s)
    workload = (metadata.get("labels") or {}).get(LABEL_WORKLOAD)
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {
            "name": f"{metadata['name']}.{int(now_s * 1e6):x}{len(reason):x}",
            "namespace": metadata["namespace"],
            **({"labels": {LABEL_WORKLOAD: workload}} if workload else {}),
        },
        "involvedObject": {
            "apiVersion": subject["apiVersion"],
            "kind": subject["kind"],
            "namespace": metadata["namespace"],
            "name": metadata["name"],
            "uid": metadata.get("uid", ""),
        },
        "type": "Normal" if usual else "Warning",
        "reason": reason,
        "message": message,
        "count": 1,
        "firstTimestamp": now,
        "lastTimestamp": now,
        "source": {"component": "veil-agent", "host": node},
    }


def _last_timestamp(event: Obj) -> str:
    return str(event["lastTimestamp"])
