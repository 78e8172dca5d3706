"""Replaces a stored object, or its status, by the one that an update or a patch has made."""

import re
from dataclasses import replace

from veil.api.access import rights
from veil.api.kinds import BARE_POD, POD, Kind
from veil.api.kubernetes.defaults import without_empty_context
from veil.api.kubernetes.job_labels import without_uid_labels
from veil.api.kubernetes.views import served
from veil.api.ports import Caller
from veil.api.targets import Options, RequestTarget
from veil.api.verbs import names
from veil.api.verbs.bodies import SERVERS_METADATA, has_precondition, to_stored
from veil.api.verbs.context import Write, WriteContext, Written
from veil.api.verbs.namespace_organisations import with_kept_organisations
from veil.api.verbs.reading import instance_of, live_object
from veil.api.verbs.writing import carry_out
from veil.base.types import Obj
from veil.errors import Conflict, InvalidInput
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.kubernetes.bare_pods import OF_INSTANCE
from veil.model.manifest.kubernetes.disruption_budgets import is_unshared
from veil.model.manifest.schemas import API_VERSION
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects.metadata.finalizers import is_waiting
from veil.secrecy.objects.metadata.notes import with_pod_notes

_VERSION = re.compile(r"[0-9]{1,18}")


async def update(context: WriteContext, caller: Caller, target: RequestTarget, body: Obj, options: Options) -> Written:
    """Replaces the object by ``body``."""
    live = live_object(context.store, caller, target)
    options = replace(options, compares=has_precondition(body))
    if target.kind == BARE_POD and (instance := instance_of(context.store, target)) is not None:
        body = _without_node(body, served(caller, POD, instance, context.store))
    new = with_kept_organisations(context, to_stored(target.kind, body), live)
    return await replace_live(context, caller, target, live, new, options)


async def replace_live(
    context: WriteContext, caller: Caller, target: RequestTarget, live: Obj, new: Obj, options: Options, *, applies: bool = False
) -> Written:
    """Writes ``new`` in the place of ``live``. ``applies`` is true if a server-side apply has set its field managers."""
    kind = target.kind
    status_only = target.subresource == "status"
    rights.check_update(caller, kind, status=status_only)
    names.require_kind(live, options)
    if kind.stored == "Workload":
        new = without_empty_context(without_uid_labels(new, live), live)
    _require_same_object(context.store, target, live, new["metadata"])
    if kind.cordons and not caller.controllers:
        return await _cordon(context, caller, kind, live, new, options)
    write = Write(caller=caller, kind=kind, live=live, options=options)
    if status_only:
        return await carry_out(context, replace(write, status_only=True), _with_new_status(live, new))
    if is_unshared(live):
        shared = await carry_out(context, replace(write, live=None), _as_new(target, live, new))
        return replace(shared, created=False)
    by_hand = not (applies or caller.controllers)
    return await carry_out(context, replace(write, by_hand=by_hand), _with_servers_fields(live, new))


def _require_same_object(store: ObjectStore, target: RequestTarget, live: Obj, metadata: Obj) -> None:
    """Raises Conflict if ``metadata`` names another version than that of ``live``, and InvalidInput for another name."""
    if (wanted := metadata.get("resourceVersion")) and not _is_current(store, target, live, str(wanted)):
        raise Conflict(
            f'Operation cannot be fulfilled on {target.kind.resource.qualified} "{target.name}": the object has been modified; '
            "please apply your changes to the latest version and try again"
        )
    if metadata.get("name", target.name) != target.name:
        raise InvalidInput("metadata.name: a name cannot be changed")


def _is_current(store: ObjectStore, target: RequestTarget, live: Obj, version: str) -> bool:
    """True if ``version`` is the current one of ``live``.

    A single Pod is also shown with the version of its Instance, and with that of the Instance's deletion. These count too.
    """
    own: str = live["metadata"]["resourceVersion"]
    if version == own or target.kind != BARE_POD:
        return version == own
    if (instance := instance_of(store, target)) is not None:
        return with_pod_notes(instance, live) == instance and version == instance["metadata"]["resourceVersion"]
    return is_waiting(live) and bool(_VERSION.fullmatch(version)) and int(own) < int(version) <= store.resource_version


async def _cordon(context: WriteContext, caller: Caller, kind: Kind, live: Obj, new: Obj, options: Options) -> Written:
    """Writes ``spec.unschedulable``, the only field of a Node that users may change."""
    store = context.store
    rights.check_cordon(served(caller, kind, live, store), new)
    wanted = bool((new.get("spec") or {}).get("unschedulable"))
    changed = {**live, "spec": {**live["spec"], "unschedulable": wanted}}
    if wanted != bool(live["spec"].get("unschedulable")) and not options.dry_run:
        await context.writer.cordon(live, unschedulable=wanted)
        current = store.find(kind.stored, "", live["metadata"]["name"]) or live
        changed = store.put({**current, "spec": changed["spec"]})
    return Written(served(caller, kind, changed, store))


def _with_servers_fields(live: Obj, new: Obj) -> Obj:
    """Returns ``new`` with the status of ``live``, and with the metadata that clients cannot change."""
    metadata = _clients_metadata(new)
    for key in (*SERVERS_METADATA, "deletionGracePeriodSeconds"):
        if key in live["metadata"]:
            metadata[key] = live["metadata"][key]
    new = {**new, "metadata": metadata, "status": live.get("status")}
    if "status" not in live:
        del new["status"]
    return new


def _with_new_status(live: Obj, new: Obj) -> Obj:
    """Returns ``live`` with the status of ``new``, and with its annotations and finalizers, where controllers keep notes."""
    metadata = dict(live["metadata"])
    for key in ("annotations", "finalizers"):
        if key in new["metadata"]:
            sent = new["metadata"][key]
            metadata[key] = sent or type(sent)()
    return {**live, "metadata": metadata, "status": new.get("status") or {}}


def _as_new(target: RequestTarget, live: Obj, new: Obj) -> Obj:
    """Returns ``new`` as an object to create, because only this node has ``live``."""
    metadata = {**_clients_metadata(new), "name": target.name, "namespace": target.namespace}
    return {**_with_servers_fields(live, new), "apiVersion": API_VERSION, "metadata": metadata}


def _clients_metadata(obj: Obj) -> Obj:
    return {key: value for key, value in obj["metadata"].items() if key not in SERVERS_METADATA}


def _without_node(pod: Obj, served_pod: Obj) -> Obj:
    """Returns a pod without the node and the ephemeral containers that it was read with: writing it back asks for neither."""
    spec = pod.get("spec")
    if not isinstance(spec, dict) or spec.get("nodeName") != served_pod["spec"]["nodeName"]:
        return pod
    return {
        **pod,
        "spec": {
            name: value
            for name, value in spec.items()
            if name not in OF_INSTANCE or _names(value) != _names(served_pod["spec"].get(name))
        },
    }


def _names(value: object) -> object:
    return [dig(item, ["name"]) for item in value] if isinstance(value, list) else value
