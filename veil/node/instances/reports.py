"""The node shows Instances as it hears of them: from its controllers, from winners' renewals, from the coordinator.

On the coordinator an Instance object exists because the controllers made it; on a home node it appears with the first report.
Both show the same status. The workload's status is computed here from its Instances, by one pure function.

A node that others coordinate through may hear of much that it does not show: stand-ins do. What a home node shows is what it
hears, so silence is not taken for the last word: after a lease nothing is called running any more.
"""

import logging
from collections.abc import Callable, Iterable
from typing import Literal

from msgspec.structs import replace

from veil.access.departed import owner_has_departed
from veil.identity import peer_id_text
from veil.manifest.ending import WorkOutcome
from veil.manifest.kubernetes.once import is_once
from veil.manifest.kubernetes.pods import is_bare
from veil.manifest.kubernetes.task_pools import is_task
from veil.manifest.values.conditions import StatusCondition, new_condition
from veil.node.instances import once
from veil.node.instances.containers import container_status, still_true
from veil.node.instances.events import USUAL, InstanceEvents
from veil.node.instances.holders import Holders
from veil.node.instances.location import leaf_of, replica_of
from veil.node.instances.permissions import LIKE_FULL, with_permissions
from veil.node.instances.replicas import instances_of, object_of, placed_instances
from veil.node.view import NodeView
from veil.objects.metadata.notes import with_pod_notes
from veil.placement.holder import Holder
from veil.placement.reasons import EVICTED, LISTENING, NODE_LOST, PLACING, STARTING
from veil.placement.settings import LAN, PlacementSettings
from veil.rollout.instance import desired_of, new_instance, observed_of, settles_s
from veil.rollout.names import instance_name
from veil.rollout.pod_identity import SINGLE_POD, changed, heard, is_of_once
from veil.rollout.state import TERMINATING
from veil.rollout.status import departed_status, withheld_status, workload_status
from veil.rollout.surplus import surplus_of
from veil.store.envelopes import envelope_of
from veil.store.objects import ObjectStore, WatchEvent
from veil.store.projection import Projection
from veil.store.rows import ObjectRow
from veil.types import Clock, Digest, Generation, Obj, ObjectId, PeerId, ReplicaKey, rfc3339
from veil.wire.merkle import leaf_hash
from veil.wire.objects import KINDS, Envelope, object_id
from veil.wire.peers.containers import ContainerReport
from veil.wire.peers.status import StatusDetails
from veil.wire.placement.rounds import AnyBound, Bound, InstanceStatus
from veil.wire.steering import SHORT_PLACE_CHARS

log = logging.getLogger(__name__)

SILENT_RENEWALS = 3
"""A replica that is not asked for may miss so many renewals before it is left out: while it ends, its winner says so."""

SHOWS_S = 5.0
"""How often the node asks for every workload whether it shows its Instances: no event reports a change of that."""

EARLY_MAX = 4096
"""How many reasons are kept whose workloads have not arrived here. The oldest goes first."""

Said = tuple[InstanceStatus, AnyBound | None]

LOST = "its node has not reported for a whole lease; if the node is gone, a replica that may run twice is placed again"
REVOKED = "its node lacks the proof that it holds the replica, or is outside the organisations that may run it"


class InstanceReports:
    """Implements placement's ReportPort over the object store. ``shows``: whether Instances of a workload are kept here; of
    others this node does not know how they fare."""

    def __init__(
        self,
        store: ObjectStore,
        projection: Projection,
        clock: Clock,
        *,
        shows: Callable[[ObjectId], bool] = lambda of: True,
        is_home: Callable[[ObjectId], bool] = lambda of: True,
        settings: PlacementSettings = LAN,
    ) -> None:
        self._store = store
        self._projection = projection
        self._view = NodeView(projection, key_epoch=lambda: None)
        self._clock = clock
        self._shows = shows
        self._is_home = is_home
        self.incomplete: set[ReplicaKey] = set()
        """The Pods with ``once`` whose newest status waits for the report of their containers: clients get both together."""
        self.on_incomplete: Callable[[], None] = lambda: None
        self._lease_s = settings.lease_s
        self._silent_s = SILENT_RENEWALS * settings.renew_s
        self._heard_s: dict[tuple[str, str], float] = {}
        self._said: dict[ObjectId, dict[tuple[int, int], Said]] = {}
        self.holders = Holders(self._silent_s)
        self._details: dict[ReplicaKey, StatusDetails] = {}
        """What came with the last status. Nodes of 0.8.0 send none, and are asked for their words and containers."""
        self._words: dict[ReplicaKey, tuple[str, str]] = {}
        """Holds each reason with the winner's words, which serve as its message on nodes that may read them."""
        self._computed: dict[tuple[str, str], list[str]] = {}
        """Holds for each workload's last status its kind, how many Instances had been ready for long enough, and
        the versions of the workload and its Instances."""
        self._due = {_key(one) for one in store.list("Workload")}
        """The workloads whose status may have changed."""
        self._early: dict[ReplicaKey, tuple[InstanceStatus, float]] = {}
        """Holds reasons that came before their workload, each with its time: they show as soon as it is here."""
        self._due_namespaces: set[str] = set()
        for kind in ("Namespace", "Workload", "Instance"):
            store.subscribe(kind, self._changed)
        self.is_writing_status = False
        """True while a workload's status is stored: that change is no reason to compute it again."""
        self.events = InstanceEvents(store, clock)
        self.on_unshown: Callable[[ReplicaKey, InstanceStatus], None] = lambda key, status: None
        """Is told what is said of a replica that has no Instance here, such as a place of a pool."""

    def report(
        self, wanted: ObjectId, generation: Generation, replica: int, status: InstanceStatus, bound: AnyBound | None = None
    ) -> None:
        """Shows a status that makes no node a holder: a coordinator's, or with ``bound`` a home node's copy for a viewer."""
        self._report(ReplicaKey(wanted, generation, replica), status, bound, None)

    def report_held(self, holder: Holder, status: InstanceStatus, details: StatusDetails | None = None) -> None:
        """Shows a holder's status."""
        key = holder.key
        self._report(key, status, holder.bound, details)
        _, bound = self._said.get(key.object_id, {}).get(key[1:], (None, None))
        if bound is not None and bound.leaf == holder.bound.leaf:
            self.holders.put(holder, status)
        else:
            self._details.pop(key, None)

    def unheld(self, key: ReplicaKey, *, is_revoked: bool) -> None:
        """Gives the replica's node nothing more. One whose claim is revoked is not shown either, unless its work has ended."""
        self.holders.remove(key)
        live = self._find(*key) if is_revoked else None
        if live is None or not leaf_of(live) or observed_of(live).has_ended:
            return
        if self._once_pod(live) is not None:
            self._show_on_node(live, replace(once.doubted(live["status"], self._clock.now_s()), message=REVOKED))
        else:
            self._show_lost(live, key.object_id, REVOKED)

    def shown_leaves(self) -> dict[ReplicaKey, Digest]:
        shown = filter(leaf_of, placed_instances(self._store))
        return {replica_of(instance): Digest(bytes.fromhex(leaf_of(instance))) for instance in shown}

    def _report(self, key: ReplicaKey, status: InstanceStatus, bound: AnyBound | None, details: StatusDetails | None) -> None:
        """Of an unknown workload, only the reason why a replica waits is kept for later."""
        (wanted, generation, replica), details_before = key, self._details.pop(key, None)
        self._early.pop(key, None)
        if details is not None:
            self._details[key] = details
        live = self._find(wanted, generation, replica)
        if live is None:
            live = self._create(wanted, generation, replica) if self._shows(wanted) else None
        elif self._said.get(wanted, {}).get((generation, replica)) == (status, bound) and details == details_before:
            self._heard_s[_key(live)] = self._clock.monotonic_s()
            return
        if live is not None and self._once_pod(live) is not None:
            self._report_once(live, key, status, bound)
        elif live is not None and is_of_once(live) and observed_of(live).has_ended and self._is_home(wanted):
            return  # its Pod is gone, and watches have yet to hear how it ended
        elif live is not None:
            self._heard_s[_key(live)] = self._clock.monotonic_s()
            self._show(live, wanted, status, bound)
        else:
            if bound is None and not self._has_arrived(wanted):
                self._early[key] = status, self._clock.monotonic_s()
                if len(self._early) > EARLY_MAX:
                    del self._early[next(iter(self._early))]
            self.on_unshown(key, status)

    def _once_pod(self, instance: Obj) -> Obj | None:
        """Returns the Pod with ``once`` whose present Instance this is, on its home nodes (:mod:`veil.node.instances.once`)."""
        if not is_of_once(instance) or not self._is_home(object_of(instance)):
            return None
        pod = self._store.find("Workload", instance["metadata"]["namespace"], instance["spec"]["workload"])
        return pod if pod and is_once(pod) and desired_of(pod).generation == instance["spec"]["generation"] else None

    def _report_once(self, live: Obj, key: ReplicaKey, status: InstanceStatus, bound: AnyBound | None) -> None:
        shown, of, now_s = live.get("status") or {}, key.object_id, self._clock.monotonic_s()
        if observed_of(live).has_ended:
            return
        if bound is None and "peer" in shown:
            if status.phase == "Succeeded":
                self._show_on_node(live, status)
            elif status.reason != LISTENING and now_s - self._heard_s.get(_key(live), now_s) > self._silent_s:
                self._show_on_node(live, once.doubted(shown, self._clock.now_s()))
        else:
            self._heard_s[_key(live)] = now_s
            if bound is not None and not status.waits:
                if "peer" not in shown:
                    self._show(live, of, InstanceStatus(phase="Pending", reason=STARTING), bound)
                if key in self._details:
                    self._show(self._find(*key) or live, of, status, bound)
                    return
                self._note(of, key[1:], (status, bound))
                self.incomplete.add(key)
                self.on_incomplete()
            elif not once.has_begun(shown):  # a node that has restarted says Pending at first
                self._show(live, of, status, bound)

    def complete(self, key: ReplicaKey, asked: InstanceStatus, containers: Iterable[ContainerReport]) -> None:
        """Shows an incomplete status with the containers that its node reported after it, unless a newer one has come."""
        status, bound = self._said.get(key.object_id, {}).get(key[1:], (None, None))
        if status == asked and (live := self._find(*key)) is not None:
            self._show(live, key.object_id, asked, bound, list(map(container_status, containers)))

    def _release_once(self, live: Obj) -> None:
        """Its node has given it up. Only a Pod that never began gets another one."""
        shown, now_s = live.get("status") or {}, self._clock.now_s()
        if once.has_begun(shown):
            self._show_on_node(live, once.failed(shown, EVICTED, "its node has ended it", now_s))
        else:
            self._show(live, object_of(live), InstanceStatus(phase="Pending", reason=PLACING, observed_s=int(now_s)), None)

    def _show_on_node(self, live: Obj, status: InstanceStatus) -> None:
        """Shows a status that the Pod's node has not sent. The Pod stays on that node."""
        before = live["status"]
        shown = before | plain_status(status, before) | {"containers": still_true(before.get("containers", []), status)}
        _, ready = instance_conditions(status, "", before["conditions"], self._clock.now_s())
        shown["conditions"] = [ready if one["type"] == "Ready" else one for one in before["conditions"]]
        with self._store.batch(hurried=False):
            self.events.changed(self._store.put(live | {"status": shown}), before, shown)
        self._note(object_of(live), (live["spec"]["generation"], live["spec"]["replica"]), (status, None))

    def _lose_once(self, live: Obj, pod: Obj, silent_s: float) -> None:
        shown = live.get("status") or {}
        is_running = "peer" in shown and not observed_of(live).has_ended
        if is_running and silent_s > once.patience_s(pod, self._lease_s, is_doubted=shown["reason"] == NODE_LOST):
            self._show_on_node(live, once.failed(shown, NODE_LOST, once.SILENT, self._clock.now_s()))

    def _has_arrived(self, of: ObjectId) -> bool:
        found = self._workload(of)
        return found is not None and self._store.find("Workload", found[1].namespace, found[1].name) is not None

    def _show_early(self) -> None:
        """Shows the early reasons whose workloads have arrived, and forgets those that are older than a lease."""
        oldest_s = self._clock.monotonic_s() - self._lease_s
        for key, (status, heard_s) in list(self._early.items()):
            if heard_s < oldest_s:
                del self._early[key]
            elif self._has_arrived(key.object_id):
                del self._early[key]
                if self._shows(key.object_id) and self._is_asked_for(key.object_id, key._asdict()):
                    self.report(*key, status)

    def _show(
        self, live: Obj, of: ObjectId, status: InstanceStatus, bound: AnyBound | None, containers: list[Obj] | None = None
    ) -> None:
        before, spec = live.get("status", {}), live["spec"]
        known = live["metadata"].get("annotations") or {}
        if bound is not None and (changes := heard(known, bound.leaf.peer.hex()[-SHORT_PLACE_CHARS:], status)):
            live = {**live, "metadata": {**live["metadata"], "annotations": changed(known, changes)}}
        key = _replica(of, (spec["generation"], spec["replica"]))
        in_full = self._in_full(key, status) if bound is not None else self._with_permissions(live, key, status)
        if bound is not None and status.has_begun and key in self._details:
            containers = list(map(container_status, self._details[key].containers))
        with self._store.batch(hurried=False):
            reported = {"containers": containers} if containers else {}
            shown = self._store.put({**live, "status": self._status(in_full, bound, before) | reported})
            self.events.changed(shown, before, shown["status"])
        self._note(of, (spec["generation"], spec["replica"]), (status, bound))

    def _with_permissions(self, instance: Obj, key: ReplicaKey, status: InstanceStatus) -> InstanceStatus:
        workload = self._store.find("Workload", instance["metadata"]["namespace"], instance["spec"]["workload"])
        return status if workload is None else with_permissions(self._view, key, workload, status)

    def check_permissions(self) -> None:
        """Shows anew the waiting replicas whose permissions have changed: their coordinator's reason stays the same."""
        for of, replicas in list(self._said.items()):
            for numbers, (status, bound) in list(replicas.items()):
                if bound is not None or status.reason not in LIKE_FULL:
                    continue
                live = self._find(*(key := _replica(of, numbers)))
                if live and self._with_permissions(live, key, status).message != live.get("status", {}).get("message"):
                    self._show(live, of, status, None)

    def _note(self, of: ObjectId, one: tuple[int, int], said: Said | None) -> None:
        """Notes what was said of a replica; None forgets it."""
        self.incomplete.discard(key := _replica(of, one))
        replicas = self._said.setdefault(of, {})
        replicas.pop(one, None)
        if said is not None:
            replicas[one] = said
        elif not replicas:
            del self._said[of]
        if said is None or said[1] is None:
            self.holders.remove(key)
            self._details.pop(key, None)

    def note_task(self, run: Obj, is_there: bool) -> None:
        """Notes that the Instance of a task was written or removed. Only what goes wrong with it becomes an Event."""
        self.holders.note_task(run, is_there)
        status = run["status"]
        if is_there and status["reason"] and status["reason"] not in USUAL and not observed_of(run).has_ended:
            self.events.note(run, status["reason"], status["message"], status.get("node", ""), usual=False)

    def said_of(self, wanted: ObjectId) -> dict[tuple[int, int], Said]:
        """Returns what was last said of each replica that is shown, by generation and number."""
        said = self._said.get(wanted, {})
        return {one: (self._in_full(_replica(wanted, one), status), bound) for one, (status, bound) in said.items()}

    def troubled(self) -> dict[ReplicaKey, tuple[PeerId, InstanceStatus]]:
        """Returns the replicas without details that do not run as they should, and their nodes."""
        return self._placed(lambda status: bool(status.reason) and not status.ready and status.reason not in USUAL)

    def explain(self, key: ReplicaKey, reason: str, words: str) -> None:
        """Shows ``words`` for as long as ``reason`` is what its winner says."""
        before, self._words[key] = self._words.get(key), (reason, words)
        status, bound = self._said.get(key.object_id, {}).get((key.generation, key.replica), (None, None))
        live = self._find(*key)
        if live is None or status is None or status.reason != reason or before == (reason, words) or key in self.incomplete:
            return
        if words != live.get("status", {}).get("message"):
            self._show(live, key.object_id, status, bound)
            self.events.note(live, reason, words, live.get("status", {}).get("node", ""), usual=False)

    def begun(self) -> dict[ReplicaKey, tuple[PeerId, InstanceStatus]]:
        """Returns the replicas without details of which a container has started, and their nodes."""
        return self._placed(lambda status: status.has_begun)

    def _placed(self, chosen: Callable[[InstanceStatus], bool]) -> dict[ReplicaKey, tuple[PeerId, InstanceStatus]]:
        return {
            _replica(of, one): (PeerId(bound.leaf.peer), status)
            for of, said in self._said.items()
            for one, (status, bound) in said.items()
            if bound is not None and chosen(status) and _replica(of, one) not in self._details
        }

    def show_containers(self, key: ReplicaKey, peer: PeerId, containers: Iterable[ContainerReport]) -> None:
        """Shows what ``peer`` has reported of a replica's containers, unless that has moved or begun anew meanwhile."""
        status, bound = self._said.get(key.object_id, {}).get((key.generation, key.replica), (None, None))
        live = self._find(*key)
        if live is None or status is None or bound is None or bound.leaf.peer != peer or not status.has_begun:
            return
        before = live.get("status", {})
        with self._store.batch(hurried=False):
            shown = self._store.put({**live, "status": {**before, "containers": list(map(container_status, containers))}})
            self.events.changed(shown, before, shown["status"])

    def _in_full(self, key: ReplicaKey, status: InstanceStatus) -> InstanceStatus:
        if key in self._details:
            return replace(status, message=self._details[key].message or status.message)
        reason, words = self._words.get(key, ("", ""))
        return replace(status, message=words) if reason and reason == status.reason else status

    def gone(self, wanted: ObjectId, generation: Generation, replica: int) -> None:
        """The replica's container is no more, and it is not wanted again."""
        self._words.pop(ReplicaKey(wanted, generation, replica), None)
        self._note(wanted, (generation, replica), None)
        live = self._find(wanted, generation, replica)
        if live is not None and (self._once_pod(live) is None or "deletionTimestamp" in live["metadata"]):
            self._store.delete("Instance", *_key(live))
        elif live is not None and not observed_of(live).has_ended:
            self._release_once(live)

    def drop_unheard(
        self,
        coordinates: Callable[[ObjectId], bool],
        hears: Callable[[ObjectId], bool],
        viewed: Callable[[ReplicaKey], bool] = lambda key: False,
    ) -> None:
        """Drops replicas of other coordinators that no node asks for or reports, and shows none as running that
        was silent for a lease. ``hears``: whether winners renew here. What was shown before this node started has a few
        renewals to be heard in. ``viewed``: whether a home node lists it for this viewer, which hears only of changes."""
        now_s, known = self._clock.monotonic_s(), {}
        unshown = {(of, one) for of, said in self._said.items() for one in said}
        unplaced: set[ObjectId] = set()
        for obj in placed_instances(self._store):
            of, key = object_of(obj), _key(obj)
            known[key] = self._heard_s.get(key, now_s + self._silent_s - self._lease_s)
            unshown.discard((of, one := (obj["spec"]["generation"], obj["spec"]["replica"])))
            if (pod := self._once_pod(obj)) is not None:
                self._lose_once(obj, pod, now_s - known[key])
                continue
            silent_s = now_s - known[key]
            if coordinates(of):
                if silent_s > self._lease_s and self._is_stranded(of, obj):
                    self._show_lost(obj, of)
            elif silent_s > self._silent_s and not self._is_asked_for(of, obj["spec"]) and not viewed(_replica(of, one)):
                self._store.delete("Instance", *key)
                self._note(of, one, None)
            elif silent_s > self._lease_s and hears(of) and "placement" in obj.get("status", {}) and not self._is_final(of, obj):
                self._show_lost(obj, of)
            elif silent_s > self._silent_s and "placement" not in obj.get("status", {}) and hears(of):
                unplaced.add(of)
        for of in unplaced:
            self._drop_surplus(of)
        for of, one in unshown:
            self._note(of, one, None)
        self._heard_s = known
        self._words = {key: words for key, words in self._words.items() if key[1:] in self._said.get(key.object_id, {})}

    def _show_lost(self, live: Obj, of: ObjectId, message: str = LOST) -> None:
        lost = InstanceStatus(phase="Pending", reason=NODE_LOST, message=message, observed_s=int(self._clock.now_s()))
        self._show(live, of, lost, None)

    def _is_stranded(self, of: ObjectId, instance: Obj) -> bool:
        """True if its node has ended it unasked, and no round places it again. The controller leaves what is Terminating."""
        is_ending = instance.get("status", {}).get("phase") == TERMINATING and "deletionTimestamp" not in instance["metadata"]
        return is_ending and not self._is_asked_for(of, instance["spec"])

    def _is_final(self, of: ObjectId, instance: Obj) -> bool:
        """True for an end that no other run can follow."""
        found = self._workload(of) if observed_of(instance).has_ended else None
        return found is not None and found[1].steering.once

    def _drop_surplus(self, of: ObjectId) -> None:
        """Drops the replicas without a node in whose stead higher numbers run. The controller removes them without a report."""
        found = self._workload(of)
        if found is None or (workload := self._store.find("Workload", found[1].namespace, found[1].name)) is None:
            return
        desired, there = desired_of(workload), map(observed_of, instances_of(self._store, of))
        alive = [one for one in there if one.generation == desired.generation and one.phase != TERMINATING]
        for one in surplus_of(desired, alive):
            if not one.is_placed and one.replica < desired.replicas:
                self.gone(of, Generation(one.generation), one.replica)

    def _workload(self, of: ObjectId) -> tuple[ObjectRow, Envelope] | None:
        row = self._projection.object(KINDS["Workload"], of)
        envelope = envelope_of(row) if row is not None and not row.deleting else None
        return (row, envelope) if row is not None and envelope is not None else None

    def _is_asked_for(self, of: ObjectId, spec: Obj) -> bool:
        found = self._workload(of)
        if found is None or found[0].template_generation != spec["generation"] or spec["replica"] >= found[1].replicas:
            return False
        record = found[1].steering.ended
        return record is None or not WorkOutcome(*record).covers(spec["generation"], found[1].replicas)

    def _find(self, wanted: ObjectId, generation: Generation, replica: int) -> Obj | None:
        """Finds an Instance by its name; where the workload's envelope is gone already, by its workload's ID."""
        found = self._workload(wanted)
        if found is not None:
            name = instance_name(found[1].name, generation, replica)
            return self._store.find("Instance", found[1].namespace, name)
        shown = instances_of(self._store, wanted)
        return next((obj for obj in shown if (obj["spec"]["generation"], obj["spec"]["replica"]) == (generation, replica)), None)

    def _create(self, wanted: ObjectId, generation: Generation, replica: int) -> Obj | None:
        found = self._workload(wanted)
        if found is None:
            return None
        workload = self._store.find("Workload", found[1].namespace, found[1].name)
        return None if workload is None else new_instance(workload, generation, replica)

    def _changed(self, event: WatchEvent) -> None:
        obj = event.object
        if is_task(obj):
            return
        if obj["kind"] == "Namespace":
            self._due_namespaces.add(obj["metadata"]["name"])
        elif obj["kind"] == "Instance":
            self._due.add((obj["metadata"]["namespace"], obj["spec"]["workload"]))
        elif not self.is_writing_status:
            self._due.add(_key(obj))

    def check_shown(self) -> bool:
        """Makes the workloads due whose kind of status has changed. Returns True if there are any."""
        turned = [key for key, made_of in self._computed.items() if made_of[0] != self._status_kind(object_id(*key))]
        self._due.update(turned)
        return bool(turned)

    def _status_kind(self, of: ObjectId) -> Literal["departed", "shown", "withheld"]:
        if owner_has_departed(self._projection, of):
            return "departed"
        return "shown" if self._shows(of) else "withheld"

    def refresh_workloads(self) -> None:
        """Recomputes the status of every workload that has changed, or one of whose Instances has."""
        self._show_early()
        while self._due_namespaces:
            self._due.update(map(_key, self._store.list("Workload", self._due_namespaces.pop())))
        for key in sorted(self._due):
            if (workload := self._store.find("Workload", *key)) is None:
                self._computed.pop(key, None)
                for left in [one for one in instances_of(self._store, object_id(*key)) if is_of_once(one) and not is_task(one)]:
                    self.gone(object_id(*key), left["spec"]["generation"], left["spec"]["replica"])
            if workload is None or is_task(workload) or self._refresh(workload):
                self._due.discard(key)

    def _refresh(self, workload: Obj) -> bool:
        """Recomputes one status if it may differ. Returns False while an Instance has yet to be ready for long enough."""
        key, now_s = _key(workload), self._clock.now_s()
        if is_bare(workload["spec"]):
            self._relabel(workload)
        mine, kind = instances_of(self._store, object_id(*key)), self._status_kind(object_id(*key))
        settled = sum(settles_s(workload, obj) <= now_s for obj in mine)
        made_of, version = [kind, str(settled), *map(_version, mine)], _version(workload)
        if self._computed.get(key) != [*made_of, version]:
            uncounted, now = departed_status if kind == "departed" else withheld_status, rfc3339(now_s)
            status = workload_status(workload, mine, now) if kind == "shown" else uncounted(workload, now)
            version = _version(self._write_status(workload, status))
        self._computed[key] = [*made_of, version]
        return settled == len(mine)

    def _relabel(self, pod: Obj) -> None:
        """Gives the Instance of a single Pod its present labels and notes, so that watches of pods report their change."""
        for obj in instances_of(self._store, object_id(*_key(pod))):
            new = new_instance(pod, obj["spec"]["generation"], obj["spec"]["replica"])["metadata"]
            metadata = obj["metadata"] | {"labels": new["labels"]}
            if is_once(pod) and SINGLE_POD not in metadata.get("annotations", ()):  # it was made before the template was read
                metadata["annotations"] = metadata.get("annotations", {}) | new["annotations"]
            if (marked := with_pod_notes(obj | {"metadata": metadata}, pod)) != obj:
                self._store.put(marked)

    def _write_status(self, workload: Obj, status: Obj) -> Obj:
        self.is_writing_status = True
        try:
            with self._store.batch(hurried=False):
                return self._store.put({**workload, "status": status})
        finally:
            self.is_writing_status = False

    def _status(self, status: InstanceStatus, bound: AnyBound | None, before: Obj) -> Obj:
        shown = plain_status(status, before)
        if bound is not None:
            peer = PeerId(bound.leaf.peer)
            node = self._projection.node(peer)
            shown |= {
                "node": node.name if node else "",
                "peer": peer_id_text(peer),
                "placement": {"shard": bound.shard, "leaf": leaf_hash(bound.leaf).hex()},
            }
            if before.get("peer") == shown["peer"] and (containers := still_true(before.get("containers", []), status)):
                shown["containers"] = containers
            if isinstance(bound, Bound):
                shown["placement"] |= {"sequence": bound.sequence, "root": bound.root.hex()}
        placed_by = "" if bound is None else "Appended" if isinstance(bound, Bound) else "Countersigned"
        agreed = None if bound is None else bound.leaf.checked
        shown["conditions"] = instance_conditions(
            status, placed_by, before.get("conditions", []), self._clock.now_s(), agreed=agreed
        )
        return shown


_CHECKED = ("QuorumAgreed", "")
_UNCHECKED = (
    "DecryptionUnchecked",
    "only the minimum number of key holders took part, so a wrong partial decryption would go unnoticed",
)


def plain_status(status: InstanceStatus, before: Obj) -> Obj:
    """Returns the fields of an Instance's status that say how it fares, and not where."""
    shown: Obj = {
        "phase": status.phase,
        "reason": status.reason,
        "message": status.message,
        "restarts": status.restarts,
        "exitCode": status.exit_code,
        "ready": status.ready,
        "observedAt": rfc3339(status.observed_s) if status.observed_s else before.get("observedAt", ""),
    }
    if status.started_s:
        shown["startedAt"] = rfc3339(status.started_s)
    return shown


def instance_conditions(
    status: InstanceStatus, placed_by: str, before: list[StatusCondition], now_s: float, *, agreed: bool | None = None
) -> list[StatusCondition]:
    """Returns an Instance's conditions. ``placed_by`` is empty without a node, and ``agreed`` None without a decision."""
    placed = bool(placed_by)
    wanted = [
        ("Placed", placed, placed_by or status.reason or "Pending", "" if placed else status.message),
        ("Ready", status.ready, status.reason or status.phase, status.message),
    ]
    if agreed is not None:
        wanted.append(("DecryptionChecked", agreed, *(_CHECKED if agreed else _UNCHECKED)))
    return [new_condition(*one, before=before, now=rfc3339(status.observed_s or now_s)) for one in wanted]


def _replica(of: ObjectId, one: tuple[int, int]) -> ReplicaKey:
    return ReplicaKey(of, Generation(one[0]), one[1])


def _version(obj: Obj) -> str:
    return str(obj["metadata"]["resourceVersion"])


def _key(obj: Obj) -> tuple[str, str]:
    return (obj["metadata"]["namespace"], obj["metadata"]["name"])
