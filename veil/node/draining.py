"""Drains a node for its operator, so that its replicas move to other nodes, or evicts a single replica.

A cordoned node is emptied one replica after the other, for as long as a user asks for it, and any node outside its hours.
Placement does the moving: a replica runs on here until another node is ready to take it over. This decides whose turn it is. A
drain is not a state of the node: a user who stops asking leaves it cordoned, with what has moved gone and the rest as it was.
Only a forced drain lasts until the node is uncordoned: its guests get notice (:mod:`veil.node.lending.reclaiming`).
"""

from collections.abc import Callable
from typing import Protocol

from veil.errors import Conflict, Forbidden, NotFound
from veil.members_chain.drain import WITHDRAWN, Withdrawal
from veil.node.guests import Guests
from veil.rollout.names import instance_name
from veil.store.journal import Binding
from veil.types import Clock, Obj, ObjectId, ReplicaKey, rfc3339
from veil.wire.placement.rounds import InstanceStatus

ASKED_S = 15.0
"""How long a drain goes on after it was last asked for."""

TURN_S = 30.0
"""A replica that has not gone by then (no node fits, a long grace period) does not hold the next ones up any longer."""

PERIOD_S = 0.5

NAMED_MAX = 10
"""Replicas that are named to who asked for one that is not here."""

LEFT_STATUSES = ("Leaving", "Gone")
"""What the registry says of a node that was a member."""


class HeldReplicas(Protocol):
    """Names the part of the placement service that draining uses."""

    def bindings(self) -> list[Binding]: ...

    def move(self, keys: frozenset[ReplicaKey]) -> None: ...

    def evict(self, key: ReplicaKey, *, at_once: bool) -> None: ...

    def hindrance(self, key: ReplicaKey) -> str: ...

    def said(self, key: ReplicaKey) -> InstanceStatus | None: ...


class Draining:
    """Decides whose turn it is to leave this node, as the API's Drainer. ``name`` and ``status`` give what the registry says of
    this node, ``belongs`` whether no other node is to have the replicas of a workload that are here, ``astray`` whether another
    one has the data of a replica, and ``given_up`` those that were ended because this node ran out of something.
    ``withdraw`` takes this machine's validator out of the members' chain.

    :meth:`sync` is level-triggered.
    """

    # Many arguments: each callable reads another part of the node.
    def __init__(
        self,
        placed: HeldReplicas,
        *,
        name: Callable[[], str],
        status: Callable[[], str],
        clock: Clock,
        guests: Guests,
        belongs: Callable[[ObjectId], bool] = lambda workload: False,
        astray: Callable[[ReplicaKey], bool] = lambda replica: False,
        given_up: Callable[[], frozenset[ReplicaKey]] = frozenset,
        withdraw: Callable[[], Withdrawal] = lambda: WITHDRAWN,
    ) -> None:
        self._withdraw = withdraw
        self._placed = placed
        self._belongs = belongs
        self._astray = astray
        self._given_up = given_up
        self._name = name
        self._status = status
        self._clock = clock
        self._asked_s = float("-inf")
        self._off_duty = False
        self._guests = guests
        self.under_notice: frozenset[ReplicaKey] = frozenset()
        """The guests that are to move now, if they can."""
        self._turns: dict[ReplicaKey, float] = {}
        """Whose turn it is or was, since when (monotonic)."""

    @property
    def name(self) -> str:
        return self._name()

    def leaving(self) -> list[Obj]:
        """Returns what would have to leave with a drain, whether one was asked for or not."""
        return [self._shown(one) for one in self._left()]

    def drain(self, node: Obj, *, force: bool = False) -> Obj:
        """Goes on with the drain for :data:`ASKED_S`, and returns what has to go and what stays. Raises Conflict, Forbidden.

        A node that has left ends everything by itself: of that, too, this tells what has not stopped yet.
        A node is drained by its own people, through its own API.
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
        leaving = {one.key for one in self._left()}
        staying = sorted(_name(one) for one in self._placed.bindings() if one.key not in leaving and not self._has_ended(one))
        validator = self._withdraw() if self._status() == "Cordoned" else WITHDRAWN
        return {
            "kind": "Drain",
            "apiVersion": "veil.dev/v1alpha1",
            "left": self.leaving(),
            "staying": staying,
            "forced": book.is_drained,
            **({} if validator == WITHDRAWN else {"validator": {"state": validator.state, "reason": validator.reason}}),
        }

    def evict(self, namespace: str, name: str, *, at_once: bool) -> Obj:
        """Ends one Instance here; another node takes it. Asked again it says the same until nothing of it is here: NotFound.

        Raises Conflict for one that has ended for good: elsewhere it would run again.
        """
        here = {_name(binding): binding for binding in self._placed.bindings()}
        if (binding := here.get(f"{namespace}/{name}")) is None:
            named = ", ".join(sorted(here)[:NAMED_MAX]) + (", …" if len(here) > NAMED_MAX else "")
            raise NotFound(
                f"{namespace}/{name} is not on {self._name()}",
                hint=f"this node runs {named}" if here else "ask the node that runs it",
            )
        if self._has_ended(binding):
            raise Conflict(f"{namespace}/{name} has finished, and would run again on another node", hint="delete its Workload")
        self._placed.evict(binding.key, at_once=at_once)
        return {"kind": "Eviction", "apiVersion": "veil.dev/v1alpha1", "namespace": namespace, "name": name}

    def sync(self, *, off_duty: bool) -> None:
        """Gives the next replica its turn, or ends a drain that is not asked for any more.

        ``off_duty``: the node's hours are over.
        """
        self._off_duty = off_duty
        self._take_turns()

    def _goes_on(self, now_s: float) -> bool:
        if self._off_duty:
            return self._status() in ("Active", "Cordoned")
        return now_s - self._asked_s <= ASKED_S and self._status() == "Cordoned"

    def _take_turns(self) -> None:
        now_s = self._clock.monotonic_s()
        if not self._goes_on(now_s):
            self._turns.clear()
            self._placed.move(self._strays())
            return
        left = {binding.key: binding for binding in self._left()}
        self._turns = {key: since_s for key, since_s in self._turns.items() if key in left}
        movable = [key for key, binding in left.items() if binding.state == "bound" and not self._belongs(key.object_id)]
        waiting = sorted(key for key in movable if key not in self._turns)
        if waiting and all(now_s - since_s >= TURN_S for since_s in self._turns.values()):
            self._turns[waiting[0]] = now_s
        self._placed.move(self._strays() | {key for key in self._turns if left[key].state == "bound"})

    def _strays(self) -> frozenset[ReplicaKey]:
        """They go at any time, and none waits for another."""
        there = [binding for binding in self._placed.bindings() if binding.state == "bound" and not self._has_ended(binding)]
        given_up = self._given_up() | self.under_notice
        may_go = {one.key for one in there if one.key in given_up and not self._belongs(one.object_id)}
        return frozenset(may_go.union(one.key for one in there if self._astray(one.key)))

    def _left(self) -> list[Binding]:
        """What runs or may run here, and is to go.

        What has ended for good stays until its Workload goes: elsewhere it would run again. What belongs to this node stays for
        as long as the node does, unless it is a guest in a forced drain.
        """
        there = [binding for binding in self._placed.bindings() if not self._has_ended(binding)]
        if self._status() in LEFT_STATUSES:
            return there
        return [binding for binding in there if binding.state != "bound" or not self._stays(binding.object_id)]

    def _stays(self, workload: ObjectId) -> bool:
        return self._belongs(workload) and (not self._guests.book.is_drained or self._guests.owns(workload))

    def _has_ended(self, binding: Binding) -> bool:
        said = self._placed.said(binding.key)
        return binding.state == "bound" and said is not None and said.phase in ("Succeeded", "Failed")

    def _shown(self, binding: Binding) -> Obj:
        key = binding.key
        state = "Moving" if key in self._turns else "Waiting"
        if binding.state != "bound":
            state = "Stopping" if binding.state == "superseded" else "Arriving"
        reason = self._placed.hindrance(key) if state == "Moving" else ""
        namespace, name = _name(binding).split("/")
        notice = self._guests.book.notices.get(key.text)
        deadline = {"deadline": rfc3339(notice.deadline_s)} if notice is not None else {}
        return {"namespace": namespace, "name": name, "state": state, "reason": reason, **deadline}


def _name(binding: Binding) -> str:
    """Of its Instance, with the namespace."""
    return f"{binding.namespace}/{instance_name(binding.workload, binding.generation, binding.replica)}"
