"""An API and repositories in memory, which fail, wait and are counted as a test says."""

import asyncio
import hashlib
import itertools
from collections import Counter
from collections.abc import Callable
from copy import deepcopy
from typing import Any, NamedTuple

from veil.api import field_managers
from veil.base.types import Obj
from veil.client.kinds import GITSOURCES, NAMESPACES, WORKLOADS, Resource
from veil.errors import AlreadyExists, Conflict, FieldError, ManifestInvalid, NotFound, RefNotFound, VeilError
from veil.features.gitops.api import MANAGERS
from veil.features.gitops.build.random_values import RandomFields
from veil.features.gitops.build.units import SyncUnit
from veil.model.manifest.kubernetes.shared_names import written_as
from veil.model.manifest.validation.credentials import masked, unmasked
from veil.model.manifest.validation.validate import default, validate_object
from veil.model.manifest.withheld import withheld_from

API_VERSION = "veil.dev/v1alpha1"


def workload(name: str, image: str = "busybox:1", **metadata: Any) -> Obj:
    """As a person writes it into a file."""
    container = {"name": "main", "image": image, "resources": {"requests": {"cpu": "100m", "memory": "32Mi"}}}
    return {
        "apiVersion": API_VERSION,
        "kind": "Workload",
        "metadata": {"name": name, **metadata},
        "spec": {"replicas": 1, "template": {"containers": [container]}},
    }


class MemoryApi:
    """One API for all doors, as Kubernetes': it deletes what has finalizers once they are gone.

    ``before`` is called with each request and may raise, ``watcher`` with each GitSource that changed, and whether it is gone.
    """

    def __init__(self) -> None:
        self.objects: dict[tuple[str, str, str], Obj] = {}
        self.requests: list[str] = []
        self.written: Counter[str] = Counter()
        """Writes of spec or labels, by object: each is a transaction."""
        self.before: Callable[[str], None] = lambda request: None
        self.watcher: Callable[[Obj, bool], None] = lambda source, gone: None
        self.most_at_once = 0
        self._at_once = 0
        self._numbers = itertools.count(1)
        self.put({"apiVersion": API_VERSION, "kind": "Namespace", "metadata": {"name": "shop"}, "spec": {}})

    def put(self, obj: Obj) -> Obj:
        key = obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
        known = self.objects.get(key)
        uid = known["metadata"]["uid"] if known else f"uid-{next(self._numbers)}"
        self.objects[key] = {**deepcopy(obj), "metadata": {**deepcopy(obj["metadata"]), "uid": uid}}
        if obj["kind"] == "GitSource":
            self.watcher(deepcopy(self.objects[key]), False)
        return self.objects[key]

    def source(self, name: str = "site", **spec: Any) -> Obj:
        """Make one, or change its spec."""
        known = self.objects.get(("GitSource", "shop", name), {})
        given = {"url": "file:///srv/shop.git", "ref": {"branch": "main"}, "interval": "1m", **known.get("spec", {}), **spec}
        metadata = {**known.get("metadata", {}), "name": name, "namespace": "shop"}
        made = {"apiVersion": API_VERSION, "kind": "GitSource", "metadata": metadata, "spec": given}
        return self.put(made | ({"status": known["status"]} if "status" in known else {}))

    def status(self, name: str = "site") -> Obj:
        return self.objects["GitSource", "shop", name].get("status", {})

    def condition(self, kind: str = "Ready", name: str = "site") -> tuple[str, str, str]:
        (found,) = (one for one in self.status(name)["conditions"] if one["type"] == kind)
        return found["status"], found["reason"], found["message"]

    def workloads(self) -> set[str]:
        return {name for kind, _, name in self.objects if kind == "Workload"}

    def live(self, name: str) -> Obj:
        return self.objects["Workload", "shop", name]

    def events(self) -> list[str]:
        return [obj["reason"] for (kind, _, _), obj in self.objects.items() if kind == "Event"]

    def notes(self) -> list[str]:
        return [obj["message"] for (kind, _, _), obj in self.objects.items() if kind == "Event"]

    async def _enter(self, request: str) -> None:
        self._at_once += 1
        self.most_at_once = max(self.most_at_once, self._at_once)
        try:
            self.requests.append(request)
            self.before(request)
            await asyncio.sleep(0.01)
        finally:
            self._at_once -= 1

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        await self._enter(f"find {resource.kind} {name}")
        return deepcopy(self.objects.get((resource.kind, namespace, name)))

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj:
        await self._enter(f"list {resource.kind}")
        found = [obj for (kind, of, _), obj in self.objects.items() if kind == resource.kind and namespace in ("", of)]
        return {"items": deepcopy(found)}

    async def create(self, resource: Resource, obj: Obj, namespace: str = "", *, dry_run: bool = False) -> Obj:
        name = obj["metadata"].get("name") or f"{obj['metadata']['generateName']}{next(self._numbers)}"
        await self._enter(f"{'try' if dry_run else 'create'} {resource.kind} {name}")
        if (resource.kind, namespace, name) in self.objects:
            raise AlreadyExists("there already")
        if resource.namespaced and ("Namespace", "", namespace) not in self.objects:
            raise NotFound("no such namespace")
        new = {**obj, "metadata": {**obj["metadata"], "name": name}}
        return await self._take(resource, new, None, dry_run)

    async def update(
        self, resource: Resource, obj: Obj, *, subresource: str = "", dry_run: bool = False, written_as: str = ""
    ) -> Obj:
        metadata = obj["metadata"]
        await self._enter(f"{'try' if dry_run else 'update'} {resource.kind} {metadata['name']}")
        live = self.objects.get((resource.kind, metadata.get("namespace", ""), metadata["name"]))
        if live is None:
            raise NotFound("gone")
        return await self._take(resource, obj, live, dry_run)

    async def apply(
        self, resource: Resource, obj: Obj, *, manager: str, force: bool = False, dry_run: bool = False, written_as: str = ""
    ) -> Obj:
        namespace = obj["metadata"].get("namespace", "")
        live = self.objects.get((resource.kind, namespace, obj["metadata"]["name"]))
        new = field_managers.apply(live, obj, manager=manager, force=force, now="", own_managers=MANAGERS)
        return await (
            self.update(resource, new, dry_run=dry_run) if live else self.create(resource, new, namespace, dry_run=dry_run)
        )

    async def _take(self, resource: Resource, obj: Obj, live: Obj | None, dry_run: bool) -> Obj:
        obj = unmasked(obj, live) | ({"status": live["status"]} if live and "status" in live else {})
        if resource in (WORKLOADS, NAMESPACES, GITSOURCES):
            bare = {key: obj["metadata"][key] for key in ("name", "namespace", "labels") if obj["metadata"].get(key)}
            obj = {**obj, "spec": default(validate_object({**obj, "metadata": bare}))["spec"]}
            decided = [(one["spec"], one["metadata"].get("labels")) for one in (obj, live) if one]
            if not dry_run and (live is None or decided[0] != decided[1]):
                self.written[obj["metadata"]["name"]] += 1
        return deepcopy(obj if dry_run else self.put(obj))

    async def patch(self, resource: Resource, name: str, change: Obj, namespace: str = "", *, subresource: str = "") -> Obj:
        assert resource == GITSOURCES
        await self._enter(f"status {' '.join(sorted(change['status']))}" if subresource else f"patch GitSource {name}")
        live = self.objects.get((resource.kind, namespace, name))
        if live is None:
            raise NotFound("gone")
        if not subresource:
            live["metadata"]["finalizers"] = change["metadata"]["finalizers"] or []
            return self._purged(live) if live["metadata"].get("deletionTimestamp") else self.put(live)
        live["status"] = live.get("status", {}) | deepcopy(change["status"])
        return deepcopy(live)

    async def delete(self, resource: Resource, name: str, namespace: str = "", *, uid: str = "") -> Obj:
        await self._enter(f"delete {resource.kind} {name}")
        live = self.objects.get((resource.kind, namespace, name))
        if live is None:
            raise NotFound("gone")
        if uid and uid != live["metadata"]["uid"]:
            raise Conflict("another one")
        live["metadata"].setdefault("deletionTimestamp", "now")
        return self._purged(live)

    def _purged(self, live: Obj) -> Obj:
        """Gone, unless it has a finalizer."""
        if live["metadata"].get("finalizers"):
            return self.put(live)
        key = live["kind"], live["metadata"].get("namespace", ""), live["metadata"]["name"]
        if live["kind"] == "GitSource":
            self.watcher(deepcopy(live), True)
        return self.objects.pop(key)


class OwnDoor(MemoryApi):
    """The same API as a node's controllers see it: without the sources that this node cannot read yet."""

    def __init__(self, api: MemoryApi) -> None:
        self.__dict__ = api.__dict__

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj:
        items = (await super().list(resource, namespace))["items"]
        return {"items": [obj for obj in items if not withheld_from(obj)]}


class PeoplesDoor(MemoryApi):
    """The same API as people see it: without credentials."""

    def __init__(self, api: MemoryApi) -> None:
        self.__dict__ = api.__dict__

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj:
        return {"items": [masked(obj) for obj in (await super().list(resource, namespace))["items"]]}

    async def _take(self, resource: Resource, obj: Obj, live: Obj | None, dry_run: bool) -> Obj:
        return masked(await super()._take(resource, obj, live, dry_run))


class Described(NamedTuple):
    obj: Obj
    file: str
    line: int
    written_as: str = ""
    verdicts: tuple[()] = ()
    unit: str = ""
    random: RandomFields = ()


class Resolved(NamedTuple):
    commit: str
    ref: str = "refs/heads/main"


class Contents(NamedTuple):
    objects: list[Described]
    history_rewritten: bool
    left_out: list[str]
    units: list[SyncUnit]
    warnings: tuple[FieldError, ...] = ()
    secrets: tuple[()] = ()
    fresh_s: float | None = None
    wants_stored: bool = False


class MemoryGit:
    """Repositories by URL, each with one branch. A folder's files are those whose name begins with the path."""

    def __init__(self) -> None:
        self.heads: dict[str, str] = {}
        self.commits: dict[str, dict[str, Obj | VeilError]] = {}
        self.parents: dict[str, str] = {}
        self.reads = 0
        self.units = [SyncUnit()]
        """Each has the files in the folder of its name."""
        self.wait_s: dict[str, float] = {}
        self.fresh_s: float | None = None
        self.random: RandomFields = ()
        self.warnings: tuple[FieldError, ...] = ()

    def push(self, *objects: Obj, url: str = "file:///srv/shop.git", force: bool = False, **files: Obj | VeilError) -> str:
        """A commit with exactly these objects. ``files``: by folder and name, with __ for a slash."""
        named = {f"{obj['metadata']['name']}.yaml": obj for obj in objects}
        content = named | {name.replace("__", "/") + ".yaml": obj for name, obj in files.items()}
        commit = hashlib.sha1(repr((len(self.commits), content)).encode()).hexdigest()
        self.commits[commit] = content
        self.parents[commit] = "" if force else self.heads.get(url, "")
        self.heads[url] = commit
        return commit

    async def resolve(self, source: Obj) -> Resolved:
        url = source["spec"]["url"]
        await asyncio.sleep(self.wait_s.get(url, 0.01))
        if url not in self.heads:
            raise RefNotFound("the repository has no branch main; it has next")
        return Resolved(self.heads[url])

    async def read(self, source: Obj, resolved: Resolved, *, applied: str = "") -> Contents:
        self.reads += 1
        await asyncio.sleep(0.1)
        path = source["spec"].get("path", "")
        found = []
        for file, content in self.commits[resolved.commit].items():
            if file.startswith(path):
                if isinstance(content, VeilError):
                    raise content
                obj = validate_object(content) if content["apiVersion"] == "apps/v1" else deepcopy(content)
                unit = next((unit.name for unit in self.units if file.startswith(f"{unit.name}/")), "")
                found.append(Described(obj, file, 1, written_as(content["kind"], obj), unit=unit, random=self.random))
        ancestors, one = [], resolved.commit
        while one:
            ancestors.append(one)
            one = self.parents[one]
        is_rewritten = bool(applied) and applied not in ancestors
        return Contents(found, is_rewritten, ["README.md"], self.units, self.warnings, fresh_s=self.fresh_s)


def broken(file: str) -> ManifestInvalid:
    """What building says of a file that cannot be read."""
    return ManifestInvalid([FieldError("", "kind is missing", file, 3)])
