"""Holds the projection: the registry's state as of the last block that this node has read. It has one writer.

The truth is the registry; this is a copy that is deleted and rebuilt at will. It is written block by block and can undo the last
hour. Readers see whole batches only: subscribers are called after the commit. Objects are also kept in memory, and so is what was
read of another table until that changes: everything is read far more often than it changes.
"""

import asyncio
import logging
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, TypeVar

from veil import __version__
from veil.base.caches import empty_object_caches
from veil.base.types import Address, ClusterId, Digest, NamespaceId, ObjectId, PeerId, Term, namespace_of
from veil.errors import DeadlineExceeded
from veil.model.store.ahead import NAMESPACE, Ahead, Key
from veil.model.store.collector import collector_paused
from veil.model.store.database import open_cache, transaction
from veil.model.store.name_reuse import NamespaceLife, life_from
from veil.model.store.names import NameBook
from veil.model.store.past import Past
from veil.model.store.rows import (
    Announced,
    BlockRow,
    DeletedRow,
    EpochRow,
    HomeChange,
    ImagesRow,
    LogRow,
    NamespaceRow,
    NodeRow,
    NodeRows,
    NoticeRow,
    ObjectRow,
    OrganisationRow,
    ProjectionCursor,
)
from veil.model.store.schema import STORE_SCHEMA, STORE_VERSION
from veil.model.store.small_members import small_among
from veil.model.store.tables import (
    ADDRESS_BLOCKS,
    BEGUN,
    BLOCKS,
    COUNCIL,
    DELETED,
    ENDED,
    EPOCHS,
    HOME_CHANGES,
    IMAGES,
    LIFE_BLOCKS,
    LIVES,
    LOG,
    MANIFESTS,
    NAMESPACES,
    NODES,
    NOTICES,
    OBJECTS,
    ORGANISATION_RECORDS,
    ORGANISATIONS,
    OWNER_ROLES,
    POLICY,
    RIGHTS,
    ROLES,
    TABLES,
    TERMS,
    Row,
    Table,
    Tables,
)
from veil.model.store.writer import Writer, block_from, namespace_from, node_from, notice_from, object_from, organisation_from
from veil.model.wire import compatibility
from veil.model.wire.compatibility import release_of
from veil.model.wire.objects import Annex, Envelope
from veil.model.wire.offers import ORGANISATION_LABEL
from veil.model.wire.peers.restrictions import Restriction
from veil.model.wire.policy import has_standby_channel, least_version_in

LATEST = "latest"

EMPTY_ACCUMULATOR = bytes(24)
"""The registry's hash chain before its first event."""

EVERY_NAMESPACE = NamespaceId(bytes(16))
"""The key of the default decision limit, for namespaces that have none of their own."""

OUTDATED_ROWS_MIN = 256
"""Caches are emptied once this many objects were changed or deleted, or as many as exist. So a change pays for one refill."""

_TABLES_OF_TIME = {BLOCKS.name, TERMS.name, "finality"}
"""These tables change as time passes, without an event."""

logger = logging.getLogger(__name__)

T = TypeVar("T")


class Projection:
    """Holds the registry's state in ``store.db``, or in memory if ``path`` is None.

    A file of another ``cluster`` is emptied: open the projection before the object store that shares its file.
    Use it from one thread only.
    """

    def __init__(self, path: Path | None, cluster: ClusterId) -> None:
        self.cluster = cluster
        self._database = open_cache(path, STORE_SCHEMA, STORE_VERSION)
        self._tables = Tables(self._database)
        self._subscribers: list[Callable[[], None]] = []
        self._objects: dict[Key, ObjectRow] = {}
        self._ahead = Ahead()
        self._restrictions: Mapping[NamespaceId, Restriction] = {}
        self._by_kind: defaultdict[int, dict[ObjectId, ObjectRow]] = defaultdict(dict)
        """The objects that are in effect: the chain's, overridden by those that are ahead of it."""
        self._object_subscribers: list[Callable[[Key], None]] = []
        self._revisions = Counter[str]()
        self._outdated_rows = 0
        self.annexes: dict[bytes, Annex] = {}
        """The annexes that envelopes name, by digest, as far as :class:`.objects.reader.ChainReader` has fetched them."""
        self.names = NameBook(self.object, self.life)
        self._tip: BlockRow | None = None
        self._known: defaultdict[str, dict[Any, Any]] = defaultdict(dict)
        """What was read of each table since it last changed."""
        self.revision = 0
        """Rises when anything changes but blocks, finality, terms and the placement log. Most blocks leave it as it is."""
        self.log_revision = 0
        """Rises when the placement log changes."""
        self._claim()
        self._load()

    def _claim(self) -> None:
        meta = dict(self._database.execute("SELECT name, value FROM meta WHERE name IN ('cluster', 'version')").fetchall())
        if meta == {"cluster": self.cluster, "version": __version__}:
            return
        with transaction(self._database) as database:
            if meta and (reason := self._why_unusable(meta["cluster"], meta.get("version", ""))):
                logger.warning("store.db %s: emptied", reason)
                for name in ("meta", "finality", "undo", "api_objects", *TABLES):
                    database.execute(f"DELETE FROM {name}")  # noqa: S608
            database.executemany(
                "INSERT OR REPLACE INTO meta VALUES (?, ?)", (("cluster", self.cluster), ("version", __version__))
            )

    def _why_unusable(self, cluster: bytes, version: str) -> str:
        """Returns why the rows that ``version`` wrote cannot be used; empty if they can.

        Versions up to 0.3.0 did not record theirs.

        A program that was too old for its cluster dropped node infos, and counted envelopes as templates that were none.
        """
        if cluster != self.cluster:
            return "belongs to another cluster"
        policy = self._tables.read(POLICY, 1)
        is_too_old = policy is not None and least_version_in(policy[1]) > max(
            release_of(version), compatibility.LEAST_VERSION.since
        )
        return "was written by a version that was too old for the cluster" if is_too_old else ""

    def _load(self) -> None:
        self._objects = {(row[0], row[1]): object_from(row) for row in self._tables.scan(OBJECTS)}
        newest = self._tables.scan(BLOCKS, "number = (SELECT max(number) FROM blocks)")
        self._tip = block_from(newest[0]) if newest else None
        self._known.clear()
        self.revision += 1
        self.log_revision += 1
        self._revisions.update(iter(TABLES))
        self._look_ahead(
            [*((kind, object_id) for kind, rows in self._by_kind.items() for object_id in rows), *self._objects], everything=True
        )

    def _once(self, table: str, cache_key: Any, read: Callable[[], T]) -> T:
        """Returns the result of ``read``, which is cached under ``cache_key`` until ``table`` changes."""
        known = self._known[table]
        if cache_key not in known:
            known[cache_key] = read()
        value: T = known[cache_key]
        return value

    def close(self) -> None:
        self._database.close()

    # writing

    @contextmanager
    def batch(self) -> Iterator[Writer]:
        """Writes any number of blocks in one transaction, and then calls the subscribers. If it fails, nothing of it stays.

        Raises StorageUnavailable when the disk cannot be written.
        """
        try:
            with collector_paused(), transaction(self._database):
                writer = Writer(self._database, self._objects)
                yield writer
                writer.finish()
        except BaseException:
            self._load()
            raise
        self._tip = writer.tip
        self.revision += bool(writer.changed - _TABLES_OF_TIME - {LOG.name})
        self.log_revision += LOG.name in writer.changed
        self._revisions.update(writer.changed)
        for name in writer.changed:
            self._known.pop(name, None)
        if {ORGANISATIONS.name, ORGANISATION_RECORDS.name, POLICY.name} & writer.changed:
            self._known.pop(NODES.name, None)
        if writer.touched or NAMESPACES.name in writer.changed:
            namespaces_changed = NAMESPACES.name in writer.changed or any(kind == NAMESPACE for kind, _ in writer.touched)
            self._look_ahead(writer.touched, everything=namespaces_changed)
        for callback in tuple(self._subscribers):
            callback()

    def become(self, other: Projection) -> None:
        """Replaces the chain's state with that of ``other``, in one step: no reader sees a state in between."""
        with collector_paused(), transaction(self._database) as database:
            for name in ("finality", "undo", *TABLES):
                database.execute(f"DELETE FROM {name}")  # noqa: S608
                for row in other._database.execute(f"SELECT * FROM {name}"):  # noqa: S608
                    database.execute(f"INSERT INTO {name} VALUES ({', '.join('?' * len(row))})", row)  # noqa: S608
            database.execute("DELETE FROM meta WHERE name='floor'")
            for row in other._database.execute("SELECT * FROM meta WHERE name='floor'"):
                database.execute("INSERT INTO meta VALUES (?, ?)", row)
        self._load()
        for callback in tuple(self._subscribers):
            callback()

    # subscriptions

    def subscribe(self, callback: Callable[[], None]) -> Callable[[], None]:
        """Calls ``callback`` after every batch of blocks, rollbacks and finality changes. It must be quick, and not raise.

        Returns a function that ends the subscription.
        """
        self._subscribers.append(callback)
        return lambda: self._subscribers.remove(callback)

    def subscribe_objects(self, callback: Callable[[Key], None]) -> None:
        """Calls ``callback`` with each existing object, and from now on with each that is created, changed or deleted.

        It must be quick, and neither raise nor read. It is called before the subscribers of :meth:`subscribe`.
        """
        self._object_subscribers.append(callback)
        for row in self.objects():
            callback((row.kind, row.object_id))

    def revision_of(self, *tables: Table) -> int:
        """Returns a number that rises when one of ``tables`` changes."""
        return sum(self._revisions[table.name] for table in tables)

    async def wait_until(self, predicate: Callable[[], bool], timeout_s: float) -> None:
        """Returns once ``predicate`` holds. It is checked now and after every batch. Raises DeadlineExceeded."""
        if predicate():
            return
        done = asyncio.Event()
        unsubscribe = self.subscribe(lambda: done.set() if predicate() else None)
        try:
            async with asyncio.timeout(timeout_s):
                await done.wait()
        except TimeoutError as error:
            raise DeadlineExceeded(
                f"the chain did not confirm it within {timeout_s:g} s",
                hint="check that the RPC endpoint answers and its blocks advance (`veil doctor`)",
            ) from error
        finally:
            unsubscribe()

    # objects

    def with_annex(self, envelope: Envelope) -> Envelope:
        """Returns ``envelope`` with the lists of its annex; unchanged while this node lacks that."""
        annex = self.annexes.get(envelope.annex)
        return envelope if annex is None or annex.object_id != envelope.object_id else envelope.with_annex(annex)

    def object(self, kind: int, object_id: ObjectId) -> ObjectRow | None:
        """Returns the object that is in effect: the chain's, or one that is ahead of it (:mod:`veil.model.store.ahead`)."""
        key = (kind, object_id)
        ahead = self._ahead.shown
        return ahead[key] if key in ahead else self._objects.get(key)

    def begun_s(self, kind: int, id: bytes) -> int:
        """Returns when an object, or a node (NODE and its peer), came to the registry (Unix time); 0 where that is not known."""
        row = self._tables.read(BEGUN, kind, id)
        return row[2] if row else 0

    def objects(self, kind: int | None = None) -> list[ObjectRow]:
        if kind is not None:
            return list(self._by_kind[kind].values())
        return [row for row in (self._objects | self._ahead.shown).values() if row is not None]

    def objects_among(self, kind: int, among: Iterable[ObjectId] | None) -> list[ObjectRow]:
        """Returns the objects of ``kind`` that have these ids; all of them for None."""
        rows = self._by_kind[kind]
        return list(rows.values()) if among is None else [rows[object_id] for object_id in among if object_id in rows]

    def deleted(self) -> Mapping[Key, DeletedRow]:
        """Returns the deleted objects that left data behind: the last one of each name (:mod:`.store.deleted_claims`)."""

        def read() -> dict[Key, DeletedRow]:
            rows = (DeletedRow(**dict(zip(DELETED.columns, row, strict=True))) for row in self._tables.scan(DELETED))
            return {(row.kind, row.object_id): row for row in rows}

        return self._once(DELETED.name, "all", read)

    # what is ahead of the chain

    def put_ahead(self, rows: Iterable[ObjectRow], gone: Iterable[Key] = ()) -> None:
        """Adds objects of which the chain has older generations or none (:mod:`.store.ahead`), and calls the subscribers."""
        rows = list(rows)
        gone = list(gone)
        self._ahead.put(rows, gone)
        self.revision += 1
        self._look_ahead([*gone, *((row.kind, row.object_id) for row in rows)])
        for callback in tuple(self._subscribers):
            callback()

    def _look_ahead(self, touched: list[Key], *, everything: bool = False) -> None:
        """Updates which row is in effect for the objects ``touched``, and reports those that have changed.

        With ``everything`` it also does so for all objects that are ahead of the chain.
        """
        ahead: Iterable[Key] = ()
        if self._ahead:
            ahead = self._ahead.look(
                None if everything else touched,
                self._objects,
                self._ended,
                self._owner_in,
                self.life_block,
            )
        for kind, object_id in (*touched, *ahead):
            if (row := self.object(kind, object_id)) == self._by_kind[kind].get(object_id):
                continue
            self._outdated_rows += object_id in self._by_kind[kind]
            if row is None:
                del self._by_kind[kind][object_id]
            else:
                self._by_kind[kind][object_id] = row
            for callback in self._object_subscribers:
                callback((kind, object_id))
        if self._outdated_rows >= max(OUTDATED_ROWS_MIN, sum(map(len, self._by_kind.values()))):
            self._outdated_rows = 0
            empty_object_caches()
            self.names.forget_unused({row.object_id for row in self.objects()} | {of for _, of in self.deleted()})

    def _owner_in(self, namespace: ObjectRow) -> Address:
        """Returns the owner of an object that the chain lacks: the namespace's owner, once that account has agreed.

        On standby a role's oldest member stands for it, because the settings of nodes name accounts.
        """
        if self.namespace(namespace_of(namespace.object_id)).awaits_owner:
            return Address("")
        role = self.owner_role(namespace.owner) if has_standby_channel(self.policy()) else b""
        holders = self._once(ROLES.name, "all", self.roles).get(role, ()) if role else ()
        return next((node.operator for node in self.members().values() if node.operator in holders), namespace.owner)

    def _ended(self, key: Key) -> int:
        row = self._once(ENDED.name, key, lambda: self._tables.read(ENDED, *key))
        return row[2] if row else 0

    def objects_ahead(self) -> list[ObjectRow]:
        """Returns the objects that the chain has in an older generation, or not at all."""
        return [row for row in self._ahead.shown.values() if row is not None]

    def objects_behind(self) -> list[ObjectRow]:
        """Returns the objects that are deleted in the state channel, and that the chain still has."""
        return [self._objects[key] for key, row in self._ahead.shown.items() if row is None and key in self._objects]

    def anchored_object(self, kind: int, object_id: ObjectId) -> ObjectRow | None:
        """Returns the object as the chain has it, without what is ahead of that."""
        return self._objects.get((kind, object_id))

    def anchored_generation(self, kind: int, object_id: ObjectId) -> int:
        """Returns the object's last generation on the chain; 0 if none is known.

        That includes an object that was deleted since the cluster has had a state channel.
        """
        row = self._objects.get((kind, object_id))
        return row.generation if row else self._ended((kind, object_id))

    def last_generation(self, kind: int, object_id: ObjectId) -> int:
        """Returns the highest generation that this node knows of an object with that id, even of a deleted one."""
        return max(self.anchored_generation(kind, object_id), self._ahead.generation((kind, object_id)))

    def past(self, block: int) -> Past:
        """Returns the chain's state after an earlier block."""
        return Past(self._database, block)

    # namespaces

    def namespace(self, namespace: NamespaceId) -> NamespaceRow:
        """Returns what the registry says of ``namespace`` (16 bytes) besides its object, whether or not that exists."""

        def read() -> NamespaceRow:
            row = self._tables.read(NAMESPACES, namespace)
            return namespace_from(row) if row else NamespaceRow(namespace=namespace)

        return self._once(NAMESPACES.name, namespace, read)

    def home_history(self, namespace: NamespaceId) -> Mapping[PeerId, HomeChange]:
        """Returns the namespace's present and former home nodes."""

        def read() -> dict[PeerId, HomeChange]:
            rows = self._tables.scan(HOME_CHANGES, "namespace = ?", namespace)
            return {peer: HomeChange(block, bool(is_first_list)) for _, peer, block, is_first_list in rows}

        return dict.fromkeys(self.namespace(namespace).homes, HomeChange()) | self._once(HOME_CHANGES.name, namespace, read)

    def life(self, of: bytes) -> NamespaceLife:
        """Returns the present or last life of the namespace with which the id ``of`` begins."""
        return self._once(LIVES.name, namespace_of(of), lambda: life_from(self._tables.read(LIVES, namespace_of(of))))

    def life_block(self, of: bytes) -> int:
        """Returns the block in which that life began; 0 for a first life."""
        row = self._once(LIFE_BLOCKS.name, namespace_of(of), lambda: self._tables.read(LIFE_BLOCKS, namespace_of(of)))
        return row[1] if row else 0

    def decision_limit(self, namespace: NamespaceId) -> int:
        """Returns how many decisions ``namespace`` may use in one key epoch: its own limit, else the default; 0 for no limit."""
        return self.namespace(namespace).decision_limit or self.namespace(EVERY_NAMESPACE).decision_limit

    def restrict(self, restrictions: Mapping[NamespaceId, Restriction]) -> None:
        """Sets the restrictions that count, and calls the subscribers if they differ. The caller has to store them."""
        if restrictions == self._restrictions:
            return
        self._restrictions = restrictions
        self.revision += 1
        self._revisions.update((NAMESPACES.name, RIGHTS.name))
        for callback in tuple(self._subscribers):
            callback()

    def restricted_namespaces(self) -> list[NamespaceId]:
        """Returns the namespaces that have a :meth:`restriction`."""
        return list(self._restrictions)

    def restriction(self, namespace: NamespaceId) -> Restriction | None:
        """Returns what the owner has taken out of the Namespace, while the chain lacks that change."""
        return self._restrictions.get(namespace)

    def rights(self, namespace: NamespaceId, owner: Address, account: Address) -> int:
        """Returns what ``owner`` lets ``account`` do, as a :class:`veil.cluster.chain.records.Right`. A restriction counts."""
        row = self._tables.read(RIGHTS, namespace, owner, account)
        if row is None:
            return 0
        rights: int = row[3]
        restriction = self.restriction(namespace)
        return rights if restriction is None else restriction.rights_left(account, rights)

    def rights_given(self, namespace: NamespaceId, owner: Address) -> dict[Address, int]:
        """Returns the rights that ``owner`` has given, by account. Accounts without any are left out."""
        rows = self._tables.scan(RIGHTS, "namespace = ? AND owner = ? AND rights != 0", namespace, owner)
        return {row[2]: rights for row in rows if (rights := self.rights(namespace, owner, row[2]))}

    def roles(self) -> Mapping[bytes, list[Address]]:
        """Returns the holders of each registry role (32 bytes) that has any."""

        def read() -> dict[bytes, list[Address]]:
            holders: dict[bytes, list[Address]] = {}
            for role, account, _ in self._tables.scan(ROLES, "held"):
                holders.setdefault(role, []).append(account)
            return holders

        return self._once(ROLES.name, "held", read)

    def vacant_roles(self) -> Mapping[bytes, list[Address]]:
        """Returns the former holders of each role that has lost all of them."""

        def read() -> dict[bytes, list[Address]]:
            held = self.roles()
            vacant = defaultdict(list)
            for role, account, _ in self._tables.scan(ROLES):
                if role not in held:
                    vacant[role].append(account)
            return dict(vacant)

        return self._once(ROLES.name, "vacant", read)

    def owner_role(self, owner: Address) -> bytes:
        """Returns the role that the address ``owner`` stands for; empty for an account, or if the registry lacks the role."""
        row = self._once(OWNER_ROLES.name, owner, lambda: self._tables.read(OWNER_ROLES, owner))
        return row[1] if row else b""

    # images

    def images(self) -> ImagesRow | None:
        """Returns the list of allowed images; None if every image is allowed."""
        row = self._once(IMAGES.name, "", lambda: self._tables.read(IMAGES, 1))
        return ImagesRow(root=row[1], images=row[2]) if row and any(row[1]) else None

    def manifest(self, name: Digest) -> Digest | None:
        """Returns the manifest that was committed to for an image's name (Keccak-256 of the reference without a digest)."""
        row = self._tables.read(MANIFESTS, name)
        return row[1] if row and any(row[1]) else None

    def commits_images(self) -> bool:
        """True if there is any commitment to a manifest."""
        return self._once(MANIFESTS.name, "any", lambda: bool(self._tables.scan(MANIFESTS, "manifest != zeroblob(32)")))

    # nodes, epochs, policy

    def members(self) -> Mapping[PeerId, NodeRow]:
        """Returns the nodes that may be in the mesh: proven, and Active or Cordoned."""
        return self.nodes().members

    def nodes(self) -> NodeRows:
        """Returns every peer ever registered, in the order of registration. Only proven ones are eligible for anything."""

        def read() -> NodeRows:
            origins = {row[0]: row[1] for row in self._tables.scan(ORGANISATIONS)}
            rows = [node_from(row) for row in self._tables.scan(NODES)]
            rows = [replace(row, origin=origins[row.operator]) if row.operator in origins else row for row in rows]
            records = [organisation_from(row) for row in self._tables.scan(ORGANISATION_RECORDS)]
            small = small_among(rows, records, self.policy(), lambda row: row.organisation)
            rows = [replace(row, is_small=True) if row.peer in small else row for row in rows]
            names = {record.id: record.name for record in records}
            rows = [replace(row, organisation_name=names[row.organisation]) if row.organisation in names else row for row in rows]
            if compatibility.ORGANISATION_LABELS.is_in(least_version_in(self.policy())):
                rows = [replace(row, labels=_with_organisation(row)) for row in rows]
            return NodeRows(_with_unique_names(sorted(rows, key=lambda row: row.registered_rv)))

        return self._once(NODES.name, "all", read)

    def node(self, peer: PeerId) -> NodeRow | None:
        return self.nodes().by_peer.get(peer)

    def address_blocks(self) -> Mapping[PeerId, int]:
        """Returns the number of each node's block of the Pod network (:mod:`veil.model.store.address_blocks`)."""
        return self._once(ADDRESS_BLOCKS.name, "all", lambda: {row[1]: row[0] for row in self._tables.scan(ADDRESS_BLOCKS)})

    def organisation_of(self, account: Address) -> Address:
        """Returns the account that stands for ``account`` wherever operators are counted."""
        row = self._once(ORGANISATIONS.name, account, lambda: self._tables.read(ORGANISATIONS, account))
        return Address(row[1]) if row else account

    def enrolled(self, organisation: Address) -> list[Address]:
        """Returns the accounts that :meth:`organisation_of` gives ``organisation`` for, also former keys and nodes' accounts."""

        def read() -> list[Address]:
            return sorted(Address(row[0]) for row in self._tables.scan(ORGANISATIONS, "organisation = ?", organisation))

        return list(self._once(ORGANISATIONS.name, ("enrolled", organisation), read))

    def organisations(self) -> tuple[OrganisationRow, ...]:
        """Returns one record for each organisation and witness, oldest first.

        A registry that an administrator runs stores a record at its first change. Until then it follows from the oldest member.
        """

        def read() -> tuple[OrganisationRow, ...]:
            implied: dict[Address, OrganisationRow] = {}
            for node in self.members().values() if self.council() is None else ():
                implied.setdefault(node.organisation, OrganisationRow(id=node.organisation, key=node.operator, seat=node.peer))
            stored = sorted(map(organisation_from, self._tables.scan(ORGANISATION_RECORDS)), key=lambda row: row.joined)
            return tuple((implied | {row.id: row for row in stored}).values())

        return self._once(NODES.name, "organisations", read)

    def council(self) -> Address | None:
        """Returns the council of a founded cluster, or None where an administrator runs the registry."""
        row = self._once(COUNCIL.name, "", lambda: self._tables.read(COUNCIL, 1))
        return Address(row[1]) if row else None

    def epochs(self) -> list[EpochRow]:

        def read() -> list[EpochRow]:
            return [EpochRow(epoch=e, digest=d, active=bool(a)) for e, d, a in self._tables.scan(EPOCHS)]

        return list(self._once(EPOCHS.name, "all", read))

    def active_epoch(self) -> EpochRow | None:
        """Returns the epoch that rounds use: the oldest that is not retired."""
        return next((row for row in self.epochs() if row.active), None)

    def next_epoch(self) -> EpochRow | None:
        """Returns the epoch that replaces the active one when that is retired. It is prepared until then."""
        return next((row for row in self.epochs()[1:] if row.active and row != self.active_epoch()), None)

    def notices(self) -> tuple[NoticeRow, ...]:
        """Returns the weaker limits that the registry has, and that are not in force yet."""
        return self._once(NOTICES.name, "all", lambda: tuple(map(notice_from, self._tables.scan(NOTICES))))

    def announced_policy(self) -> bytes:
        """Returns the policy as the registry stores it, even if it is not in force yet. A change of the policy starts from it."""
        return next((row.value for row in self.notices() if row.what is Announced.POLICY), self.policy())

    def policy(self) -> bytes:
        """Returns the policy that is in force."""
        row = self._once(POLICY.name, "", lambda: self._tables.read(POLICY, 1))
        return row[1] if row else b""

    def term(self) -> Term:
        """Returns the term of the newest block here; 0 before the first."""
        row = self.tip()
        return row.term if row else Term(0)

    def term_members(self, term: int) -> tuple[PeerId, ...]:
        """Returns the peers, sorted, that were Active, proven and not small when the last block before ``term`` was applied.

        Empty when that block is not reached yet, or was before the first event.
        """
        return self._term(term)[1]

    def terms_since(self, term: Term) -> int:
        """Returns how many terms have begun after ``term``, however they are numbered and however long the chain stood still.

        The result is lower if this node has not seen the blocks of a term.
        """
        return self._once(TERMS.name, ("since", term), lambda: len(self._tables.scan(TERMS, "term > ?", term)))

    def term_seed(self, term: int) -> bytes:
        """Returns the registry's hash chain at the last block before ``term``, which is the same for every reader.

        It is empty in the same cases as :meth:`term_members`.
        """
        return self._term(term)[0]

    def _term(self, term: int) -> tuple[bytes, tuple[PeerId, ...]]:
        """Returns the seed and the members of ``term``."""
        return (b"", ()) if term > self.term() else self._once(TERMS.name, term, lambda: self._read_term(term))

    def _read_term(self, term: int) -> tuple[bytes, tuple[PeerId, ...]]:
        rows = self._tables.scan(TERMS, "term = (SELECT max(term) FROM terms WHERE term <= ?)", term)
        _, seed, members = rows[0] if rows else (term, b"", b"")
        return seed, tuple(PeerId(members[i : i + 32]) for i in range(0, len(members), 32))

    # the placement log

    def log(self, shard: int) -> list[LogRow]:
        """Returns every append of ``shard``, by sequence."""
        return [_log_from(row) for row in self._tables.scan(LOG, "shard = ?", shard)]

    def log_at(self, shard: int, sequence: int) -> LogRow | None:
        return self._once(LOG.name, (shard, sequence), lambda: self._read_append(shard, sequence))

    def _read_append(self, shard: int, sequence: int) -> LogRow | None:
        row = self._tables.read(LOG, shard, sequence)
        return _log_from(row) if row else None

    def newest_appends(self, shard: int, count: int) -> list[LogRow]:
        """Returns the last ``count`` appends of :meth:`log`."""
        newest = "shard = ? AND sequence > (SELECT max(sequence) FROM log WHERE shard = ?) - ?"

        def read() -> list[LogRow]:
            return [_log_from(row) for row in self._tables.scan(LOG, newest, shard, shard, count)]

        return list(self._once(LOG.name, (shard, "newest", count), read))

    # where it stands

    def head(self) -> tuple[int, bytes]:
        """Returns the registry's head as of the last block: how many events there were, and the hash chain over them."""
        row = self.tip()
        return (row.rv, row.accumulator) if row else (0, EMPTY_ACCUMULATOR)

    def cursor(self) -> ProjectionCursor:
        """Returns where to continue reading the chain. An empty projection starts after block 0."""
        known = tuple(block_from(row) for row in self._tables.scan(BLOCKS))
        if not known:
            return ProjectionCursor(block=0, rv=0, accumulator=EMPTY_ACCUMULATOR)
        return ProjectionCursor(block=known[-1].number, rv=known[-1].rv, accumulator=known[-1].accumulator, known=known)

    def finality(self, level: str) -> int:
        """Returns the newest block that has reached ``level`` ("latest", "safe", "finalized"); 0 when none has."""
        if level == LATEST:
            row = self.tip()
            return row.number if row else 0
        query = "SELECT block FROM finality WHERE level=?"
        level_row = self._once("finality", level, lambda: self._database.execute(query, (level,)).fetchone())
        return level_row[0] if level_row else 0

    def tip(self) -> BlockRow | None:
        """Returns the newest block here; None before the first."""
        return self._tip


def _with_organisation(row: NodeRow) -> dict[str, str]:
    """Returns the node's labels. An account that has not agreed to operate the node does not lend it its organisation's name."""
    labels = {name: value for name, value in row.labels.items() if name != ORGANISATION_LABEL}
    return labels | {ORGANISATION_LABEL: row.organisation_name or row.organisation} if row.confirmed_operator else labels


def _with_unique_names(rows: list[NodeRow]) -> list[NodeRow]:
    taken: set[str] = set()
    unique_rows: list[NodeRow] = []
    for row in rows:
        name = row.name if row.name not in taken else f"{row.name[:54]}-{row.peer.hex()[:8]}"
        taken.add(name)
        unique_rows.append(row if name == row.name else replace(row, name=name))
    return unique_rows


def _log_from(row: Row) -> LogRow:
    values: dict[str, Any] = dict(zip(LOG.columns, row, strict=True))
    return LogRow(**values)
