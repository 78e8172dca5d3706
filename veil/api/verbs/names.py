"""Gives a new object its name, and checks that the name can be used."""

from veil.api.kinds import BARE_POD, Kind
from veil.api.kubernetes.views import is_shown
from veil.api.status import Rejected
from veil.api.targets import Options, RequestTarget
from veil.base.types import Obj, Random, public_name
from veil.errors import AlreadyExists, Conflict, InvalidInput, NotFound
from veil.model.manifest.kubernetes.shared_names import is_other_kind, kind_of
from veil.model.store.names import find_public
from veil.model.store.objects import ObjectStore

GENERATED_NAME_TRIES = 8


def with_name(store: ObjectStore, random: Random, target: RequestTarget, obj: Obj) -> Obj:
    """Returns ``obj`` with its name (made from generateName when it has none) and the namespace of the path."""
    kind = target.kind
    metadata = dict(obj["metadata"])
    if kind.resource.namespaced:
        if not target.namespace:
            raise Rejected(405, "MethodNotAllowed", "create needs a namespace in the path")
        if metadata.setdefault("namespace", target.namespace) != target.namespace:
            raise InvalidInput(
                f"the namespace of the object ({metadata['namespace']}) is not that of the request ({target.namespace})"
            )
    else:
        metadata.pop("namespace", None)
    for _ in range(GENERATED_NAME_TRIES):
        if metadata.get("name") or not metadata.get("generateName"):
            break
        name = f"{metadata['generateName']}{random.bytes(3).hex()[:5]}"
        if store.find(kind.stored, target.namespace, name) is None:
            metadata["name"] = name
    if not metadata.get("name"):
        raise InvalidInput("metadata.name: Required value: name or generateName is required")
    metadata.pop("generateName", None)
    return {**obj, "metadata": metadata}


def require_free(store: ObjectStore, kind: Kind, namespace: str, name: str) -> None:
    """Raises AlreadyExists if the name is taken."""
    live = store.find(kind.stored, namespace, name)
    if kind == BARE_POD and live is None:
        live = store.find("Instance", namespace, name)
    if live is not None:
        hint = "" if is_shown(kind, live) else f"it exists as another kind: all kinds that are {kind.stored}s share their names"
        raise AlreadyExists(f'{kind.resource.qualified} "{name}" already exists', hint=hint)


def require_present_name(store: ObjectStore, instance: Obj) -> None:
    """Raises Conflict if the Workload has just moved between its alias and its name: the replica would get two Instances."""
    workload = find_public(store, "Workload", instance["metadata"]["namespace"], public_name(instance))
    if workload is not None and workload["metadata"]["name"] != instance["spec"]["workload"]:
        raise Conflict(f"the Workload is called {workload['metadata']['name']} now")


def require_namespace(store: ObjectStore, kind: Kind, obj: Obj, options: Options) -> None:
    """Raises NotFound if the object's namespace does not exist."""
    namespace = obj["metadata"].get("namespace", "")
    if kind.resource.namespaced and not options.assumed_names and store.find("Namespace", "", namespace) is None:
        raise NotFound.of_object(
            "namespaces",
            namespace,
            hint=f"create it first: `kubectl create namespace {namespace}`, or apply a Namespace of that name",
        )


def require_kind(live: Obj | None, options: Options) -> None:
    """Raises AlreadyExists if the write would replace an object of another kind than its author wrote."""
    if live is not None and is_other_kind(live, options.written_as):
        kind = kind_of(live)
        name = live["metadata"]["name"]
        raise AlreadyExists(
            f'{options.written_as} "{name}" cannot be applied: a {kind} has that name, and all kinds that are Workloads share '
            "their names",
            hint=f"choose another name, or first run `veil delete {kind.lower()}/{name}`",
        )
