"""A home node records where data is once a replica that has some begins on a node, so that it stays there.

The acting home node does it. A StatefulSet's replicas have a place each; what one writes before that is lost if its
node leaves within these seconds. A workload runs where its PersistentVolumeClaims are: on the node that is to run the first
that names one. It begins only where the chain says that its claims are, so two that name one at the same time cannot begin on
different nodes: the node of the second one gives it away.
"""

from collections.abc import Awaitable, Callable, Iterable

from veil.identity import parse_peer_id
from veil.manifest.kubernetes.volume_claims import KIND, named_claims
from veil.manifest.steering import PLACES, common_place, has_data, names_claims, places_of, same_places
from veil.node.records.batch import look_at
from veil.objects.canonical import Admitted
from veil.rollout.instance import desired_of, observed_of
from veil.store.objects import ObjectStore
from veil.types import Obj
from veil.wire.steering import APART, Places, place_of


class ClaimPlaces:
    """Writes the places. ``acts`` says whether this node is in charge of a workload; ``apply`` is the writer's.

    ``is_down`` says whether the node at a place is dead or has left.
    """

    def __init__(
        self,
        store: ObjectStore,
        *,
        acts: Callable[[Obj], bool],
        apply: Callable[[Admitted, Obj | None], Awaitable[Obj]],
        is_down: Callable[[str], bool],
    ) -> None:
        self._store = store
        self._acts = acts
        self._apply = apply
        self._is_down = is_down

    async def sync(self) -> None:
        """Looks once at all workloads with data, and at the claims that they name."""
        mine = [one for one in self._store.list("Workload") if has_data(one["spec"]) and self._acts(one)]
        new = self._new_places(one for one in mine if names_claims(one["spec"]))

        async def bind(claim: Obj) -> None:
            self._store.put(await self._write(claim, (new[claim["metadata"]["namespace"], claim["metadata"]["name"]],)))

        async def note(workload: Obj) -> None:
            places = self._place_of_claims(workload) if names_claims(workload["spec"]) else self._places(workload)
            if places is not None and not same_places(places, places_of(workload)):
                await self._write(workload, places)

        await look_at([self._store.get(KIND, *key) for key in new], bind, for_what="which node it is on")
        await look_at(mine, note, for_what="where its data is")

    async def _write(self, obj: Obj, places: Places) -> Obj:
        status = {**(obj.get("status") or {}), PLACES: list(places)}
        return await self._apply(Admitted.of({**obj, "status": status}), obj)

    # claims that are named

    def _new_places(self, workloads: Iterable[Obj]) -> dict[tuple[str, str], str]:
        """Returns places for the claims that have none yet, by namespace and name.

        No claim gets a node that is down: it has no data there, and a restore may be taking its companions away from there.
        """
        new: dict[tuple[str, str], str] = {}
        for workload in workloads:
            named = [(workload["metadata"]["namespace"], claim["metadata"]["name"]) for claim in self._claims(workload)]
            known = {key: new.get(key) or common_place(places_of(self._store.get(KIND, *key))) for key in named}
            place = common_place(known.values()) or self._first(workload)
            if place not in ("", APART) and not all(known.values()) and not self._is_down(place):
                new |= {key: place for key, has in known.items() if not has}
        return new

    def _claims(self, workload: Obj) -> list[Obj]:
        """Returns the claims that the workload names and that exist."""
        names = named_claims(workload["spec"].get("template") or {})
        found = [self._store.find(KIND, workload["metadata"]["namespace"], name) for name in names]
        return [claim for claim in found if claim is not None]

    def _place_of_claims(self, workload: Obj) -> Places | None:
        """Returns where its claims are; None if nothing is to be written. New claims may replace old ones and be on no node."""
        if not (claims := self._claims(workload)):
            return None
        place = common_place([place for claim in claims for place in places_of(claim)])
        return (place,) * max(1, desired_of(workload).replicas) if place else ()

    def _first(self, workload: Obj) -> str:
        """Returns the node that is to run the first of its replicas that has one."""
        generation = desired_of(workload).generation
        mine = [one for one in self._begun(workload) if observed_of(one).generation == generation]
        mine.sort(key=lambda one: int(one["spec"]["replica"]))
        return next((_node_of(one) for one in mine), "")

    # claims that belong to a replica

    def _places(self, workload: Obj) -> Places:
        """Returns each replica's recorded place, or else where it runs."""
        found, replicas = dict(enumerate(places_of(workload))), desired_of(workload).replicas
        for instance in self._begun(workload):
            if (replica := int(instance["spec"]["replica"])) < replicas:
                found[replica] = found.get(replica) or _node_of(instance)
        return tuple(found.get(replica, "") for replica in range(max(found, default=-1) + 1))

    def _begun(self, workload: Obj) -> list[Obj]:
        """Returns the workload's Instances that have a node, and have not ended."""
        listed = self._store.list("Instance", workload["metadata"]["namespace"])
        mine = [one for one in listed if one["spec"]["workload"] == workload["metadata"]["name"]]
        placed = [one for one in mine if (one.get("status") or {}).get("peer")]  # nobody has said anything of a new one
        return [one for one in placed if observed_of(one).phase in ("Creating", "Running")]


def _node_of(instance: Obj) -> str:
    return place_of(parse_peer_id(instance["status"]["peer"]))
