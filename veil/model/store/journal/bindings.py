"""Records the replicas that this node holds or has promised to hold."""

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import astuple, dataclass, field, replace
from functools import cached_property
from typing import Literal

from veil.base.identity import DiskKey
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.model.store.database import sync, transaction, unsynced, wipe
from veil.model.wire.aliases import Aliases, aliases_in, is_alias, workload_in

BindingState = Literal["reserved", "bound", "superseded"]


@dataclass(frozen=True, kw_only=True)
class Binding:
    """Describes one replica on this node. Its ``state`` is one of three.

    ``reserved``: capacity is promised until ``expires_s`` (Unix seconds). ``bound``: its leaf is on the chain. ``superseded``:
    another node holds it now, or it is not wanted; it is being stopped.
    """

    object_id: ObjectId
    generation: Generation
    replica: int
    state: BindingState
    bound: bytes = b""
    """The encoded Bound; empty while reserved."""
    leaf: bytes = b""
    """The encoded Leaf, with its salt."""
    resources: bytes = b""
    """The encoded Resources: exact figures, which never leave this file and process."""
    template: bytes = field(default=b"", repr=False)
    """What to run, once its key was released or its body fetched."""
    expires_s: int
    workload: str
    """What the chain calls the workload."""
    namespace: str
    endorsements: bytes = b""
    """The encoded Endorsements of the leaf; empty for none."""

    @cached_property
    def key(self) -> ReplicaKey:
        return ReplicaKey(self.object_id, self.generation, self.replica)

    @cached_property
    def aliases(self) -> Aliases:
        """Returns what the owner has told this node of hidden names."""
        return aliases_in(self.template, self.resources) if is_alias(self.workload) else {}

    @cached_property
    def name(self) -> str:
        """Returns the workload's name. A hidden one is known once the template is open."""
        return workload_in(self.aliases, self.workload)

    @property
    def alias(self) -> str:
        """Returns what the chain calls the workload, if that is not its name."""
        return self.workload if self.name != self.workload else ""


class Bindings:
    def __init__(self, database: sqlite3.Connection, key: DiskKey) -> None:
        self._database = database
        self._key = key
        self._blocks = 0
        self._needs_sync = False

    @contextmanager
    def together(self) -> Iterator[None]:
        """Lets the puts of the block share one sync of the disk, at its end. Other writes are on disk at once, as always."""
        self._blocks += 1
        try:
            yield
        finally:
            self._blocks -= 1
            if self._needs_sync:
                self._needs_sync = False
                sync(self._database)

    def put(self, binding: Binding) -> None:
        """Inserts or replaces a binding."""
        row = astuple(replace(binding, template=self._key.seal(binding.template)))
        with unsynced(self._database) if self._blocks else nullcontext(), transaction(self._database) as database:
            database.execute("INSERT OR REPLACE INTO bindings VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", row)
        self._needs_sync = self._blocks > 0

    def get(self, object_id: ObjectId, generation: int, replica: int) -> Binding | None:
        query = "SELECT * FROM bindings WHERE object_id=? AND generation=? AND replica=?"
        row = self._database.execute(query, (object_id, generation, replica)).fetchone()
        return _binding_from(row, self._key) if row else None

    def all(self) -> list[Binding]:
        """Returns all bindings, sorted by object, generation and replica."""
        return [
            _binding_from(row, self._key)
            for row in self._database.execute("SELECT * FROM bindings ORDER BY object_id, generation, replica")
        ]

    def remove(self, object_id: ObjectId, generation: int, replica: int) -> None:
        """Removes a binding if it exists, and wipes its template and its figures from the disk."""
        with transaction(self._database) as database:
            database.execute(
                "DELETE FROM bindings WHERE object_id=? AND generation=? AND replica=?", (object_id, generation, replica)
            )
        wipe(self._database)


def _binding_from(
    row: tuple[ObjectId, Generation, int, BindingState, bytes, bytes, bytes, bytes, int, str, str, bytes], key: DiskKey
) -> Binding:
    object_id, generation, replica, state, bound, leaf, resources, template, expires_s, workload, namespace, endorsements = row
    return Binding(
        object_id=object_id,
        generation=generation,
        replica=replica,
        state=state,
        bound=bound,
        leaf=leaf,
        resources=resources,
        template=key.open(template),
        expires_s=expires_s,
        workload=workload,
        namespace=namespace,
        endorsements=endorsements,
    )
