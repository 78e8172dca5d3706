"""Gives placement its view of the cluster: the projection, and the key epoch and home nodes that only the node knows."""

import logging
from collections.abc import Callable, Collection
from functools import lru_cache

from veil import __version__
from veil.base.types import NamespaceId, ObjectId, PeerId, Term, namespace_of
from veil.cluster.chain.records import ASK_FREELY, role_id
from veil.errors import WireInvalid
from veil.model.store.ahead import Key
from veil.model.store.envelopes import envelope_of
from veil.model.store.projection import Projection
from veil.model.store.rows import Announced, EpochRow, LogRow, NodeRows, ObjectRow
from veil.model.store.tables import BEGUN, BLOCKS, DELETED, ENDED, LOG, OBJECTS, TABLES
from veil.model.store.weakening import limits_in
from veil.model.wire import compatibility
from veil.model.wire.compatibility import release_of, version_text
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import KINDS, Envelope
from veil.model.wire.peers.restrictions import Restriction
from veil.model.wire.policy import ClusterPolicy, least_version_in, read_policy
from veil.secrecy.access.access import Access
from veil.secrecy.access.departed import owner_has_departed
from veil.secrecy.placement.ports import Asker

log = logging.getLogger(__name__)

_ASK_FREELY_ID = role_id(ASK_FREELY)
_DEFAULTS = ClusterPolicy()

_SHARED_TABLES = tuple(table for table in TABLES.values() if table not in (BLOCKS, LOG, OBJECTS, BEGUN, ENDED, DELETED))
"""A change of these can concern every workload. A rollback, which alone takes rows from the log, changes all tables."""


@lru_cache(maxsize=2)
def _read_once(policy: bytes) -> ClusterPolicy | None:
    """Returns the policy; None for one that is not for this version. Placement asks often, and it hardly ever changes."""
    if (least := least_version_in(policy)) > release_of(__version__):
        log.warning("the cluster is for veil %s and later, this node is %s: update it", version_text(least), __version__)
        return None
    try:
        return read_policy(policy)
    except WireInvalid as error:
        log.warning("the cluster's policy cannot be read: %s", error)
        return None


class _Changes:
    """Collects what changes in a projection, for :meth:`NodeView.follow_changes`."""

    def __init__(self, projection: Projection) -> None:
        self._projection = projection
        self._workloads: set[ObjectId] = set()
        self._namespace_writes = 0
        self._revision: object = None
        projection.subscribe_objects(self._note)

    def _note(self, key: Key) -> None:
        kind, object_id = key
        if kind == KINDS["Workload"]:
            self._workloads.add(object_id)
        elif kind == KINDS["Namespace"]:
            self._namespace_writes += 1

    def take(self) -> Collection[ObjectId] | None:
        revision = self._projection.revision_of(*_SHARED_TABLES), self._projection.term(), self._namespace_writes
        workloads = self._workloads if revision == self._revision else None
        self._revision = revision
        self._workloads = set()
        return workloads


class NodeView:
    """Implements placement's ClusterView."""

    def __init__(self, projection: Projection, key_epoch: Callable[[], KeyEpoch | None]) -> None:
        self._projection = projection
        self._key_epoch = key_epoch
        self.cluster = projection.cluster
        self.access = Access(projection)

    def object(self, kind: int, object_id: ObjectId) -> ObjectRow | None:
        """Returns the object's row; None also for a Workload that no node may run.

        Its envelope is then unreadable or was copied from another object, or its organisation is no member any more.
        """
        if kind == KINDS["Workload"] and owner_has_departed(self._projection, object_id):
            return None
        row = self._projection.object(kind, object_id)
        unreadable = row is not None and kind == KINDS["Workload"] and not row.deleting and envelope_of(row) is None
        return None if unreadable else row

    def restriction(self, namespace: NamespaceId) -> Restriction | None:
        return self._projection.restriction(namespace)

    def nodes(self) -> NodeRows:
        return self._projection.nodes()

    def newest_appends(self, shard: int, count: int) -> list[LogRow]:
        return self._projection.newest_appends(shard, count)

    def log_at(self, shard: int, sequence: int) -> LogRow | None:
        return self._projection.log_at(shard, sequence)

    def finality(self, level: str) -> int:
        return self._projection.finality(level)

    def term(self) -> Term:
        return self._projection.term()

    def terms_since(self, term: Term) -> int:
        return self._projection.terms_since(term)

    def term_members(self, term: int) -> tuple[PeerId, ...]:
        return self._projection.term_members(term)

    def term_seed(self, term: int) -> bytes:
        return self._projection.term_seed(term)

    def subscribe(self, callback: Callable[[], None]) -> Callable[[], None]:
        return self._projection.subscribe(callback)

    def follow_changes(self) -> Callable[[], Collection[ObjectId] | None]:
        return _Changes(self._projection).take

    def active_epoch(self) -> EpochRow | None:
        return self._projection.active_epoch()

    def key_epoch(self) -> KeyEpoch | None:
        return self._key_epoch()

    def policy(self) -> ClusterPolicy:
        """Returns the policy in force. Of one that this version cannot read, the limits still count."""
        content = self._projection.policy()
        return _read_once(content) or limits_in(content) or _DEFAULTS

    def reads_policy(self) -> bool:
        return _read_once(self._projection.policy()) is not None

    def with_annex(self, envelope: Envelope) -> Envelope:
        return self._projection.with_annex(envelope)

    def decision_limit(self, object_id: ObjectId) -> int:
        return self._projection.decision_limit(namespace_of(object_id))

    def asker(self, object_id: ObjectId) -> Asker:
        """Returns the accounts that own the object, and whether one of them has the role ASK_FREELY.

        It names their organisations only if the least version counts organisations: older nodes would draw other candidates.
        """
        accounts = self.access.confirmed_owners(namespace_of(object_id))
        waiting = {row.key.decode() for row in self._projection.notices() if row.what is Announced.ASK_FREELY}
        free = not (accounts - waiting).isdisjoint(self._projection.roles().get(_ASK_FREELY_ID, ()))
        counted = accounts if compatibility.ORGANISATIONS.is_in(self.policy().least_version) else ()
        organisations = frozenset(map(self._projection.organisation_of, counted))
        in_lists = self.access.owner_in_lists(namespace_of(object_id))
        return Asker(accounts, free=free, organisations=organisations, in_lists=in_lists)

    def names(self, workload: ObjectId) -> tuple[str, str]:
        """Returns the names of the workload's namespace and of the workload; empty while the registry does not have it."""
        row = self._projection.object(KINDS["Workload"], workload)
        envelope = envelope_of(row) if row is not None else None
        return (envelope.namespace, self._projection.names.name_of(envelope)) if envelope is not None else ("", "")

    def workload_id(self, namespace: str, name: str) -> ObjectId:
        """Returns the id of the workload that this node's users know by this name."""
        return self._projection.names.id_of("Workload", namespace, name)

    def life(self, object_id: ObjectId) -> bytes:
        return self._projection.life(object_id).name

    def homes(self, object_id: ObjectId) -> tuple[PeerId, ...]:
        return self._named_homes(object_id) or ()

    def shows_replicas(self, peer: PeerId, object_id: ObjectId) -> bool:
        return self.access.shows_replicas(peer, namespace_of(object_id))

    def may_be_home(self, object_id: ObjectId, peer: PeerId) -> bool:
        """True if the workload exists, and ``peer`` is one of its home nodes or none are known yet."""
        row = self._projection.object(KINDS["Workload"], object_id)
        homes = self._named_homes(object_id)
        return row is not None and (homes is None or peer in homes)

    def _named_homes(self, object_id: ObjectId) -> tuple[PeerId, ...] | None:
        """Returns the home nodes; None while the registry names none, which the namespace's creator is about to do."""
        row = self._projection.object(KINDS["Workload"], object_id)
        is_readable = row is not None and envelope_of(row) is not None
        return (self._projection.namespace(namespace_of(object_id)).homes or None) if is_readable else None
