"""Says which objects belong to a list or a watch, and how each is shown there."""

import re
from collections.abc import Mapping

from veil.api.fields import as_served, check_fields
from veil.api.kinds import BARE_POD, INSTANCE, POD, Kind
from veil.api.kubernetes import pod_names
from veil.api.kubernetes.task_labels import task_filter
from veil.api.kubernetes.views import also_about, is_shown, served
from veil.api.ports import Caller
from veil.api.targets import RequestTarget
from veil.api.verbs.reading import objects_for
from veil.base.types import Obj
from veil.client.kinds import EVENTS, PODS
from veil.model.kube_rules.selectors import Match, lasting, selector
from veil.model.manifest.kubernetes.bare_pods import workload_name
from veil.model.rollout.names import LABEL_WORKLOAD
from veil.model.store.objects import ObjectStore

_BY_NAME = re.compile(r"(?:^|,)metadata\.name==?([^,=]+)")
"""Matches a field selector that asks for one object, and captures the name."""

_BY_WORKLOAD = re.compile(rf"{re.escape(LABEL_WORKLOAD)}=([\w.-]+)")
"""Matches the label selector by which the controller asks for a Workload's Instances, and captures the name."""


def select(store: ObjectStore, caller: Caller, target: RequestTarget, query: Mapping[str, str]) -> list[Obj]:
    """Returns the objects of a collection that the query's selectors match. Raises InvalidInput."""
    match = matcher(store, caller, target, query)
    kind = target.kind
    stored_objects = _candidates(store, caller, target, query)
    items = [listed(store, caller, kind, obj, query) for obj in stored_objects if match(obj)]
    if kind == POD:
        running = (obj for obj in stored_objects if not pod_names.is_of_deleted_pod(store, obj))
        with_instance = {(obj["metadata"]["namespace"], obj["spec"]["workload"]) for obj in running}
        items += _pods_without_instance(store, caller, target.namespace, with_instance, query)
        items.sort(key=lambda pod: (pod["metadata"]["namespace"], pod["metadata"]["name"]))  # pages go by the served name
    return items


def _candidates(store: ObjectStore, caller: Caller, target: RequestTarget, query: Mapping[str, str]) -> list[Obj]:
    """Returns stored objects among which are all that the query selects."""
    by_workload = _BY_WORKLOAD.fullmatch(query.get("labelSelector", ""))
    if by_workload and target.kind is INSTANCE and target.namespace and not caller.sees_guests:
        return store.grouped("Instance", _labelled_workload).of((target.namespace, by_workload[1]))
    return objects_for(store, caller).list(target.kind.stored, target.namespace or None)


def _labelled_workload(instance: Obj) -> tuple[str, str | None]:
    metadata = instance["metadata"]
    return metadata["namespace"], (metadata.get("labels") or {}).get(LABEL_WORKLOAD)


def _pods_without_instance(
    store: ObjectStore, caller: Caller, namespace: str, with_instance: set[tuple[str, str]], query: Mapping[str, str]
) -> list[Obj]:
    """Returns the single Pods that have no Instance, because programs list a Pod as soon as they have created it."""
    match = _selector_in(query)
    single_pods = (workload for workload in store.list("Workload", namespace or None) if is_shown(BARE_POD, workload))
    rest = (
        workload
        for workload in single_pods
        if (workload["metadata"]["namespace"], workload["metadata"]["name"]) not in with_instance
    )
    return list(filter(match, (served(caller, BARE_POD, workload, store) for workload in rest if caller.visible(workload))))


def single_pod_matcher(store: ObjectStore, caller: Caller, target: RequestTarget, query: Mapping[str, str]) -> Match:
    """Returns a test of whether the Workload of a single Pod without an Instance belongs to a watch of pods."""
    is_meant = selector(namespace=target.namespace, name=target.name)
    match = _selector_in(query)
    return lambda obj: is_meant(obj) and caller.visible(obj) and match(served(caller, BARE_POD, obj, store))


def listed(store: ObjectStore, caller: Caller, kind: Kind, obj: Obj, query: Mapping[str, str]) -> Obj:
    """Returns a stored object as a list or watch shows it.

    A pod has the name by which it was selected: clients look for that.
    """
    served_obj = served(caller, kind, obj, store)
    by_name = _BY_NAME.search(query.get("fieldSelector", "")) if kind.resource == PODS else None
    return _renamed(served_obj, by_name[1]) if by_name else served_obj


def matcher(store: ObjectStore, caller: Caller, target: RequestTarget, query: Mapping[str, str]) -> Match:
    """Returns a test of whether a stored object belongs to a list or watch.

    Fields are matched against the object as it is served. For a view, labels are too.
    """
    labels = query.get("labelSelector", "")
    fields = as_served(target.kind, query.get("fieldSelector", ""))
    check_fields(target.kind, fields)
    match_stored = selector(namespace=target.namespace, name=target.name, labels="" if target.kind.view else labels)

    def matches(obj: Obj) -> bool:
        is_meant = match_stored(obj) and caller.visible(obj) and is_shown(target.kind, obj)
        return is_meant and not (target.kind is POD and pod_names.is_of_deleted_pod(store, obj))

    if not fields and not (labels and target.kind.view):
        return matches
    match_served = selector(labels=labels, fields=fields)
    if target.kind.resource == EVENTS:
        return lambda obj: matches(obj) and any(map(match_served, (obj, *also_about(obj, store))))
    if target.kind.resource == PODS and _BY_NAME.search(fields):
        return lambda obj: matches(obj) and _matches_any_name(store, caller, target.kind, obj, match_served)
    may_match = task_filter(labels, store)
    return lambda obj: matches(obj) and may_match(obj) and match_served(served(caller, target.kind, obj, store))


def concerned(target: RequestTarget, query: Mapping[str, str]) -> Match:
    """Returns a test of whether a stored object can ever have belonged to a list or watch, whatever has changed since.

    It is for objects that the list or watch has not seen.
    """
    fields = lasting(query.get("fieldSelector", ""))
    if target.kind.resource == PODS:
        fields = _BY_NAME.sub(lambda by_name: by_name[0].removesuffix(by_name[1]) + workload_name(by_name[1]), fields)
    match = selector(namespace=target.namespace, name=target.name, fields=fields)
    if target.kind.resource == PODS:
        return lambda obj: match(obj) or any(match(_renamed(obj, name)) for name in pod_names.possible(obj))
    return lambda obj: match(obj) and is_shown(target.kind, obj)


def _matches_any_name(store: ObjectStore, caller: Caller, kind: Kind, instance: Obj, match: Match) -> bool:
    """True if ``match`` selects the Instance's pod under any of the names by which it can be read."""
    pod = served(caller, kind, instance, store)
    names = (pod["metadata"]["name"], instance["metadata"]["name"], *pod_names.aliases_of(store, instance))
    return any(match(_renamed(pod, name)) for name in names)


def _selector_in(query: Mapping[str, str]) -> Match:
    return selector(labels=query.get("labelSelector", ""), fields=query.get("fieldSelector", ""))


def _renamed(obj: Obj, name: str) -> Obj:
    return {**obj, "metadata": {**obj["metadata"], "name": name}}
