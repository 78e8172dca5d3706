"""The node shows Instances as it hears of them: from its controllers, from winners' renewals, from the coordinator.

On the coordinator an Instance object exists because the controllers made it; on a home node it appears with the first report.
Both show the same status. The workload's status is computed here from its Instances, by one pure function.

A coordinator's deputy also hears of replicas that it does not show. A home node knows only what it hears, so it stops showing a
replica as running after a whole lease without a report.
"""

import logging
from collections import OrderedDict
from collections.abc import Callable, Iterable
from itertools import takewhile
from typing import Literal, NamedTuple

from msgspec.structs import replace

from veil.base.bounded_dict import BoundedDict
from veil.base.identity import peer_id_text
from veil.base.types import Clock, Digest, Generation, Obj, ObjectId, PeerId, ReplicaKey, rfc3339
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.pods import is_bare
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.values.conditions import StatusCondition, new_condition
from veil.model.rollout.instance import desired_of, new_instance, observed_of, settles_s
from veil.model.rollout.names import instance_name
from veil.model.rollout.pod_identity import SINGLE_POD, changed, changes_after_report, is_of_once
from veil.model.rollout.state import TERMINATING
from veil.model.rollout.status import departed_status, withheld_status, workload_status
from veil.model.rollout.surplus import surplus_of
from veil.model.store.envelopes import envelope_of
from veil.model.store.groups import Name
from veil.model.store.names import find_stored, object_of
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.merkle import leaf_hash
from veil.model.wire.objects import KINDS, Envelope
from veil.model.wire.peers.containers import ContainerReport
from veil.model.wire.peers.status import StatusDetails
from veil.model.wire.placement.rounds import AnyBound, Bound, InstanceStatus, Leaf
from veil.model.wire.steering import SHORT_PLACE_CHARS
from veil.node.instances import once
from veil.node.instances.changes import Among
from veil.node.instances.containers import carry_over_containers, container_status
from veil.node.instances.ended_claims import EndedClaims
from veil.node.instances.events import USUAL, InstanceEvents
from veil.node.instances.former_holders import FormerHolders
from veil.node.instances.holders import Holders
from veil.node.instances.location import leaf_of, replica_of
from veil.node.instances.permissions import LIKE_FULL, with_permissions
from veil.node.instances.replicas import instances_of, placed_instances, stored_workloads, without_deletion
from veil.node.view import NodeView
from veil.secrecy.access.departed import owner_has_departed
from veil.secrecy.objects.metadata.notes import with_pod_notes
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.log.takeovers import has_no_round
from veil.secrecy.placement.reasons import EVICTED, LISTENING, NODE_LOST, PLACING, STARTING
from veil.secrecy.placement.rules.eligibility import find_workload, keeps_finished
from veil.secrecy.placement.settings import LAN, PlacementSettings

log = logging.getLogger(__name__)

SILENT_RENEWALS = 3
"""How many renewals an unwanted replica may miss before its Instance is dropped. Its winner reports it while it ends."""

SHOWS_S = 5.0
"""How often the node looks whether it has begun or ceased to show a workload's Instances."""

EARLY_MAX = 4096
"""How many statuses of unplaced replicas are kept while this node has not read their workloads. The oldest goes first."""

LastReport = tuple[InstanceStatus, AnyBound | None]


class _Repeat(NamedTuple):
    """Holds a holder's report that changes nothing if it comes again, and the name of the Instance that shows it."""

    holder: Holder
    status: InstanceStatus
    details: StatusDetails | None
    name: Name


LOST = "its node has not reported for a whole lease; if the node is gone, a replica that may run twice is placed again"
REVOKED = "its node lacks the proof that it holds the replica, or is outside the organisations that may run it"


class InstanceReports:
    """Implements placement's ReportPort over the object store.

    ``shows`` says whether this node keeps a workload's Instances. The workload has a status only if it also ``may_view`` them.
    """

    def __init__(
        self,
        store: ObjectStore,
        projection: Projection,
        clock: Clock,
        *,
        shows: Callable[[ObjectId], bool] = lambda workload_id: True,
        may_view: Callable[[ObjectId], bool] = lambda workload_id: True,
        is_home: Callable[[ObjectId], bool] = lambda workload_id: True,
        settings: PlacementSettings = LAN,
    ) -> None:
        self._store = store
        self._projection = projection
        self._view = NodeView(projection, key_epoch=lambda: None)
        self._clock = clock
        self._shows = shows
        self._may_view = may_view
        self._is_home = is_home
        self.incomplete: set[ReplicaKey] = set()
        """The Pods with ``once`` whose newest status waits for the report of their containers: clients get both together."""
        self.on_incomplete: Callable[[], None] = lambda: None
        self._lease_s = settings.lease_s
        self._silent_s = SILENT_RENEWALS * settings.renew_s
        self._heard_s = OrderedDict[Name, float]()
        """When each Instance was last reported. The silent ones come first."""
        self._last_reports: dict[ObjectId, dict[tuple[int, int], LastReport]] = {}
        self.holders = Holders(self._silent_s)
        self._waiting_for_room: dict[ReplicaKey, InstanceStatus] = {}
        """The last reports that name no node, and have a reason of LIKE_FULL."""
        self._repeats: dict[ObjectId, dict[ReplicaKey, _Repeat]] = {}
        """A workload's entries end when it or an Instance comes or goes, and when a report or a holder changes."""
        self.holders.subscribe(self._forget_repeats)
        self.ended_claims = EndedClaims(store, projection)
        self.former_holders = FormerHolders(
            store, self.holders, self.ended_claims, clock, is_home=is_home, lease_s=settings.lease_s
        )
        self._details: dict[ReplicaKey, StatusDetails] = {}
        """The details that came with each last status. A signed renewal has none, so its sender is asked for them."""
        self._may_lack_details: dict[ReplicaKey, None] = {}
        """Includes every placed replica that is not in ``_details``."""
        self._failure_details: dict[ReplicaKey, tuple[str, str]] = {}
        """Holds each reason with the winner's error text, which serves as its message on nodes that may read it."""
        self._status_inputs: dict[tuple[str, str], list[str]] = {}
        """Holds for each workload's last status its kind, how many Instances had been ready for long enough, and
        the versions of the workload and its Instances."""
        self._due = {_full_name(workload) for workload in store.list("Workload")}
        """The workloads whose status may have changed."""
        self._early_reports = BoundedDict[ReplicaKey, tuple[InstanceStatus, float]](EARLY_MAX)
        """Holds reasons that came before their workload, each with its time: they show as soon as it is here."""
        self._due_namespaces: set[str] = set()
        for kind in ("Namespace", "Workload", "Instance"):
            store.subscribe(kind, self._on_store_event)
        self.is_writing_status = False
        """True while a workload's status is stored: that change is no reason to compute it again."""
        self.events = InstanceEvents(store, clock)
        self.on_unshown: Callable[[ReplicaKey, InstanceStatus], None] = lambda key, status: None
        """Is called with the status of a replica that has no Instance here, such as a place of a pool."""

    def report(
        self, workload_id: ObjectId, generation: Generation, replica: int, status: InstanceStatus, bound: AnyBound | None = None
    ) -> None:
        """Shows a status without recording a holder. It is a coordinator's, or with ``bound`` a home node's copy for a viewer."""
        self._report(ReplicaKey(workload_id, generation, replica), status, bound, None)

    def report_held(self, holder: Holder, status: InstanceStatus, details: StatusDetails | None = None) -> None:
        """Shows a holder's status. A former holder's replica shows as not ready, so that the controller still ends it."""
        key = holder.key
        repeat = self._repeats.get(key.object_id, {}).get(key)
        if repeat is not None and repeat.holder is holder and repeat.status is status and repeat.details is details:
            self._hear(repeat.name)
            return
        if self.former_holders.has(holder, status):
            self._report(key, replace(status, ready=False), holder.bound, details)
            self.holders.remove(key)
            return
        unchanged = self._report(key, status, holder.bound, details)
        _, bound = self._last_reports.get(key.object_id, {}).get(key[1:], (None, None))
        if bound is not None and bound.leaf == holder.bound.leaf:
            self.holders.put(holder, status)
        else:
            self._details.pop(key, None)
            self._may_lack_details[key] = None
        if unchanged is not None:
            self._repeats.setdefault(key.object_id, {})[key] = _Repeat(holder, status, details, unchanged)

    def _forget_repeats(self, workload_id: ObjectId) -> None:
        self._repeats.pop(workload_id, None)

    def _hear(self, instance: Name) -> None:
        self._heard_s[instance] = self._clock.monotonic_s()
        self._heard_s.move_to_end(instance)

    def unheld(self, key: ReplicaKey, *, is_revoked: bool) -> None:
        """Removes the replica's holder. If its claim is revoked, the Instance shows as lost, unless its work has ended."""
        self.holders.remove(key)
        instance = self._find(*key) if is_revoked else None
        if instance is None or not leaf_of(instance) or observed_of(instance).has_ended:
            return
        if self._once_pod(instance) is not None:
            self._show_on_node(instance, replace(once.doubtful_status(instance["status"], self._clock.now_s()), message=REVOKED))
        else:
            self._show_lost(instance, key.object_id, REVOKED)

    def shown_leaves(self) -> dict[ReplicaKey, Digest]:
        placed = filter(leaf_of, placed_instances(self._store))
        return {replica_of(instance): Digest(bytes.fromhex(leaf_of(instance))) for instance in placed}

    def _report(
        self, key: ReplicaKey, status: InstanceStatus, bound: AnyBound | None, details: StatusDetails | None
    ) -> Name | None:
        """Shows a status, and returns the Instance's name if it has shown the same before.

        If the workload is not here yet, only the status of a replica without a node is kept for later.
        """
        (workload_id, generation, replica) = key
        if status.phase == "Pending" and self._cannot_wait(key):
            return None
        details_before = self._details.pop(key, None)
        self._early_reports.pop(key, None)
        if details is not None:
            self._details[key] = details
        else:
            self._may_lack_details[key] = None
        instance = self._find(workload_id, generation, replica)
        is_deleted = instance is not None and "deletionTimestamp" in instance["metadata"]
        if instance is not None and is_deleted and status.has_ended and keeps_finished(self._view, key):
            instance = self._store.put(without_deletion(instance))  # the controller took it for one that still runs
        if instance is None:
            instance = self._create(workload_id, generation, replica) if self._shows(workload_id) else None
        elif self._last_reports.get(workload_id, {}).get((generation, replica)) == (status, bound) and details == details_before:
            self._hear(_full_name(instance))
            return _full_name(instance)
        self._forget_repeats(workload_id)
        if instance is not None and self._once_pod(instance) is not None:
            self._report_once(instance, key, status, bound)
        elif instance is not None and is_of_once(instance) and observed_of(instance).has_ended and self._is_home(workload_id):
            return None  # its Pod is gone, and watches have yet to hear how it ended
        elif instance is not None:
            self._hear(_full_name(instance))
            self._show(instance, workload_id, status, bound)
        else:
            if bound is None and not self._has_arrived(workload_id):
                self._early_reports[key] = status, self._clock.monotonic_s()
            self.on_unshown(key, status)
        return None

    def _cannot_wait(self, key: ReplicaKey) -> bool:
        """True if the chain says that the replica's work is over, and no Instance shows it as unfinished.

        A node that has restarted says Pending at first. The controller would then remove the Instance, and with it the logs.
        """
        if not self._is_over(key.object_id, key.generation):
            return False
        instance = self._find(*key)
        return instance is None or observed_of(instance).has_ended

    def _once_pod(self, instance: Obj) -> Obj | None:
        """Returns the Pod with ``once`` whose present Instance this is, on its home nodes (:mod:`veil.node.instances.once`)."""
        if not is_of_once(instance) or not self._is_home(object_of(instance)):
            return None
        pod = self._store.find("Workload", instance["metadata"]["namespace"], instance["spec"]["workload"])
        return pod if pod and is_once(pod) and desired_of(pod).generation == instance["spec"]["generation"] else None

    def _report_once(self, instance: Obj, key: ReplicaKey, status: InstanceStatus, bound: AnyBound | None) -> None:
        current = instance.get("status") or {}
        workload_id = key.object_id
        now_s = self._clock.monotonic_s()
        if observed_of(instance).has_ended:
            return
        if bound is None and "peer" in current:
            if status.phase == "Succeeded":
                self._show_on_node(instance, status)
            elif status.reason != LISTENING and now_s - self._heard_s.get(_full_name(instance), now_s) > self._silent_s:
                self._show_on_node(instance, once.doubtful_status(current, self._clock.now_s()))
        else:
            self._hear(_full_name(instance))
            if bound is not None and not status.waits:
                if "peer" not in current:
                    self._show(instance, workload_id, InstanceStatus(phase="Pending", reason=STARTING), bound)
                if key in self._details:
                    self._show(self._find(*key) or instance, workload_id, status, bound)
                    return
                self._remember_report(workload_id, key[1:], (status, bound))
                self.incomplete.add(key)
                self.on_incomplete()
            elif not once.has_begun(current):  # a node that has restarted says Pending at first
                self._show(instance, workload_id, status, bound)

    def complete(self, key: ReplicaKey, asked: InstanceStatus, containers: Iterable[ContainerReport]) -> None:
        """Shows the status ``asked`` with the containers that its node has since reported, unless a newer one has come."""
        status, bound = self._last_reports.get(key.object_id, {}).get(key[1:], (None, None))
        if status == asked and (instance := self._find(*key)) is not None:
            self._show(instance, key.object_id, asked, bound, list(map(container_status, containers)))

    def _release_once(self, instance: Obj) -> None:
        """Handles a Pod with ``once`` that its node has given up. It gets another node only if it never started."""
        current = instance.get("status") or {}
        now_s = self._clock.now_s()
        if once.has_begun(current):
            self._show_on_node(instance, once.failed_status(current, EVICTED, "its node has ended it", now_s))
        else:
            self._show(
                instance, object_of(instance), InstanceStatus(phase="Pending", reason=PLACING, observed_s=int(now_s)), None
            )

    def _show_on_node(self, instance: Obj, status: InstanceStatus, bound: AnyBound | None = None) -> None:
        """Shows a status that the Pod's node has not sent. The Pod stays on that node, and with ``bound`` keeps its holder."""
        before = instance["status"]
        after = (
            before | plain_status(status, before) | {"containers": carry_over_containers(before.get("containers", []), status)}
        )
        _, ready = instance_conditions(status, "", before["conditions"], self._clock.now_s())
        after["conditions"] = [ready if condition["type"] == "Ready" else condition for condition in before["conditions"]]
        with self._store.batch(hurried=False):
            self.events.note_change(self._store.put(instance | {"status": after}), before, after)
        self._remember_report(object_of(instance), (instance["spec"]["generation"], instance["spec"]["replica"]), (status, bound))

    def _lose_once(self, instance: Obj, pod: Obj, silent_s: float) -> None:
        current = instance.get("status") or {}
        is_running = "peer" in current and not observed_of(instance).has_ended
        if is_running and silent_s > once.patience_s(pod, self._lease_s, is_doubted=current["reason"] == NODE_LOST):
            self._show_on_node(instance, once.failed_status(current, NODE_LOST, once.SILENT, self._clock.now_s()))

    def _has_arrived(self, workload_id: ObjectId) -> bool:
        envelope = self._workload_envelope(workload_id)
        return envelope is not None and find_stored(self._store, envelope) is not None

    def _show_early(self) -> None:
        """Shows the statuses that came before their workloads, once these are here. Forgets those that are older than a lease."""
        oldest_s = self._clock.monotonic_s() - self._lease_s
        for key, (status, heard_s) in list(self._early_reports.items()):
            if heard_s < oldest_s:
                del self._early_reports[key]
            elif self._has_arrived(key.object_id):
                del self._early_reports[key]
                if self._shows(key.object_id) and self._is_asked_for(key.object_id, key._asdict()):
                    self.report(*key, status)

    def _show(
        self,
        instance: Obj,
        workload_id: ObjectId,
        status: InstanceStatus,
        bound: AnyBound | None,
        containers: list[Obj] | None = None,
    ) -> None:
        before = instance.get("status", {})
        spec = instance["spec"]
        annotations = instance["metadata"].get("annotations") or {}
        if bound is not None and (
            changes := changes_after_report(annotations, bound.leaf.peer.hex()[-SHORT_PLACE_CHARS:], status)
        ):
            instance = {**instance, "metadata": {**instance["metadata"], "annotations": changed(annotations, changes)}}
        key = _replica_key(workload_id, (spec["generation"], spec["replica"]))
        full_status = self._with_full_message(key, status) if bound is not None else self._with_permissions(instance, key, status)
        if bound is not None and status.has_begun and key in self._details:
            containers = list(map(container_status, self._details[key].containers))
        with self._store.batch(hurried=False):
            reported = {"containers": containers} if containers else {}
            stored = self._store.put({**instance, "status": self._build_status(full_status, bound, before) | reported})
            self.events.note_change(stored, before, stored["status"])
        self._remember_report(workload_id, (spec["generation"], spec["replica"]), (status, bound))

    def _with_permissions(self, instance: Obj, key: ReplicaKey, status: InstanceStatus) -> InstanceStatus:
        workload = self._store.find("Workload", instance["metadata"]["namespace"], instance["spec"]["workload"])
        return status if workload is None else with_permissions(self._view, key, workload, status)

    def check_permissions(self) -> None:
        """Updates the waiting replicas whose needed permissions have changed, since their coordinator's reason stays the same."""
        for key, status in list(self._waiting_for_room.items()):
            instance = self._find(*key)
            if instance and self._with_permissions(instance, key, status).message != instance.get("status", {}).get("message"):
                self._show(instance, key.object_id, status, None)

    def _remember_report(self, workload_id: ObjectId, numbers: tuple[int, int], report: LastReport | None) -> None:
        """Remembers the last report of the replica with this generation and number; None forgets it."""
        self.incomplete.discard(key := _replica_key(workload_id, numbers))
        self._forget_repeats(workload_id)
        replicas = self._last_reports.setdefault(workload_id, {})
        replicas.pop(numbers, None)
        if report is not None:
            replicas[numbers] = report
        elif not replicas:
            del self._last_reports[workload_id]
        self._waiting_for_room.pop(key, None)
        if report is not None and report[1] is None and report[0].reason in LIKE_FULL:
            self._waiting_for_room[key] = report[0]
        if report is None or report[1] is None:
            self.holders.remove(key)
            self._details.pop(key, None)

    def note_task(self, run: Obj, exists: bool) -> None:
        """Notes that the Instance of a task was written or removed. Only what goes wrong with it becomes an Event."""
        self.holders.note_task(run, exists)
        status = run["status"]
        if exists and status["reason"] and status["reason"] not in USUAL and not observed_of(run).has_ended:
            self.events.note(run, status["reason"], status["message"], status.get("node", ""), usual=False)

    def last_reports_of(self, workload_id: ObjectId) -> dict[tuple[int, int], LastReport]:
        """Returns the last report of each replica that is shown, by generation and number."""
        reports = self._last_reports.get(workload_id, {})
        return {
            numbers: (self._with_full_message(_replica_key(workload_id, numbers), status), bound)
            for numbers, (status, bound) in reports.items()
        }

    def failing_replicas(self) -> dict[ReplicaKey, tuple[PeerId, InstanceStatus]]:
        """Returns the failing replicas whose status came without StatusDetails, and their nodes."""
        return self._placed_without_details(
            lambda status: bool(status.reason) and not status.ready and status.reason not in USUAL
        )

    def explain(self, key: ReplicaKey, reason: str, words: str) -> None:
        """Shows the error text ``words`` as the replica's message, for as long as its winner reports ``reason``."""
        before = self._failure_details.get(key)
        self._failure_details[key] = (reason, words)
        status, bound = self._last_reports.get(key.object_id, {}).get((key.generation, key.replica), (None, None))
        instance = self._find(*key)
        if instance is None or status is None or status.reason != reason or before == (reason, words) or key in self.incomplete:
            return
        if words != instance.get("status", {}).get("message"):
            self._show(instance, key.object_id, status, bound)
            self.events.note(instance, reason, words, instance.get("status", {}).get("node", ""), usual=False)

    def started_replicas(self) -> dict[ReplicaKey, tuple[PeerId, InstanceStatus]]:
        """Returns the started replicas whose status came without StatusDetails, and their nodes."""
        return self._placed_without_details(lambda status: status.has_begun)

    def _placed_without_details(
        self, matches: Callable[[InstanceStatus], bool]
    ) -> dict[ReplicaKey, tuple[PeerId, InstanceStatus]]:
        placed = {}
        for key in list(self._may_lack_details):
            status, bound = self._last_reports.get(key.object_id, {}).get(key[1:], (None, None))
            if status is None or bound is None or key in self._details:
                del self._may_lack_details[key]
            elif matches(status):
                placed[key] = PeerId(bound.leaf.peer), status
        return placed

    def show_containers(self, key: ReplicaKey, peer: PeerId, containers: Iterable[ContainerReport]) -> None:
        """Shows what ``peer`` has reported of a replica's containers, unless the replica has moved or restarted meanwhile."""
        status, bound = self._last_reports.get(key.object_id, {}).get((key.generation, key.replica), (None, None))
        instance = self._find(*key)
        if instance is None or status is None or bound is None or bound.leaf.peer != peer or not status.has_begun:
            return
        before = instance.get("status", {})
        with self._store.batch(hurried=False):
            stored = self._store.put({**instance, "status": {**before, "containers": list(map(container_status, containers))}})
            self.events.note_change(stored, before, stored["status"])

    def _with_full_message(self, key: ReplicaKey, status: InstanceStatus) -> InstanceStatus:
        if key in self._details:
            return replace(status, message=self._details[key].message or status.message)
        reason, words = self._failure_details.get(key, ("", ""))
        return replace(status, message=words) if reason and reason == status.reason else status

    def on_gone(self, workload_id: ObjectId, generation: Generation, replica: int) -> None:
        """Forgets a replica whose containers are gone, and that is not wanted again."""
        self._failure_details.pop(ReplicaKey(workload_id, generation, replica), None)
        self._remember_report(workload_id, (generation, replica), None)
        instance = self._find(workload_id, generation, replica)
        if instance is not None and (self._once_pod(instance) is None or "deletionTimestamp" in instance["metadata"]):
            self._store.delete("Instance", *_full_name(instance))
        elif instance is not None and not observed_of(instance).has_ended:
            self._release_once(instance)

    def drop_unheard(
        self,
        coordinates: Callable[[ObjectId], bool],
        hears: Callable[[ObjectId], bool],
        viewed: Callable[[ReplicaKey], bool] = lambda key: False,
        among: Among = None,
    ) -> None:
        """Drops silent replicas that no workload asks for, and shows others as lost after a lease of silence.

        ``hears`` says whether a workload's winners renew here. ``viewed`` says whether a home node lists the replica for this
        viewer, which hears only of changes. An Instance from before this node's start gets a few renewals to be heard in.
        """
        now_s = self._clock.monotonic_s()
        self._follow_instances(among, now_s)
        unplaced: set[ObjectId] = set()
        for key, silent_s in self._silences(now_s):
            if (obj := self._store.find("Instance", *key)) is None:
                del self._heard_s[key]
                continue
            workload_id = object_of(obj)
            numbers = obj["spec"]["generation"], obj["spec"]["replica"]
            if (pod := self._once_pod(obj)) is not None:
                self._lose_once(obj, pod, silent_s)
                continue
            if observed_of(obj).has_ended and self._is_over(workload_id, obj["spec"]["generation"]) and hears(workload_id):
                continue  # a finished Pod outlasts its node's absence, as in Kubernetes
            if coordinates(workload_id):
                if silent_s > self._lease_s and self._is_stranded(workload_id, obj):
                    self._show_lost(obj, workload_id)
                elif "deletionTimestamp" in obj["metadata"] and obj.get("status", {}).get("phase") == "Running":
                    self._show_terminating(obj)
            elif (
                silent_s > self._silent_s
                and not self._is_asked_for(workload_id, obj["spec"])
                and not viewed(_replica_key(workload_id, numbers))
            ):
                self._store.delete("Instance", *key)
                self._remember_report(workload_id, numbers, None)
            elif (
                silent_s > self._lease_s
                and hears(workload_id)
                and "placement" in obj.get("status", {})
                and not self._is_final(workload_id, obj)
            ):
                self._show_lost(obj, workload_id)
            elif silent_s > self._silent_s and "placement" not in obj.get("status", {}) and hears(workload_id):
                unplaced.add(workload_id)
        for workload_id in unplaced:
            self._drop_surplus(workload_id)
        self._failure_details = {
            key: words for key, words in self._failure_details.items() if key[1:] in self._last_reports.get(key.object_id, {})
        }

    def _follow_instances(self, among: Among, now_s: float) -> None:
        """Begins to count the silence of new Instances, and forgets the reports on those that are gone."""
        workloads = self._last_reports if among is None else among
        unshown = {(workload_id, numbers) for workload_id in workloads for numbers in self._last_reports.get(workload_id, ())}
        for obj in placed_instances(self._store, among):
            unshown.discard((object_of(obj), (obj["spec"]["generation"], obj["spec"]["replica"])))
            if (name := _full_name(obj)) not in self._heard_s:
                self._heard_s[name] = now_s + self._silent_s - self._lease_s
                self._heard_s.move_to_end(name, last=False)
        for workload_id, numbers in unshown:
            self._remember_report(workload_id, numbers, None)

    def _silences(self, now_s: float) -> list[tuple[Name, float]]:
        """Returns the Instances that have missed some renewals or were never heard, each with the length of its silence."""
        latest_s = max(now_s - self._silent_s, now_s + self._silent_s - self._lease_s)
        silent = takewhile(lambda name: self._heard_s[name] <= latest_s, self._heard_s)
        return [(name, now_s - self._heard_s[name]) for name in sorted(silent)]

    def _show_lost(self, instance: Obj, workload_id: ObjectId, message: str = LOST) -> None:
        lost = InstanceStatus(phase="Pending", reason=NODE_LOST, message=message, observed_s=int(self._clock.now_s()))
        self._show(instance, workload_id, lost, None)

    def _show_terminating(self, instance: Obj) -> None:
        """Shows that a removed replica ends. Its coordinator shows no report of it, and keeps its Instance while cut off."""
        key = replica_of(instance)
        _, bound = self._last_reports.get(key.object_id, {}).get(key[1:], (None, None))
        status = InstanceStatus(phase="Terminating", restarts=instance["status"]["restarts"], observed_s=int(self._clock.now_s()))
        self._show_on_node(instance, status, bound)

    def _is_stranded(self, workload_id: ObjectId, instance: Obj) -> bool:
        """True if the Instance's node has ended it unasked, and no round places it again.

        The controller does not remove an Instance that is Terminating.
        """
        is_ending = instance.get("status", {}).get("phase") == TERMINATING and "deletionTimestamp" not in instance["metadata"]
        return is_ending and not self._is_asked_for(workload_id, instance["spec"])

    def _is_final(self, workload_id: ObjectId, instance: Obj) -> bool:
        """True if the Instance has ended and its workload has ``once``, so that no other run can follow."""
        envelope = self._workload_envelope(workload_id) if observed_of(instance).has_ended else None
        return envelope is not None and envelope.steering.once

    def _drop_surplus(self, workload_id: ObjectId) -> None:
        """Drops unplaced replicas that higher numbers have replaced. The controller removes them without a report."""
        envelope = self._workload_envelope(workload_id)
        if envelope is None or (workload := find_stored(self._store, envelope)) is None:
            return
        desired = desired_of(workload)
        instances = map(observed_of, instances_of(self._store, workload_id))
        alive = [
            observed for observed in instances if observed.generation == desired.generation and observed.phase != TERMINATING
        ]
        for observed in surplus_of(desired, alive):
            if not observed.is_placed and observed.replica < desired.replicas:
                self.on_gone(workload_id, Generation(observed.generation), observed.replica)

    def _workload_envelope(self, workload_id: ObjectId) -> Envelope | None:
        return _live_envelope(self._projection.object(KINDS["Workload"], workload_id))

    def _is_asked_for(self, workload_id: ObjectId, spec: Obj) -> bool:
        row = self._projection.object(KINDS["Workload"], workload_id)
        envelope = _live_envelope(row)
        if row is None or envelope is None:
            return False
        if row.template_generation != spec["generation"] or spec["replica"] >= envelope.replicas:
            return False
        return not self._is_over(workload_id, spec["generation"])

    def _is_over(self, workload_id: ObjectId, generation: int) -> bool:
        """True if the chain has the end of the work, and ``generation`` is that of its present template."""
        workload = find_workload(self._view, workload_id)
        return workload is not None and workload.generation == generation and workload.has_ended

    def _find(self, workload_id: ObjectId, generation: Generation, replica: int) -> Obj | None:
        """Finds an Instance by its name; where the workload's envelope is gone already, by its workload's ID."""
        envelope = self._workload_envelope(workload_id)
        if envelope is not None:
            workload = find_stored(self._store, envelope)
            name = instance_name(workload["metadata"]["name"] if workload else envelope.name, generation, replica)
            return self._store.find("Instance", envelope.namespace, name)
        instances = instances_of(self._store, workload_id)
        return next(
            (obj for obj in instances if (obj["spec"]["generation"], obj["spec"]["replica"]) == (generation, replica)), None
        )

    def _create(self, workload_id: ObjectId, generation: Generation, replica: int) -> Obj | None:
        envelope = self._workload_envelope(workload_id)
        if envelope is None:
            return None
        workload = find_stored(self._store, envelope)
        return None if workload is None else new_instance(workload, generation, replica)

    def _on_store_event(self, event: WatchEvent) -> None:
        obj = event.object
        if is_task(obj):
            return
        if obj["kind"] == "Namespace":
            self._due_namespaces.add(obj["metadata"]["name"])
            return
        if event.type != "MODIFIED":
            self._forget_repeats(object_of(obj))
        if obj["kind"] == "Instance":
            self._due.add((obj["metadata"]["namespace"], obj["spec"]["workload"]))
        elif not self.is_writing_status:
            self._due.add(_full_name(obj))

    def check_shown(self, among: Among = None) -> bool:
        """Marks for a refresh the workloads whose status changes between shown, withheld and departed. True if there are any."""
        outdated = []
        for workload in stored_workloads(self._store, among):
            inputs = self._status_inputs.get(_full_name(workload))
            if inputs is not None and inputs[0] != self._status_kind(object_of(workload)):
                outdated.append(_full_name(workload))
        self._due.update(outdated)
        return bool(outdated)

    def _id_of(self, workload: tuple[str, str]) -> ObjectId:
        stored = self._store.find("Workload", *workload)
        return object_of(stored) if stored is not None else self._projection.names.id_of("Workload", *workload)

    def _status_kind(self, workload_id: ObjectId) -> Literal["departed", "shown", "withheld"]:
        if owner_has_departed(self._projection, workload_id):
            return "departed"
        return "shown" if self._shows(workload_id) and self._may_view(workload_id) else "withheld"

    def refresh_workloads(self) -> None:
        """Recomputes the status of every workload that has changed, or one of whose Instances has."""
        self._show_early()
        while self._due_namespaces:
            self._due.update(map(_full_name, self._store.list("Workload", self._due_namespaces.pop())))
        for key in sorted(self._due):
            if (workload := self._store.find("Workload", *key)) is None:
                self._status_inputs.pop(key, None)
                for orphan in [
                    obj for obj in instances_of(self._store, self._id_of(key)) if is_of_once(obj) and not is_task(obj)
                ]:
                    if orphan["spec"]["workload"] == key[1]:  # or it has moved from its alias to its name
                        self.on_gone(*replica_of(orphan))
            if workload is None or is_task(workload) or self._refresh(workload):
                self._due.discard(key)

    def _refresh(self, workload: Obj) -> bool:
        """Recomputes one status if it may differ. Returns False while an Instance has yet to be ready for long enough."""
        key = _full_name(workload)
        now_s = self._clock.now_s()
        if is_bare(workload["spec"]):
            self._relabel(workload)
        instances = instances_of(self._store, object_of(workload))
        kind = self._status_kind(object_of(workload))
        settled = sum(settles_s(workload, obj) <= now_s for obj in instances)
        inputs = [kind, str(settled), *map(_version, instances)]
        version = _version(workload)
        if self._status_inputs.get(key) != [*inputs, version]:
            uncounted = departed_status if kind == "departed" else withheld_status
            now = rfc3339(now_s)
            status = workload_status(workload, instances, now) if kind == "shown" else uncounted(workload, now)
            version = _version(self._write_status(workload, status))
        self._status_inputs[key] = [*inputs, version]
        return settled == len(instances)

    def _relabel(self, pod: Obj) -> None:
        """Gives the Instance of a single Pod its present labels and notes, so that watches of pods report their change."""
        for obj in instances_of(self._store, object_of(pod)):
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

    def _build_status(self, status: InstanceStatus, bound: AnyBound | None, before: Obj) -> Obj:
        fields = plain_status(status, before)
        if bound is not None:
            peer = PeerId(bound.leaf.peer)
            node = self._projection.node(peer)
            fields |= {
                "node": node.name if node else "",
                "peer": peer_id_text(peer),
                "placement": {"shard": bound.shard, "leaf": leaf_hash(bound.leaf).hex()},
            }
            if before.get("peer") == fields["peer"] and (
                containers := carry_over_containers(before.get("containers", []), status)
            ):
                fields["containers"] = containers
            if isinstance(bound, Bound):
                fields["placement"] |= {"sequence": bound.sequence, "root": bound.root.hex()}
        placed_by = "" if bound is None else "Appended" if isinstance(bound, Bound) else "Countersigned"
        fields["conditions"] = instance_conditions(
            status, placed_by, before.get("conditions", []), self._clock.now_s(), leaf=bound.leaf if bound else None
        )
        return fields


_CHECKED = ("QuorumAgreed", "")
_NO_DECISION = ("NoDecision", "it went to a node of its owner or took over a place, so nothing was decrypted")
_UNCHECKED = (
    "DecryptionUnchecked",
    "only the minimum number of key holders took part, so a wrong partial decryption would go unnoticed",
)


def plain_status(status: InstanceStatus, before: Obj) -> Obj:
    """Returns the fields of an Instance's status that do not concern its placement."""
    fields: Obj = {
        "phase": status.phase,
        "reason": status.reason,
        "message": status.message,
        "restarts": status.restarts,
        "exitCode": status.exit_code,
        "ready": status.ready,
        "observedAt": rfc3339(status.observed_s) if status.observed_s else before.get("observedAt", ""),
    }
    if status.started_s:
        fields["startedAt"] = rfc3339(status.started_s)
    return fields


def instance_conditions(
    status: InstanceStatus, placed_by: str, before: list[StatusCondition], now_s: float, *, leaf: Leaf | None = None
) -> list[StatusCondition]:
    """Returns an Instance's conditions. Without a node ``placed_by`` is empty, and there is no ``leaf``."""
    placed = bool(placed_by)
    conditions = [
        ("Placed", placed, placed_by or status.reason or "Pending", "" if placed else status.message),
        ("Ready", status.ready, status.reason or status.phase, status.message),
    ]
    if leaf is not None:
        checked = _NO_DECISION if has_no_round(leaf) else _CHECKED
        conditions.append(("DecryptionChecked", leaf.checked, *(checked if leaf.checked else _UNCHECKED)))
    return [new_condition(*condition, before=before, now=rfc3339(status.observed_s or now_s)) for condition in conditions]


def _replica_key(workload_id: ObjectId, numbers: tuple[int, int]) -> ReplicaKey:
    return ReplicaKey(workload_id, Generation(numbers[0]), numbers[1])


def _live_envelope(row: ObjectRow | None) -> Envelope | None:
    return envelope_of(row) if row is not None and not row.deleting else None


def _version(obj: Obj) -> str:
    return str(obj["metadata"]["resourceVersion"])


def _full_name(obj: Obj) -> tuple[str, str]:
    return (obj["metadata"]["namespace"], obj["metadata"]["name"])
