"""Drains a node for its operator, so that its replicas move to other nodes, or evicts a single replica.

A cordoned node is emptied for as long as a user asks for it, and any node outside its hours. Each replica waits for its *turn*,
the permission to leave (:mod:`veil.node.moves`). Placement then moves it: it runs on here until another node is ready to take it
over. A replica with data here stops instead if a user asks, and is placed again after the cordon. A drain is not a state of the
node: when the user stops asking, the node stays cordoned and keeps the replicas that have not left. Only a forced drain lasts
until the node is uncordoned: its guests get notice (:mod:`veil.node.lending.reclaiming`).
"""

from collections.abc import Callable
from typing import Protocol

from veil.base.types import Clock, Obj, ObjectId, ReplicaKey, rfc3339
from veil.cluster.members_chain.drain import WITHDRAWN, Withdrawal
from veil.errors import Conflict, Forbidden, NotFound
from veil.model.rollout.names import instance_name
from veil.model.store.journal import Binding
from veil.model.wire.placement.moves import MoveVerdict
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import Steering
from veil.node.guests import Guests

ASKED_S = 15.0
"""How long a drain goes on after it was last asked for."""

TURN_S = 30.0
"""How long a replica that is leaving holds up the next one of its workload, where no node gives turns."""

PERIOD_S = 0.5

NAMED_MAX = 10
"""How many of this node's replicas the error lists when a user names one that is not here."""

LEFT_STATUSES = ("Leaving", "Gone")
"""The registry has one of these statuses for a former member."""


class HeldReplicas(Protocol):
    """Names the part of the placement service that draining uses."""

    def bindings(self) -> list[Binding]: ...

    def move(self, keys: frozenset[ReplicaKey]) -> None: ...

    def evict(self, key: ReplicaKey, *, at_once: bool) -> None: ...

    def reclaim(self, key: ReplicaKey) -> None: ...

    def hindrance(self, key: ReplicaKey) -> str: ...

    def status_of(self, key: ReplicaKey) -> InstanceStatus | None: ...


class Draining:
    """Empties this node, as the API's Drainer. :meth:`sync` is level-triggered.

    ``name`` and ``status`` return what the registry says of this node, and ``steering`` what it says of a workload. ``astray``
    says whether another node has a replica's data. ``given_up`` returns the replicas that were ended because this node ran out of
    a resource. ``withdraw`` takes this machine's validator out of the members' chain, and ``validates`` says whether that is
    still to do.
    """

    # Many arguments: each callable reads another part of the node.
    def __init__(
        self,
        placement: HeldReplicas,
        *,
        name: Callable[[], str],
        status: Callable[[], str],
        clock: Clock,
        guests: Guests,
        steering: Callable[[ObjectId], Steering] = lambda workload: Steering(),
        astray: Callable[[ReplicaKey], bool] = lambda replica: False,
        given_up: Callable[[], frozenset[ReplicaKey]] = frozenset,
        withdraw: Callable[[], Withdrawal] = lambda: WITHDRAWN,
        validates: Callable[[], bool] = lambda: False,
    ) -> None:
        self._withdraw = withdraw
        self._placement = placement
        self._validates = validates
        self._steering = steering
        self._astray = astray
        self._given_up = given_up
        self._name = name
        self._status = status
        self._clock = clock
        self._asked_s = float("-inf")
        self._off_duty = False
        self._guests = guests
        self.under_notice: frozenset[ReplicaKey] = frozenset()
        """The guests that have been given notice, and are to move now if they can."""
        self._turns: dict[ReplicaKey, float] = {}
        """When each replica got its turn, by the monotonic clock."""
        self._wanting: set[ReplicaKey] = set()
        self._refusals: dict[ReplicaKey, str] = {}
        self._stopped: set[str] = set()
        """The names of the replicas that wait with their data until the node is uncordoned."""

    @property
    def name(self) -> str:
        return self._name()

    @property
    def validates(self) -> bool:
        return self._validates()

    def leaving(self) -> list[Obj]:
        """Returns what would have to leave with a drain, whether one was asked for or not."""
        return [self._describe(binding) for binding in self._bindings_to_leave()]

    def drain(self, node: Obj, *, force: bool = False) -> Obj:
        """Goes on with the drain for :data:`ASKED_S`, and returns what has to go and what stays. Raises Conflict, Forbidden.

        A node that has left the cluster ends its replicas by itself; for such a node this reports which have not stopped yet. A
        node can be drained only through its own API.
        """
        name = node["metadata"]["name"]
        if name != self._name():
            raise Forbidden(f"this is {self._name()}, not {name}", hint=f"ask {name} itself: its kubeconfig, or --dir")
        if self._status() not in ("Cordoned", *LEFT_STATUSES):
            raise Conflict(
                f"the node is {self._status() or 'not registered'}, so evicted replicas could be placed on it again",
                hint="cordon it first: `veil node cordon`",
            )
        book = self._guests.book
        if force:
            book.is_drained = True
            book.save()
        self._asked_s = self._clock.monotonic_s()
        self._take_turns()
        leaving = {binding.key for binding in self._bindings_to_leave()}
        staying = sorted(
            _name(binding)
            for binding in self._placement.bindings()
            if binding.key not in leaving and not self._has_ended(binding)
        )
        validator = self._withdraw() if self._status() == "Cordoned" else WITHDRAWN
        return {
            "kind": "Drain",
            "apiVersion": "veil.dev/v1alpha1",
            "left": self.leaving(),
            "staying": staying,
            "stopped": sorted(self._stopped),
            "forced": book.is_drained,
            **({} if validator == WITHDRAWN else {"validator": {"state": validator.state, "reason": validator.reason}}),
        }

    def evict(self, namespace: str, name: str, *, at_once: bool) -> Obj:
        """Ends one Instance here, so that another node takes it.

        The call can be repeated, and raises NotFound once it is gone.

        Raises Conflict for one that has ended for good: elsewhere it would run again.
        """
        by_name = {_name(binding): binding for binding in self._placement.bindings()}
        if (binding := by_name.get(f"{namespace}/{name}")) is None:
            named = ", ".join(sorted(by_name)[:NAMED_MAX]) + (", …" if len(by_name) > NAMED_MAX else "")
            raise NotFound(
                f"{namespace}/{name} is not on {self._name()}",
                hint=f"this node runs {named}" if by_name else "ask the node that runs it",
            )
        if self._has_ended(binding):
            raise Conflict(f"{namespace}/{name} has finished, and would run again on another node", hint="delete its Workload")
        self._placement.evict(binding.key, at_once=at_once)
        return {"kind": "Eviction", "apiVersion": "veil.dev/v1alpha1", "namespace": namespace, "name": name}

    def sync(self, *, off_duty: bool) -> None:
        """Moves the replicas that have a turn, or ends a drain that is not asked for any more.

        ``off_duty``: the node's hours are over.
        """
        self._off_duty = off_duty
        self._take_turns()

    def wanting_turns(self) -> list[ReplicaKey]:
        """Returns the replicas that are to leave now, with those that have a turn already."""
        return sorted(self._wanting)

    def apply_verdict(self, key: ReplicaKey, verdict: MoveVerdict) -> None:
        """Gives or takes a replica's turn, for the next :meth:`sync`.

        Without a verdict, a workload's replicas go one at a time.
        """
        now_s = self._clock.monotonic_s()
        self._refusals.pop(key, None)
        if verdict not in ("Granted", "Unjudged"):
            self._refusals[key] = verdict
            self._turns.pop(key, None)
        elif verdict == "Granted" or all(
            now_s - since_s >= TURN_S for other, since_s in self._turns.items() if other.object_id == key.object_id
        ):
            self._turns.setdefault(key, now_s)

    def _take_turns(self) -> None:
        status = self._status()
        is_asked = status == "Cordoned" and self._clock.monotonic_s() - self._asked_s <= ASKED_S
        is_emptied = is_asked or (self._off_duty and status in ("Active", "Cordoned"))
        to_leave = {binding.key: binding for binding in self._bindings_to_leave()} if is_emptied or self.under_notice else {}
        movable = set()
        with_data = set()
        for key, binding in to_leave.items():
            if binding.state != "bound":
                continue
            steering = self._steering(key.object_id)
            if not steering.belongs_to_nodes and (is_emptied or key in self.under_notice):
                movable.add(key)
            elif is_asked and not (steering.every_node or steering.once):
                with_data.add(key)
        self._wanting = movable | with_data
        kept = self._wanting | {key for key, binding in to_leave.items() if binding.state == "superseded"}
        self._turns = {key: since_s for key, since_s in self._turns.items() if key in kept}
        self._refusals = {key: verdict for key, verdict in self._refusals.items() if key in self._wanting}
        if status != "Cordoned":
            self._stopped.clear()
        for key in sorted(with_data & self._turns.keys()):
            self._placement.reclaim(key)
            self._stopped.add(_name(to_leave[key]))
        self._placement.move(self._strays() | (movable & self._turns.keys()))

    def _strays(self) -> frozenset[ReplicaKey]:
        """Returns the replicas that move without a turn: this node has given them up, or another node has their data."""
        unfinished = [
            binding for binding in self._placement.bindings() if binding.state == "bound" and not self._has_ended(binding)
        ]
        given_up = self._given_up()
        may_go = {
            binding.key
            for binding in unfinished
            if binding.key in given_up and not self._steering(binding.object_id).belongs_to_nodes
        }
        return frozenset(may_go.union(binding.key for binding in unfinished if self._astray(binding.key)))

    def _bindings_to_leave(self) -> list[Binding]:
        """Returns the bindings that a drain has to move or stop.

        A finished replica stays until its Workload is deleted: elsewhere it would run again. A DaemonSet's replica stays for as
        long as the node does, unless it is a guest in a forced drain.
        """
        unfinished = [binding for binding in self._placement.bindings() if not self._has_ended(binding)]
        if self._status() in LEFT_STATUSES:
            return unfinished
        return [binding for binding in unfinished if binding.state != "bound" or not self._stays(binding.object_id)]

    def _stays(self, workload: ObjectId) -> bool:
        return self._steering(workload).every_node and (not self._guests.book.is_drained or self._guests.owns(workload))

    def _has_ended(self, binding: Binding) -> bool:
        status = self._placement.status_of(binding.key)
        return binding.state == "bound" and status is not None and status.phase in ("Succeeded", "Failed")

    def _describe(self, binding: Binding) -> Obj:
        key = binding.key
        state = "Moving" if key in self._turns else "Waiting"
        if binding.state != "bound":
            state = "Stopping" if binding.state == "superseded" else "Arriving"
        reason = self._placement.hindrance(key) if state == "Moving" else self._refusals.get(key, "")
        if binding.state == "bound" and self._steering(key.object_id).once:
            reason = "RunsOnce"
        namespace, name = _name(binding).split("/")
        notice = self._guests.book.notices.get(key.text)
        deadline = {"deadline": rfc3339(notice.deadline_s)} if notice is not None else {}
        return {"namespace": namespace, "name": name, "state": state, "reason": reason, **deadline}


def _name(binding: Binding) -> str:
    """Returns ``namespace/name`` of the binding's Instance."""
    return f"{binding.namespace}/{instance_name(binding.name, binding.generation, binding.replica)}"
