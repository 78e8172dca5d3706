"""Finds the one object that a request means, and shows it to the caller."""

from dataclasses import replace

from veil.api.guests import GUEST, WithGuests
from veil.api.kinds import BARE_POD, POD, Kind
from veil.api.kubernetes import pod_names
from veil.api.kubernetes.as_written import as_written
from veil.api.kubernetes.views import is_shown, served
from veil.api.ports import Caller
from veil.api.targets import RequestTarget
from veil.base.types import Obj
from veil.client.kinds import GROUP
from veil.errors import NotFound
from veil.model.store.objects import ObjectStore


def read(store: ObjectStore, caller: Caller, target: RequestTarget) -> Obj:
    """Returns one object as ``caller`` sees it. Raises NotFound."""
    if (guest := guest_of(store, caller, target)) is not None:
        return to_served(store, caller, target.kind, guest)
    if target.kind == POD and (bare_target := bare_pod(store, target)) and not instance_of(store, target):
        return to_served(store, caller, BARE_POD, live_object(store, caller, bare_target))
    return to_served(store, caller, target.kind, live_object(store, caller, target))


def objects_for(store: ObjectStore, caller: Caller) -> WithGuests:
    """Returns the stored objects, with what the node hosts for others if ``caller`` may see that."""
    return WithGuests(store, caller.sees_guests)


def guest_of(store: ObjectStore, caller: Caller, target: RequestTarget) -> Obj | None:
    """Returns the Instance that is meant, by any of its names, if ``caller`` sees it as a guest."""
    if target.kind.stored != "Instance":
        return None
    objects = objects_for(store, caller)
    namespace = target.namespace
    name = target.name
    if target.kind == POD and not objects.guest(namespace, name):
        pod_instance = instance_of(store, target) or pod_names.find_instance(store, namespace, name, GUEST)
        name = pod_instance["metadata"]["name"] if pod_instance else name
    instance = objects.guest(namespace, name) and objects.find("Instance", namespace, name)
    return instance if instance and caller.visible(instance) and is_shown(target.kind, instance) else None


def instance_of(store: ObjectStore, target: RequestTarget) -> Obj | None:
    """Returns the Instance that a pod shows, by any of its names."""
    instance = store.find("Instance", target.namespace, target.name)
    return instance or pod_names.find_instance(store, target.namespace, target.name)


def bare_pod(store: ObjectStore, target: RequestTarget) -> RequestTarget | None:
    """Returns the pod ``target`` as the object that people wrote, if no workload owns it."""
    workload = store.find(BARE_POD.stored, target.namespace, target.name)
    return replace(target, kind=BARE_POD) if workload is not None and is_shown(BARE_POD, workload) else None


def live_object(store: ObjectStore, caller: Caller, target: RequestTarget) -> Obj:
    """Returns the stored object, if it exists for ``caller``. Raises NotFound."""
    live = store.find(target.kind.stored, target.namespace, target.name)
    if live is None and target.kind == POD:
        live = pod_names.find_instance(store, target.namespace, target.name)
    if live is None or not caller.visible(live) or not is_shown(target.kind, live):
        raise NotFound.of_object(target.kind.resource.qualified, target.name)
    return live


def to_served(store: ObjectStore, caller: Caller, kind: Kind, obj: Obj) -> Obj:
    """Returns one object as it is served, with its lists as its author wrote them."""
    served_obj = served(caller, kind, obj, store)
    is_ours = kind.anchored and kind.resource.group == GROUP and not kind.has_credentials
    return as_written(served_obj) if (is_ours or kind.stored == "NetworkPolicy") and not caller.controllers else served_obj
