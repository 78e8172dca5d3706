"""Remembers which claims to a workload's replicas have ended for good, because an endorsement does not expire.

A claim ends when its node reports that the replica has stopped, or when a later template is rolled out. Each workload has one
record in the store, which only this node has and the API does not show.
"""

from veil.base.types import Obj, ObjectId
from veil.model.manifest.schemas import API_VERSION
from veil.model.store.envelopes import envelope_of
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS
from veil.model.wire.placement.rounds import Leaf
from veil.node.instances.changes import Among
from veil.secrecy.placement.log.leaves import hash_of

KIND = "EndedClaims"

STOPPED_MAX = 1024
"""How many stopped replicas of one workload are remembered between two rollouts. The oldest goes first."""


class EndedClaims:
    """Reads and writes the records."""

    def __init__(self, store: ObjectStore, projection: Projection) -> None:
        self._store = store
        self._projection = projection

    def has(self, leaf: Leaf) -> bool:
        """True if the claim with this leaf has ended."""
        record = self._record(ObjectId(leaf.object_id))
        return leaf.generation < record["rolledOut"] or (bool(record["stopped"]) and _name_of(leaf) in record["stopped"])

    def rolled_out(self, workload: ObjectId) -> int:
        """Returns the template generation below which all claims have ended."""
        return int(self._record(workload)["rolledOut"])

    def note_stop(self, leaf: Leaf) -> None:
        """Ends the claim with this leaf."""
        workload = ObjectId(leaf.object_id)
        record = self._record(workload)
        if not self.has(leaf):
            stopped = [*record["stopped"].items(), (_name_of(leaf), leaf.generation)]
            self._put(workload, record["rolledOut"], dict(stopped[-STOPPED_MAX:]))

    def note_rollout(self, workload: ObjectId, generation: int) -> None:
        """Ends all claims to replicas of templates before ``generation``."""
        stopped = {name: number for name, number in self._record(workload)["stopped"].items() if number >= generation}
        self._put(workload, generation, stopped)

    def forget_deleted(self, among: Among) -> None:
        """Removes the records of deleted workloads. An endorsement names its workload's uid, so it counts for no later one."""
        records = self._store.list(KIND) if among is None else [self._store.find(KIND, "", workload.hex()) for workload in among]
        for stored in filter(None, records):
            name = stored["metadata"]["name"]
            if stored["spec"]["uid"] != self._uid(ObjectId(bytes.fromhex(name))):
                self._store.delete(KIND, "", name)

    def _record(self, workload: ObjectId) -> Obj:
        """Returns the workload's record. One of a deleted workload, or of a template that a reorg took back, is void."""
        stored = self._store.find(KIND, "", workload.hex())
        row = self._projection.object(KINDS["Workload"], workload)
        if stored is not None and row is not None:
            record: Obj = stored["spec"]
            if record["uid"] == self._uid(workload) and record["rolledOut"] <= row.template_generation:
                return record
        return {"rolledOut": 1, "stopped": {}}

    def _put(self, workload: ObjectId, rolled_out: int, stopped: dict[str, int]) -> None:
        spec = {"uid": self._uid(workload), "rolledOut": rolled_out, "stopped": stopped}
        if spec["uid"]:
            with self._store.batch(hurried=False):
                self._store.put({"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": workload.hex()}, "spec": spec})

    def _uid(self, workload: ObjectId) -> str:
        row = self._projection.object(KINDS["Workload"], workload)
        envelope = envelope_of(row) if row is not None else None
        return envelope.uid.hex() if envelope is not None else ""


def _name_of(leaf: Leaf) -> str:
    return hash_of(leaf)[:16].hex()
