"""What is wrong with what ran. Pure: looks at the machines in, findings in words out.

A look is what ran at one moment, on which machines. Machines are read one after the other, so a replica that moves may be seen on
two of them in one look: only what two looks in a row show has happened.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from tests.storms.kernel import Replica


class Form(NamedTuple):
    """What a user wants of one workload."""

    replicas: int
    version: int


Possible = Mapping[str, Collection[Form | None]]
"""For each workload what may be wanted: several where a change was answered with an error; None for no such workload."""


class Look(NamedTuple):
    at_s: float
    where: Mapping[Replica, frozenset[str]]


class Disturbance(NamedTuple):
    """A machine that something was done to, so that others may take it for gone."""

    machine: str
    since_s: float
    until_s: float


@dataclass(frozen=True, slots=True)
class Stint:
    """A replica that ran on one machine without a break."""

    replica: Replica
    machine: str
    since_s: float
    until_s: float


@dataclass(frozen=True, slots=True)
class Twin:
    """Two stints of one replica at the same time; ``second`` began later."""

    first: Stint
    second: Stint

    @property
    def since_s(self) -> float:
        return self.second.since_s

    @property
    def lasted_s(self) -> float:
        return min(self.first.until_s, self.second.until_s) - self.second.since_s

    def __str__(self) -> str:
        name = f"replica {self.second.replica.number} of {self.second.replica.workload}"
        first, second = self.first.machine, self.second.machine
        return f"{name} ran on {first} and, from {self.since_s:.0f} s on, on {second} too: {self.lasted_s:.0f} s"


# at rest


def differences(possible: Possible, look: Look) -> list[str]:
    """What does not run though it is wanted, and what runs though it is not; of several possible wishes the nearest counts."""
    return [difference for differences in unlike(possible, look).values() for difference in differences]


def unlike(possible: Possible, look: Look) -> dict[str, list[str]]:
    """The same for each workload that has any."""
    running: dict[str, dict[Replica, frozenset[str]]] = {}
    for replica, machines in look.where.items():
        running.setdefault(replica.workload, {})[replica] = machines
    found = {}
    for name in sorted({*possible, *running}):
        wishes = possible.get(name) or (None,)
        if nearest := min((_against(name, wish, running.get(name, {})) for wish in wishes), key=len):
            found[name] = nearest
    return found


def _against(name: str, wish: Form | None, running: Mapping[Replica, frozenset[str]]) -> list[str]:
    """Replicas are counted. Which numbers they have is Veil's choice: scaling down keeps those that run."""
    kept = _of_version(wish.version, running)[: wish.replicas] if wish is not None else []
    found = []
    for one, machines in sorted(running.items()):
        if one not in kept:
            found.append(f"{name}: replica {one.number} of version {one.version} runs on {_names(machines)}, wanted is {wish}")
        elif len(machines) > 1:
            found.append(f"{name}: replica {one.number} runs on {_names(machines)}")
    if wish is not None and len(kept) < wish.replicas:
        found.append(f"{name}: {len(kept)} of {wish.replicas} replicas of version {wish.version} run")
    return found


def _of_version(version: int, replicas: Iterable[Replica]) -> list[Replica]:
    return sorted(one for one in replicas if one.version == version)


def _lacking(name: str, form: Form, replicas: Iterable[Replica]) -> int:
    return max(0, form.replicas - sum(one.workload == name for one in _of_version(form.version, replicas)))


def is_missed(possible: Possible, look: Look, replica: Replica) -> bool:
    """It runs nowhere, and no other has taken its place."""
    wishes = (wish for wish in possible.get(replica.workload, ()) if wish is not None and wish.version == replica.version)
    return replica not in look.where and any(_lacking(replica.workload, wish, look.where) for wish in wishes)


def _names(machines: Iterable[str]) -> str:
    return " and ".join(sorted(machines))


# twins


def stints(looks: Iterable[Look]) -> list[Stint]:
    """In the order in which they ended; those that still go on last."""
    open_: dict[tuple[Replica, str], tuple[float, float]] = {}
    found = []
    for look in looks:
        seen = {(replica, machine) for replica, machines in look.where.items() for machine in machines}
        for key in [key for key in open_ if key not in seen]:
            found.append(Stint(*key, *open_.pop(key)))
        for key in seen:
            open_[key] = (open_.get(key, (look.at_s, 0.0))[0], look.at_s)
    return found + [Stint(*key, *times) for key, times in open_.items()]


def twins(all_stints: Sequence[Stint]) -> list[Twin]:
    """Every pair that more than one look shows."""
    by_replica: dict[Replica, list[Stint]] = {}
    for stint in sorted(all_stints, key=lambda one: one.since_s):
        by_replica.setdefault(stint.replica, []).append(stint)
    pairs = [
        Twin(first, second)
        for ran in by_replica.values()
        for place, first in enumerate(ran)
        for second in ran[place + 1 :]
        if first.machine != second.machine
    ]
    return sorted((twin for twin in pairs if twin.lasted_s > 0), key=lambda twin: twin.since_s)


def unfenced(found: Iterable[Twin], fence_s: float) -> list[str]:
    """Twins that lasted for longer than a node that is cut off may go on."""
    return [f"{twin}; {fence_s:.0f} s are promised" for twin in found if twin.lasted_s > fence_s]


def taken_back(
    found: Iterable[Twin], all_stints: Sequence[Stint], disturbances: Sequence[Disturbance], lease_s: float
) -> list[str]:
    """Twins by a machine that started again what another had taken over from it, and ran undisturbed: old knowledge."""
    wrong = []
    for twin in found:
        second = twin.second
        had_it = any(
            stint.replica == second.replica and stint.machine == second.machine and stint.until_s < twin.first.since_s
            for stint in all_stints
        )
        disturbed = any(
            one.machine == twin.first.machine and one.since_s <= twin.since_s <= one.until_s + lease_s for one in disturbances
        )
        if had_it and not disturbed:
            wrong.append(f"{twin}: {second.machine} started again what {twin.first.machine} had taken over")
    return wrong


# what Veil says


def not_running(instances: Iterable[str], looks: Sequence[Look], since_s: float) -> list[str]:
    """Of these Instances, said to run: those that have run nowhere since then. None if the looks do not go back that far."""
    if not looks or looks[0].at_s > since_s:
        return []
    return sorted({*instances} - {replica.instance for replica in _seen(looks, since_s)})


def never_done(name: str, form: Form, looks: Sequence[Look], since_s: float) -> int:
    """Of a workload that is said to be rolled out: how many replicas have run nowhere since then."""
    return _lacking(name, form, _seen(looks, since_s))


def _seen(looks: Iterable[Look], since_s: float) -> set[Replica]:
    return {replica for look in looks if look.at_s >= since_s for replica in look.where}
