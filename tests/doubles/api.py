"""The ports of the API without a chain and without containers, with faults on demand.

Nothing in ``veil`` imports this module. What is written is given generations and uids as a chain would, at once.
"""

import asyncio
import dataclasses
import itertools
import uuid
from collections.abc import AsyncIterator, Callable, Sequence
from pathlib import Path
from typing import Any

from tests.doubles.runtime import FakeSession
from veil.api.extension import ApiExtension
from veil.api.server import ApiServer
from veil.api.sources import ApiSources
from veil.api.verbs.verbs import Verbs
from veil.base.types import Clock, LogOptions, Obj, Random, SystemClock
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.errors import NotFound, VeilError
from veil.features.autoscaling.api import autoscaling_api
from veil.features.backups.api import BackupSource, backups_api
from veil.features.gitops.api import gitops_api
from veil.host.runtime.ports import ExecSession
from veil.model.manifest.finalizers.git_sources import is_held
from veil.model.store.objects import RV_BLOCK, ObjectStore
from veil.model.wire.aliases import NameKey
from veil.model.wire.compatibility import ReleaseFeature
from veil.node.ports.store import FeatureStore
from veil.secrecy.access.authorizer import Authorizer
from veil.secrecy.access.log import AccessLog
from veil.secrecy.access.role_book import RoleBook
from veil.secrecy.objects.assemble import API_VERSION
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.metadata.notes import ObjectNotes


class FakeWriter:
    """Implements :class:`veil.api.ports.ObjectWriter` in memory. Errors put into ``faults`` are raised by the next calls."""

    def __init__(self, on_deleted: Callable[[Obj], object] | None = None) -> None:
        self.faults: list[VeilError] = []
        self.lacking: set[ReleaseFeature] = set()
        self.seals = True
        self.has_hidden_names = False
        self.name_key: NameKey | None = None
        self.applied: list[Obj] = []
        self.deleted: list[Obj] = []
        self.cordoned: list[tuple[str, bool]] = []
        self.hold = asyncio.Event()
        """Clear it to keep writes waiting."""
        self.hold.set()
        self._on_deleted = on_deleted
        self._generations: dict[tuple[str, str, str], int] = {}

    def seals_by_default(self) -> bool:
        return self.seals

    def hides_names(self, namespace: str) -> bool:
        return self.has_hidden_names

    def public_name(self, kind: str, namespace: str, name: str) -> str:
        return self.name_key.alias(kind, name) if self.name_key else name

    def has(self, feature: ReleaseFeature) -> bool:
        return feature not in self.lacking

    def check(self, wanted: Admitted, live: Obj | None) -> None:
        """Memory has room for every object."""

    async def preview(self, wanted: Admitted, live: Obj | None, assumed_names: str = "") -> Obj | None:
        return None

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        await self.hold.wait()
        self._fail()
        parts = wanted.parts
        named = {"name": parts.name, "namespace": parts.namespace, "labels": parts.labels}
        metadata = {key: value for key, value in named.items() if value}
        obj = {"apiVersion": API_VERSION, "kind": parts.kind, "metadata": metadata, "spec": wanted.spec}
        self.applied.append(obj)
        key = (parts.kind, parts.namespace, parts.name)
        self._generations[key] = self._generations.get(key, 0) + 1
        uid = live["metadata"]["uid"] if live else str(uuid.uuid4())
        return {**obj, "metadata": {**metadata, "uid": uid, "generation": self._generations[key]}}

    async def annotate(self, live: Obj, notes: ObjectNotes, *, insists: bool = False) -> Obj:
        """There is no other node to share them with."""
        return live

    async def defer(self, obj: Obj, cascade: str, grace_s: int | None = None) -> Obj | None:
        return None

    async def delete(self, obj: Obj) -> bool:
        await self.hold.wait()
        self._fail()
        if obj["kind"] == "GitSource" and is_held(obj["spec"]):
            return False
        await self.release(obj)
        return True

    async def release(self, obj: Obj) -> None:
        self.deleted.append(obj)
        if self._on_deleted is not None:
            self._on_deleted(obj)

    async def undelete(self, namespace: str, name: str) -> Obj:
        raise NotFound(f"no node holds data of a deleted claim {name} in namespace {namespace}")

    async def cordon(self, node: Obj, *, unschedulable: bool) -> None:
        await self.hold.wait()
        self._fail()
        self.cordoned.append((node["metadata"]["name"], unschedulable))

    def _fail(self) -> None:
        if self.faults:
            raise self.faults.pop(0)


class FakeLogs:
    """Implements :class:`veil.api.ports.LogSource`: lines by instance name."""

    def __init__(self) -> None:
        self.lines: dict[str, list[bytes]] = {}
        self.asked: list[tuple[str, LogOptions]] = []
        self.more = asyncio.Event()
        """What a follower waits for before it looks at ``lines`` again."""
        self.finished = False
        """Whether followers come to the end of the log."""

    async def logs(self, instance: Obj, options: LogOptions) -> AsyncIterator[bytes]:
        name = instance["metadata"]["name"]
        self.asked.append((name, options))
        if name not in self.lines:
            raise NotFound(f"{name} has no log yet", hint="wait until it runs")
        sent = max(0, len(self.lines[name]) - options.tail_lines) if options.tail_lines is not None else 0
        while True:
            for line in self.lines[name][sent:]:
                sent += 1
                yield line
            if not options.follow or (self.finished and sent >= len(self.lines[name])):
                return
            if sent < len(self.lines[name]):
                continue
            await self.more.wait()
            self.more = asyncio.Event()


class FakeExecs:
    """Implements :class:`veil.api.ports.ExecSource`: every command gives its input back in upper case, and ends with 7."""

    def __init__(self) -> None:
        self.opened: list[tuple[str, str, tuple[str, ...], bool, FakeSession]] = []
        self.ephemeral: list[Obj] = []
        self.users: list[str] = []
        self.restarted: list[tuple[str, int | None, FakeSession]] = []
        self.faults: list[VeilError] = []

    async def open_exec(self, instance: Obj, *, container: str, command: Sequence[str], tty: bool, user: str = "") -> ExecSession:
        self.users.append(user)
        if self.faults:
            raise self.faults.pop(0)
        session = FakeSession()
        self.opened.append((instance["metadata"]["name"], container, tuple(command), tty, session))
        return session

    async def restart(self, instance: Obj, *, grace_s: int | None = None, user: str = "") -> ExecSession:
        """It ends when the session's input does."""
        self.users.append(user)
        if self.faults:
            raise self.faults.pop(0)
        session = FakeSession()
        self.restarted.append((instance["metadata"]["name"], grace_s, session))
        return session

    async def add_ephemeral(self, instance: Obj, container: Obj, *, user: str = "") -> None:
        self.ephemeral.append(container)

    async def attach(self, instance: Obj, container: str, *, user: str = "") -> ExecSession:
        return await self.open_exec(instance, container=container, command=["cat"], tty=False, user=user)

    async def open_port(self, instance: Obj, port: int, *, user: str = "") -> ExecSession:
        return await self.open_exec(instance, container="", command=[f"port {port}"], tty=False, user=user)


class FakeDrainer:
    """Implements :class:`veil.api.ports.Drainer` for node-1: each call gives back the next of ``left``, then nothing."""

    name = "node-1"

    def __init__(self) -> None:
        self.faults: list[VeilError] = []
        self.left: list[list[Obj]] = []
        self.asked: list[str] = []
        self.staying: list[str] = []
        self.validator: list[Obj] = []
        """What the next answers say of the validator."""
        self.evicted: list[tuple[str, str, bool]] = []
        self.here: set[str] = set()
        """Names of what can be evicted; it is gone when it is asked for again."""

    @property
    def validates(self) -> bool:
        return bool(self.validator)

    def leaving(self) -> list[Obj]:
        return list(self.left[0]) if self.left else []

    def evict(self, namespace: str, name: str, *, at_once: bool) -> Obj:
        if name not in self.here:
            raise NotFound(f"{namespace}/{name} is not on node-1")
        self.here.remove(name)
        self.evicted.append((namespace, name, at_once))
        return {"kind": "Eviction", "apiVersion": API_VERSION, "namespace": namespace, "name": name}

    def drain(self, node: Obj, *, force: bool = False) -> Obj:
        self.asked.append(node["metadata"]["name"])
        if self.faults:
            raise self.faults.pop(0)
        left = self.left.pop(0) if self.left else []
        validator = {"validator": self.validator.pop(0)} if self.validator else {}
        return {"kind": "Drain", "apiVersion": API_VERSION, "left": left, "staying": self.staying, **validator}


class FakePreviewer:
    """Answers for previews by a source's name."""

    def __init__(self) -> None:
        self.previews: dict[str, Obj | VeilError] = {}

    async def preview(self, namespace: str, name: str) -> Obj:
        found = self.previews[name]
        if isinstance(found, VeilError):
            raise found
        return found


class FakeAuditor:
    """Implements :class:`veil.api.ports.Auditor`: reports and transcripts by a placement's name."""

    def __init__(self) -> None:
        self.reports: dict[str, Obj] = {}
        self.transcripts: dict[str, Obj] = {}
        self.names: dict[str, str] = {}
        """The placement that each leaf means."""

    async def audit(self, name: str, *, leaf: str = "", ask_contract: bool = False) -> Obj:
        return self._found(self.reports, self.names.get(leaf, name))

    async def transcript(self, name: str, *, leaf: str = "") -> Obj:
        return self._found(self.transcripts, self.names.get(leaf, name))

    def _found(self, known: dict[str, Obj], name: str) -> Obj:
        if name not in known:
            raise NotFound(f'placements.veil.dev "{name}" not found', hint="`veil get placements` lists the newest")
        return known[name]


def features_api(
    store: ObjectStore, writer: Any, clock: Clock, *, previewer: FakePreviewer | None = None, backups: Any = None
) -> list[ApiExtension]:
    """Returns the extensions that take part in a real node's writes, in its order. Backups have routes only with a source."""
    of_backups = backups_api(backups, FeatureStore(store), writer, clock)
    return [
        gitops_api(FeatureStore(store), (previewer or FakePreviewer()).preview),
        of_backups if backups is not None else dataclasses.replace(of_backups, routes=()),
        autoscaling_api(FeatureStore(store)),
    ]


def verbs_of(store: ObjectStore, writer: Any, clock: Clock, random: Random) -> Verbs:
    """Returns the verbs as a real node has them, with its features."""
    return Verbs(store, writer, clock, random, features_api(store, writer, clock))


class FakeNode:
    """A real server on unix sockets over a real object store in memory, with the fakes above behind it.

    The default namespace is there. Names in ``hidden`` do not exist for the controllers.
    """

    def __init__(self, directory: Path) -> None:
        counter = itertools.count(1, RV_BLOCK)
        self.store = ObjectStore(None, reserve_rv=lambda count: next(counter))
        self.writer = FakeWriter(self._forget)
        self.logs = FakeLogs()
        self.auditor = FakeAuditor()
        self.drainer = FakeDrainer()
        self.previewer = FakePreviewer()
        self.execs = FakeExecs()
        self.access_log = AccessLog(directory / "access.log", SystemClock())
        self.roles = RoleBook(directory / "roles", self.store, self._life_of, SystemClock())
        self.store.subscribe("Namespace", lambda event: self.roles.namespaces_changed())
        self.sources = ApiSources(
            authorizer=Authorizer(self.roles.in_effect),
            role_book=lambda: self.roles,
            store=self.store,
            writer=self.writer,
            logs=self.logs,
            auditor=self.auditor,
            drainer=self.drainer,
            execs=self.execs,
        )
        self._backups: BackupSource | None = None
        self.sources = self.sources_with()
        self.server = ApiServer(self.sources, self.access_log)
        self.hidden: set[str] = set()
        self.socket = directory / "api.sock"
        self.controllers_socket = directory / "controllers.sock"

    def sources_with(self, **sources: Any) -> ApiSources:
        """Returns the node's sources with others in their place. The features work on the store and the writer of the result."""
        changed = dataclasses.replace(self.sources, **sources)
        extensions = features_api(changed.store, changed.writer, changed.clock, previewer=self.previewer, backups=self._backups)
        return dataclasses.replace(changed, extensions=extensions)

    def give(self, *, backups: BackupSource | None = None, **sources: Any) -> None:
        """Gives the server more sources, for the listeners that it opens from now on."""
        self._backups = backups or self._backups
        self.sources = self.server._sources = self.sources_with(**sources)

    async def start(self) -> None:
        self.store.put({"apiVersion": API_VERSION, "kind": "Namespace", "metadata": {"name": "default"}, "spec": {}})
        await self.server.listen_unix(self.socket)
        await self.server.listen_controllers(self.controllers_socket, lambda obj: obj["metadata"]["name"] not in self.hidden)

    async def close(self) -> None:
        await self.server.close()
        self.store.close()

    def client(self, *, controllers: bool = False) -> ApiClient:
        return ApiClient(unix_config(self.controllers_socket if controllers else self.socket))

    def _life_of(self, namespace: str) -> bytes | None:
        found = self.store.find("Namespace", "", namespace)
        return found["metadata"]["uid"].encode() if found else None

    def _forget(self, obj: Obj) -> None:
        self.store.delete(obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"])


def a_workload(name: str = "hello", **spec: Any) -> Obj:
    """A Workload as a user writes it."""
    container = {"name": "main", "image": "busybox", "resources": {"requests": {"cpu": "250m", "memory": "64Mi"}}}
    return {
        "apiVersion": API_VERSION,
        "kind": "Workload",
        "metadata": {"name": name, "namespace": "default", "labels": {"app": name}},
        "spec": {"replicas": 2, "template": {"network": "none", "containers": [container]}, **spec},
    }


def a_gitsource(name: str = "shop", **spec: Any) -> Obj:
    """A GitSource as a user writes it."""
    return {
        "apiVersion": API_VERSION,
        "kind": "GitSource",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"url": "https://git.example.org/team/shop.git", "ref": {"branch": "main"}, **spec},
    }


def a_node(name: str = "node-1", *, cordoned: bool = False) -> Obj:
    """A Node as the node has it."""
    return {
        "apiVersion": API_VERSION,
        "kind": "Node",
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
        "spec": {"unschedulable": cordoned, "taints": {"dedicated": "gpu"}},
        "status": {
            "phase": "Cordoned" if cordoned else "Active",
            "peerID": name,
            "conditions": [{"type": "Reachable", "status": "True", "reason": "Alive", "message": ""}],
        },
    }


def an_instance(name: str = "hello-1-0", phase: str = "Running", **status: Any) -> Obj:
    """An Instance as the node has it."""
    owner, generation, replica = name.rsplit("-", 2)
    return {
        "apiVersion": API_VERSION,
        "kind": "Instance",
        "metadata": {"name": name, "namespace": "default", "labels": {"veil.dev/workload": owner}},
        "spec": {"workload": owner, "generation": int(generation), "replica": int(replica)},
        "status": {"phase": phase, "ready": phase == "Running", "restarts": 0, **status},
    }
