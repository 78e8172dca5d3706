"""Carries out get, list, create, update, patch and delete on the store, with Kubernetes' rules and without HTTP.

Spec, labels, annotations, finalizers and owner references of chain-held kinds, and a cordon, go through the
:class:`~veil.api.ports.ObjectWriter`. Field managers and status are this node's own and go straight into the store; what was
applied from a GitSource is the one part of a status that the chain holds.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from veil.api import claims, orphans
from veil.api.access import rights
from veil.api.access.actions import action_on
from veil.api.access.pod_security import PodSecurity
from veil.api.access.role_writes import RoleWrites, check_changeable
from veil.api.access.secret_files import check_whole
from veil.api.changes import check_change, check_unread_claims, is_unchecked
from veil.api.extension import ApiExtension
from veil.api.field_managers import VEIL, managed_fields_after_update
from veil.api.field_managers import apply as apply_fields
from veil.api.fields import as_served, check_fields
from veil.api.guests import GUEST, WithGuests
from veil.api.kinds import BARE_POD, CLAIM, KINDS, POD, Kind
from veil.api.kubernetes import pod_names
from veil.api.kubernetes.as_written import as_written, newly_applied
from veil.api.kubernetes.defaults import without_empty_context
from veil.api.kubernetes.job_labels import without_uid_labels
from veil.api.kubernetes.metadata import changed_notes, merged
from veil.api.kubernetes.task_labels import task_filter
from veil.api.kubernetes.unreached import unreached_by
from veil.api.kubernetes.views import also_about, identity_of, is_shown, served, stored, written_as
from veil.api.ports import Caller, ObjectWriter
from veil.api.public_views import public_view
from veil.api.status import Rejected
from veil.api.targets import Options, RequestTarget
from veil.api.validation import (
    admissible,
    as_stored,
    check_crowding,
    check_metadata,
    with_annotated_fields,
    without_unwritable_preferences,
)
from veil.base.types import Clock, Obj, Random, public_name, rfc3339
from veil.client.kinds import EVENTS, GROUP, PODS
from veil.client.requests import APPLY, JSON_PATCH, MERGE
from veil.cluster.channel.remarks import remark
from veil.errors import AlreadyExists, Conflict, FieldError, Forbidden, InvalidInput, ManifestInvalid, NotFound
from veil.model.kube_rules import patches
from veil.model.kube_rules.selectors import Match, dig, lasting, selector
from veil.model.kube_rules.strategic import strategic as strategic_merge
from veil.model.manifest import earlier_releases
from veil.model.manifest.claims import terminating as claim_terminating
from veil.model.manifest.finalizers.by_kind import SPEC_FINALIZERS
from veil.model.manifest.kubernetes.bare_pods import OF_INSTANCE, workload_name
from veil.model.manifest.kubernetes.disruption_budgets import is_unshared
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.pod_rules import check_pod_rules, with_pod_rules
from veil.model.manifest.kubernetes.shared_names import WORKLOAD_FORMS, is_other_kind, kind_of
from veil.model.manifest.network.node_ports import with_node_ports
from veil.model.manifest.records import record_of
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.validation import secret_reach
from veil.model.manifest.validation.credentials import unmasked
from veil.model.manifest.validation.editors import is_marked
from veil.model.manifest.values.confidential import as_undecided, is_undecided, public_warnings, with_confidential
from veil.model.manifest.values.located import Path, as_is
from veil.model.store.names import find_public
from veil.model.store.objects import ObjectStore
from veil.model.wire.compatibility import POD_RULES
from veil.secrecy.access.roles import RoleKey
from veil.secrecy.objects.assemble import with_own_annotations
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.metadata.finalizers import FOREGROUND, ORPHAN, client_finalizers, finalizers_of, is_waiting
from veil.secrecy.objects.metadata.notes import ObjectNotes, with_pod_notes
from veil.secrecy.objects.overtaking import retry_if_overtaken

STRATEGIC = "application/strategic-merge-patch+json"
GENERATED_NAME_TRIES = 8

_BY_NAME = re.compile(r"(?:^|,)metadata\.name==?([^,=]+)")
"""Matches a field selector that asks for one object, and captures the name."""

_VERSION = re.compile(r"[0-9]{1,18}")

_SERVERS_METADATA = ("uid", "creationTimestamp", "deletionTimestamp", "generation", "name", "namespace", "resourceVersion")


@dataclass(frozen=True, slots=True)
class Written:
    """Holds the object after a write, as it is served, and what the caller should be warned of."""

    object: Obj
    created: bool = False
    warnings: tuple[str, ...] = ()


class Verbs:
    """Carries out the verbs of one node's API, for every kind and caller."""

    def __init__(
        self,
        store: ObjectStore,
        writer: ObjectWriter,
        clock: Clock,
        random: Random,
        extensions: Sequence[ApiExtension],
        roles: RoleWrites | None = None,
    ) -> None:
        self._roles = roles or RoleWrites(store=store, clock=clock, random=random)
        self._store = store
        self._hooks = [extension.writes for extension in extensions]
        self._managers = {name: drop for extension in extensions for name, drop in extension.managers.items()}
        self._writer = writer
        self._clock = clock
        self._random = random

    # reading

    def read(self, caller: Caller, target: RequestTarget) -> Obj:
        """Returns one object as ``caller`` sees it. Raises NotFound."""
        if (guest := self.guest_of(caller, target)) is not None:
            return self._as_served(caller, target.kind, guest)
        if target.kind == POD and (bare_target := self.bare_pod(target)) and not self.instance_of(target):
            return self._as_served(caller, BARE_POD, self._live(caller, bare_target))
        return self._as_served(caller, target.kind, self._live(caller, target))

    def objects_for(self, caller: Caller) -> WithGuests:
        return WithGuests(self._store, caller.sees_guests)

    def guest_of(self, caller: Caller, target: RequestTarget) -> Obj | None:
        """Returns the Instance that is meant, by any of its names, if ``caller`` sees it as a guest."""
        if target.kind.stored != "Instance":
            return None
        objects = self.objects_for(caller)
        namespace = target.namespace
        name = target.name
        if target.kind == POD and not objects.guest(namespace, name):
            pod_instance = self.instance_of(target) or pod_names.find_instance(self._store, namespace, name, GUEST)
            name = pod_instance["metadata"]["name"] if pod_instance else name
        instance = objects.guest(namespace, name) and objects.find("Instance", namespace, name)
        return instance if instance and caller.visible(instance) and is_shown(target.kind, instance) else None

    def instance_of(self, target: RequestTarget) -> Obj | None:
        """Returns the Instance that a pod shows, by any of its names."""
        instance = self._store.find("Instance", target.namespace, target.name)
        return instance or pod_names.find_instance(self._store, target.namespace, target.name)

    def bare_pod(self, target: RequestTarget) -> RequestTarget | None:
        """Returns the pod ``target`` as the object that people wrote, if no workload owns it."""
        workload = self._store.find(BARE_POD.stored, target.namespace, target.name)
        return replace(target, kind=BARE_POD) if workload is not None and is_shown(BARE_POD, workload) else None

    def _as_served(self, caller: Caller, kind: Kind, obj: Obj) -> Obj:
        """Returns one object as it is served, with its lists as its author wrote them."""
        served_obj = served(caller, kind, obj, self._store)
        is_ours = kind.anchored and kind.resource.group == GROUP and kind.stored != "GitSource"
        return as_written(served_obj) if (is_ours or kind.stored == "NetworkPolicy") and not caller.controllers else served_obj

    def select(self, caller: Caller, target: RequestTarget, query: Mapping[str, str]) -> list[Obj]:
        """Returns the objects of a collection that the query's selectors match. Raises InvalidInput."""
        match = self.matcher(caller, target, query)
        kind = target.kind
        stored_objects = self.objects_for(caller).list(kind.stored, target.namespace or None)
        items = [self.listed(caller, kind, obj, query) for obj in stored_objects if match(obj)]
        if kind == POD:
            running = (obj for obj in stored_objects if not pod_names.is_of_deleted_pod(self._store, obj))
            with_instance = {(obj["metadata"]["namespace"], obj["spec"]["workload"]) for obj in running}
            items += self._pods_without_instance(caller, target.namespace, with_instance, query)
            items.sort(key=lambda pod: (pod["metadata"]["namespace"], pod["metadata"]["name"]))  # pages go by the served name
        return items

    def _pods_without_instance(
        self, caller: Caller, namespace: str, with_instance: set[tuple[str, str]], query: Mapping[str, str]
    ) -> list[Obj]:
        """Returns the single Pods that have no Instance, because programs list a Pod as soon as they have created it."""
        match = _selector_in(query)
        single_pods = (workload for workload in self._store.list("Workload", namespace or None) if is_shown(BARE_POD, workload))
        rest = (
            workload
            for workload in single_pods
            if (workload["metadata"]["namespace"], workload["metadata"]["name"]) not in with_instance
        )
        return list(
            filter(match, (served(caller, BARE_POD, workload, self._store) for workload in rest if caller.visible(workload)))
        )

    def single_pod_matcher(self, caller: Caller, target: RequestTarget, query: Mapping[str, str]) -> Match:
        """Returns a test of whether the Workload of a single Pod without an Instance belongs to a watch of pods."""
        is_meant = selector(namespace=target.namespace, name=target.name)
        match = _selector_in(query)
        return lambda obj: is_meant(obj) and caller.visible(obj) and match(served(caller, BARE_POD, obj, self._store))

    def listed(self, caller: Caller, kind: Kind, obj: Obj, query: Mapping[str, str]) -> Obj:
        """Returns a stored object as a list or watch shows it.

        A pod has the name by which it was selected: clients look for that.
        """
        served_obj = served(caller, kind, obj, self._store)
        by_name = _BY_NAME.search(query.get("fieldSelector", "")) if kind.resource == PODS else None
        return _renamed(served_obj, by_name[1]) if by_name else served_obj

    def matcher(self, caller: Caller, target: RequestTarget, query: Mapping[str, str]) -> Match:
        """Returns a test of whether a stored object belongs to a list or watch.

        Fields are matched against the object as it is served. For a view, labels are too.
        """
        labels = query.get("labelSelector", "")
        fields = as_served(target.kind, query.get("fieldSelector", ""))
        check_fields(target.kind, fields)
        match_stored = selector(namespace=target.namespace, name=target.name, labels="" if target.kind.view else labels)

        def matches(obj: Obj) -> bool:
            is_meant = match_stored(obj) and caller.visible(obj) and is_shown(target.kind, obj)
            return is_meant and not (target.kind is POD and pod_names.is_of_deleted_pod(self._store, obj))

        if not fields and not (labels and target.kind.view):
            return matches
        match_served = selector(labels=labels, fields=fields)
        if target.kind.resource == EVENTS:
            return lambda obj: matches(obj) and any(map(match_served, (obj, *also_about(obj, self._store))))
        if target.kind.resource == PODS and _BY_NAME.search(fields):
            return lambda obj: matches(obj) and self._matches_any_name(caller, target.kind, obj, match_served)
        may_match = task_filter(labels, self._store)
        return lambda obj: matches(obj) and may_match(obj) and match_served(served(caller, target.kind, obj, self._store))

    def concerned(self, target: RequestTarget, query: Mapping[str, str]) -> Match:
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

    def _matches_any_name(self, caller: Caller, kind: Kind, instance: Obj, match: Match) -> bool:
        """True if ``match`` selects the Instance's pod under any of the names by which it can be read."""
        pod = served(caller, kind, instance, self._store)
        names = (pod["metadata"]["name"], instance["metadata"]["name"], *pod_names.aliases_of(self._store, instance))
        return any(match(_renamed(pod, name)) for name in names)

    def _live(self, caller: Caller, target: RequestTarget) -> Obj:
        live = self._store.find(target.kind.stored, target.namespace, target.name)
        if live is None and target.kind == POD:
            live = pod_names.find_instance(self._store, target.namespace, target.name)
        if live is None or not caller.visible(live) or not is_shown(target.kind, live):
            raise NotFound.of_object(target.kind.resource.qualified, target.name)
        return live

    # writing

    async def create(self, caller: Caller, target: RequestTarget, body: Obj, options: Options) -> Written:
        """Creates the object. Raises AlreadyExists besides what every write raises."""
        kind = target.kind
        rights.check_create(caller, kind)
        obj = self._with_name(target, _object(kind, stored(kind, body)))
        self._require_namespace(kind, obj, options)
        metadata = obj["metadata"]
        self._require_free(kind, metadata.get("namespace", ""), metadata["name"])
        if kind.stored == "Instance":
            self._require_present_name(obj)
        rights.check_visible(caller, obj)
        obj["metadata"] = {key: value for key, value in metadata.items() if key not in _SERVERS_METADATA[:4]}
        obj["metadata"].pop("resourceVersion", None)
        obj.pop("status", None)
        return await self._write(caller, kind, None, obj, options)

    async def update(self, caller: Caller, target: RequestTarget, body: Obj, options: Options) -> Written:
        """Replaces the object; with a status subresource only its status."""
        return await retry_if_overtaken(partial(self._update, caller, target, body, options))

    async def _update(self, caller: Caller, target: RequestTarget, body: Obj, options: Options) -> Written:
        live = self._live(caller, target)
        options = replace(options, compares=_has_precondition(body))
        if target.kind == BARE_POD and (instance := self.instance_of(target)) is not None:
            body = _without_node(body, served(caller, POD, instance, self._store))
        return await self._replace(caller, target, live, _object(target.kind, stored(target.kind, body)), options)

    async def patch(self, caller: Caller, target: RequestTarget, form: str, change: object, options: Options) -> Written:
        """Changes the object by a patch of media type ``form``; a server-side apply creates it when it is missing."""
        return await retry_if_overtaken(partial(self._patch, caller, target, form, change, options))

    async def _patch(self, caller: Caller, target: RequestTarget, form: str, change: object, options: Options) -> Written:
        kind = target.kind
        options = replace(options, compares=_has_precondition(change))
        if form == APPLY:
            return await self._apply(caller, target, change, options)
        live = self._live(caller, target)
        whole = self._as_served(replace(caller, user=None), kind, live)  # what is hidden from the user has to stay
        changed = patched(form, whole, change, strategic=kind.resource.group != GROUP)
        return await self._replace(caller, target, live, _object(kind, stored(kind, changed)), options)

    async def _apply(self, caller: Caller, target: RequestTarget, change: object, options: Options) -> Written:
        kind = target.kind
        if not options.manager:
            raise InvalidInput("fieldManager: Required value: is required for apply patch")
        if not isinstance(change, dict):
            raise InvalidInput("an apply patch must be an object")
        applied = _object(kind, stored(kind, change))
        if applied["metadata"].get("managedFields"):
            raise InvalidInput("metadata.managedFields must be nil")
        applied["metadata"] = {**applied["metadata"], "name": target.name} | (
            {"namespace": target.namespace} if target.namespace else {}
        )
        applied = self._with_name(target, applied) if kind.grants else applied
        live = self._store.find(kind.stored, target.namespace, target.name)
        if live is not None and not is_shown(kind, live):
            self._require_free(kind, target.namespace, target.name)
        _require_kind(live, options)  # before another manager's fields are reported as conflicts
        applied = unmasked(applied, live)
        new = apply_fields(
            live, applied, manager=options.manager, force=options.force, now=self._now(), own_managers=self._managers
        )
        new = as_undecided(new) if is_undecided(applied) else new  # it gets the stored value again, and the warning
        if live is not None:
            self._live(caller, target)
            is_export = options.manager == VEIL or bool(applied["metadata"].get("creationTimestamp"))
            options = replace(options, compares=options.compares and not is_export)  # its version means nothing here
            if options.compares:
                new["metadata"]["resourceVersion"] = applied["metadata"]["resourceVersion"]
            written = await self._replace(caller, target, live, new, options, applies=True)
            for hooks in self._hooks:
                hooks.warn_of_apply(kind, applied, live)
            return written
        rights.check_create(caller, kind)
        if not caller.may(creation := action_on(target, "create")):
            raise Forbidden(f'User "{caller.username}" cannot {creation}', hint="an apply of a new object creates it")
        self._require_namespace(kind, new, options)
        rights.check_visible(caller, new)
        return await self._write(caller, kind, None, new, options)

    def deletable(self, caller: Caller, target: RequestTarget, preconditions: Mapping[str, str]) -> Obj:
        """Returns the stored object, if ``caller`` may delete it and it is the one that is meant.

        Raises NotFound, Forbidden, Rejected, Conflict.
        """
        rights.check_delete(caller, target.kind)
        self.objects_for(caller).refuse_guest(target.kind.stored, target.namespace, target.name)
        check_changeable(RoleKey(target.kind.stored, target.namespace, target.name))
        live = self._live(caller, target)
        for key, known in (("uid", identity_of(target.kind, live)), ("resourceVersion", live["metadata"]["resourceVersion"])):
            if preconditions.get(key) and preconditions[key] != known:
                raise Conflict(f"the precondition failed: {key} is {known}, not {preconditions[key]}")
        return live

    async def delete(self, caller: Caller, target: RequestTarget, options: Options, preconditions: Mapping[str, str]) -> Obj:
        """Deletes the object, and returns it as it was. An object with finalizers stays until they are gone."""
        return await retry_if_overtaken(partial(self._delete, caller, target, options, preconditions))

    async def _delete(self, caller: Caller, target: RequestTarget, options: Options, preconditions: Mapping[str, str]) -> Obj:
        kind = target.kind
        live = self.deletable(caller, target, preconditions)
        if is_unshared(live):
            return live if options.dry_run else self._remove(kind, live)
        if is_other_kind(live, options.written_as):
            raise NotFound(
                f'{options.written_as} "{target.name}" not found',
                hint=f"a {kind_of(live)} has that name: `veil delete {kind_of(live).lower()}/{target.name}` deletes it",
            )
        orphaned = orphans.without_dependents(live) if options.orphans else live
        if options.dry_run:
            return live
        if live["metadata"].get("deletionTimestamp"):
            return (await self._writer.defer(live, "", options.grace_s) if is_once(live) else None) or live
        if orphaned != live:
            live = await self._writer.apply(Admitted.of(orphaned), live)
        cascade = ORPHAN if options.orphans else FOREGROUND if options.foreground else ""
        if kind.anchored and (waiting := await self._writer.defer(live, cascade, options.grace_s)) is not None:
            if names := client_finalizers(finalizers_of(waiting)):
                remark(f"{target.name} stays until a client removes {', '.join(names)} from its metadata.finalizers")
            return waiting
        return await self._end(kind, live)

    async def _end(self, kind: Kind, live: Obj) -> Obj:
        namespace = live["metadata"].get("namespace", "")
        name = live["metadata"]["name"]
        if kind.anchored and not await self._writer.delete(live):
            waiting = self._store.find(kind.stored, namespace, name)
            if waiting is not None and is_waiting(waiting):
                return waiting
            finalizer = SPEC_FINALIZERS.get(kind.stored)
            mark = finalizer.terminating if finalizer else claim_terminating
            return self._store.put(mark(waiting, self._now())) if waiting else live
        if kind.stored == "Namespace":
            self._forget_needless(name)
        if not kind.anchored and live["metadata"].get("finalizers"):
            marks = {"deletionTimestamp": self._now(), "deletionGracePeriodSeconds": 0}
            return self._put(kind, {**live, "metadata": {**live["metadata"], **marks}})
        return self._remove(kind, live)

    def _forget_needless(self, namespace: str) -> None:
        for kind in (kind for kind in KINDS if (kind.why_no_effect or kind.grants) and kind.resource.namespaced):
            for obj in self._store.list(kind.stored, namespace):
                self._store.delete(kind.stored, namespace, obj["metadata"]["name"])

    # one object

    async def _replace(
        self, caller: Caller, target: RequestTarget, live: Obj, new: Obj, options: Options, *, applies: bool = False
    ) -> Written:
        kind = target.kind
        status_only = target.subresource == "status"
        rights.check_update(caller, kind, status=status_only)
        _require_kind(live, options)
        new = without_empty_context(without_uid_labels(new, live), live) if kind.stored == "Workload" else new
        metadata = new["metadata"]
        if (wanted := metadata.get("resourceVersion")) and not self._is_current(target, live, str(wanted)):
            raise Conflict(
                f'Operation cannot be fulfilled on {kind.resource.qualified} "{target.name}": the object has been modified; '
                "please apply your changes to the latest version and try again"
            )
        if metadata.get("name", target.name) != target.name:
            raise InvalidInput("metadata.name: a name cannot be changed")
        if kind.cordons and not caller.controllers:
            return await self._cordon(caller, kind, live, new, options)
        server_fields = {
            key: live["metadata"][key] for key in (*_SERVERS_METADATA, "deletionGracePeriodSeconds") if key in live["metadata"]
        }
        client_fields = {key: metadata[key] for key in metadata if key not in _SERVERS_METADATA}
        new = {**new, "metadata": {**client_fields, **server_fields}}
        if status_only:
            new = {
                **live,
                "metadata": {**live["metadata"], **_controller_notes(client_fields)},
                "status": new.get("status") or {},
            }
        else:
            new["status"] = live.get("status")
            if "status" not in live:
                new.pop("status")
        if is_unshared(live) and not status_only:
            named_metadata = {**client_fields, "name": target.name, "namespace": target.namespace}
            shared = await self._write(
                caller, kind, None, {**new, "apiVersion": API_VERSION, "metadata": named_metadata}, options
            )
            return replace(shared, created=False)
        by_hand = not (applies or status_only or caller.controllers)
        return await self._write(caller, kind, live, new, options, by_hand=by_hand, status_only=status_only)

    def _is_current(self, target: RequestTarget, live: Obj, version: str) -> bool:
        """True if ``version`` is the current one of ``live``.

        A single Pod is also shown with the version of its Instance, and with that of the Instance's deletion. These count too.
        """
        own: str = live["metadata"]["resourceVersion"]
        if version == own or target.kind != BARE_POD:
            return version == own
        if (instance := self.instance_of(target)) is not None:
            return with_pod_notes(instance, live) == instance and version == instance["metadata"]["resourceVersion"]
        return is_waiting(live) and bool(_VERSION.fullmatch(version)) and int(own) < int(version) <= self._store.resource_version

    async def _cordon(self, caller: Caller, kind: Kind, live: Obj, new: Obj, options: Options) -> Written:
        """Writes ``spec.unschedulable``, the only field of a Node that users may change."""
        rights.check_cordon(served(caller, kind, live, self._store), new)
        wanted = bool((new.get("spec") or {}).get("unschedulable"))
        changed = {**live, "spec": {**live["spec"], "unschedulable": wanted}}
        if wanted != bool(live["spec"].get("unschedulable")) and not options.dry_run:
            await self._writer.cordon(live, unschedulable=wanted)
            current = self._store.find(kind.stored, "", live["metadata"]["name"]) or live
            changed = self._store.put({**current, "spec": changed["spec"]})
        return Written(served(caller, kind, changed, self._store))

    async def _write(
        self,
        caller: Caller,
        kind: Kind,
        live: Obj | None,
        new: Obj,
        options: Options,
        *,
        by_hand: bool = False,
        status_only: bool = False,
    ) -> Written:
        new = with_annotated_fields(unmasked(new, live), live)
        new = {**new, "metadata": with_own_annotations(new["metadata"], live["metadata"] if live else {})}
        new, sealing_warnings = self._decide_sealing(new, live)
        security = PodSecurity(self._store, self._writer, caller, new["metadata"].get("namespace", ""), as_editor=is_marked(new))
        new = security.marked(new, live)
        if finalizer := SPEC_FINALIZERS.get(kind.stored):
            new = finalizer.with_finalizer(new)
        rules = {"as_kubernetes": bool(options.written_as or written_as(kind)), "are_known": self._writer.has(POD_RULES)}
        new = new if status_only else with_pod_rules(new, live, **rules)
        asked = new
        for hooks in self._hooks:
            new = hooks.complete(kind, new, live)
        if kind.stored == "Service":
            new = with_node_ports(new, live, self._store.list("Service"))
        admitted: Admitted | None = None
        warnings: tuple[str, ...] = (
            (f"{kind.resource.plural} have no effect here: {kind.why_no_effect}",) if kind.why_no_effect else ()
        )
        warnings += self._roles.check(caller, new) if kind.grants else ()
        check_whole(new)
        if kind.anchored and (live is None or options.shows_public or _chain_parts(new) != _chain_parts(live)):
            admitted, warnings = admissible(new, live, options.validation, form=written_as(kind))
            if kind.stored == "Workload" and (text := earlier_releases.warning(admitted.spec, self._store.list("Node"))):
                warnings += (text,)
            new = {**new, "metadata": {**new["metadata"], "labels": admitted.parts.labels}, "spec": admitted.spec}
            new, admitted, set_aside = without_unwritable_preferences(new, admitted, live, self._writer)
            new, admitted, not_stored = as_stored(new, admitted, live)
            warnings += check_crowding(new, live, _written_at(kind, options))
            namespace = self._store.find("Namespace", "", new["metadata"].get("namespace", ""))
            warnings += (*set_aside, *not_stored, *secret_reach.warnings(new, namespace, partial(self._store.list, "Node")))
            for hooks in self._hooks:
                hooks.warn_of_change(kind, asked, new, live)
            if kind.stored in ("ConfigMap", "Secret") and live is not None and live["spec"] != new["spec"]:
                warnings += tuple(unreached_by(new, self._store))
            if kind.stored == "Ingress" and not is_shown(kind, new):
                raise InvalidInput("spec.route: not allowed for an Ingress of Kubernetes", hint="write an HTTPRoute")
            if not is_shown(kind, new):
                raise InvalidInput(
                    f"spec.template.spec.restartPolicy: not allowed for a {kind.resource.kind}",
                    hint="pods of a Job have OnFailure or Never, all others Always",
                )
            if live is not None:
                warnings += _checked_change(kind, live, admitted, options, self._store)
        elif kind.anchored and live is not None:
            warnings += check_metadata(new, live, form=written_as(kind))
        warnings += check_pod_rules(new, live, **rules) + sealing_warnings
        warnings += security.check_write(new, live) if kind.anchored and not status_only else ()
        if by_hand and live is not None:
            new["metadata"] = {
                **new["metadata"],
                "managedFields": managed_fields_after_update(live, new, manager=options.manager, now=self._now()),
            }
        new = {**new, "metadata": {key: value for key, value in new["metadata"].items() if value not in ({}, [], None)}}
        if live is not None and _chain_parts(new) == _chain_parts(live) and not options.shows_public:
            admitted = None
        notes = changed_notes(new, live, self._store) if kind.anchored and not status_only else None
        if options.dry_run:
            if admitted is not None:
                self._writer.check(admitted, live)
            if options.shows_public:
                wanted = admitted.with_notes(notes) if admitted else None
                view = await public_view(new, wanted, live, self._store, self._writer, options.assumed_names)
                return Written(view, warnings=warnings)
            return Written(self._as_served(caller, kind, _preview(new, live, self._now())), live is None, warnings)
        if not kind.anchored:
            return Written(self._as_served(caller, kind, self._put(kind, new)), live is None, warnings)
        new, anchor_warnings = await self._anchor(kind, live, new, admitted, notes, insists=options.compares)
        return Written(self._as_served(caller, kind, new), live is None, warnings + anchor_warnings)

    def _decide_sealing(self, new: Obj, live: Obj | None) -> tuple[Obj, tuple[str, ...]]:
        """Returns ``new`` with ``confidential``, and a warning if its template is public without its author having said so."""
        decided = with_confidential(new, live, by_default=self._writer.seals_by_default())
        is_unasked = is_undecided(new) or any(map(is_undecided, newly_applied(new, live)))
        return decided, public_warnings(decided, is_new=live is None) if is_unasked else ()

    async def _anchor(
        self, kind: Kind, live: Obj | None, new: Obj, admitted: Admitted | None, notes: ObjectNotes | None, *, insists: bool
    ) -> tuple[Obj, tuple[str, ...]]:
        """Writes what has changed of a chain-held object. Returns it as it is stored, and warnings."""
        for hooks in self._hooks:
            hooks.before_write(new, live)
        unmade = claims.unmade(new, self._store) if admitted is not None and kind.stored == "Workload" else []
        if admitted is not None:
            written = merged(await self._writer.apply(admitted.with_notes(notes), live), new, live, self._store)
            new = {**written, "status": new["status"]} if record_of(new) != record_of(live or {}) else written
        elif notes is not None and live is not None:
            new = merged(await self._writer.annotate(live, notes, insists=insists), new, live, self._store)
        key = (kind.stored, new["metadata"].get("namespace", ""), new["metadata"]["name"])
        in_store = self._store.find(*key)
        warnings: tuple[str, ...] = ()
        for hooks in self._hooks:
            warnings += await retry_if_overtaken(partial(hooks.after_write, new, live))
        if self._store.find(*key) != in_store:  # the reader shows each generation once: an older one would stay for good
            new = merged(new, new, live, self._store)
        if live is not None and is_waiting(live) and not is_waiting(new):
            with suppress(NotFound, Conflict):  # the acting home node completes the deletion too
                if in_store is not None and in_store["metadata"]["uid"] == new["metadata"]["uid"]:
                    new = await self._end(kind, self._store.put(new))
            return new, warnings
        if (
            live is not None
            and not is_once(live)
            and _is_finalized(new)
            and not _is_finalized(live)
            and live["metadata"].get("deletionTimestamp")
        ):
            await self._writer.release(new)
            return self._remove(kind, new), warnings
        new = self._store.put(new)
        return new, warnings + await claims.make(new, unmade, self._store, self._writer)

    def _put(self, kind: Kind, obj: Obj) -> Obj:
        if _is_finalized(obj):
            return self._remove(kind, obj)
        return self._roles.put(obj) if kind.grants else self._store.put(obj)

    def _remove(self, kind: Kind, obj: Obj) -> Obj:
        if kind.grants:
            self._roles.delete(obj)
        return self._store.delete(kind.stored, obj["metadata"].get("namespace", ""), obj["metadata"]["name"]) or obj

    def _with_name(self, target: RequestTarget, obj: Obj) -> Obj:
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
            name = f"{metadata['generateName']}{self._random.bytes(3).hex()[:5]}"
            if self._store.find(kind.stored, target.namespace, name) is None:
                metadata["name"] = name
        if not metadata.get("name"):
            raise InvalidInput("metadata.name: Required value: name or generateName is required")
        metadata.pop("generateName", None)
        return {**obj, "metadata": metadata}

    def _require_free(self, kind: Kind, namespace: str, name: str) -> None:
        """Raises AlreadyExists."""
        live = self._store.find(kind.stored, namespace, name)
        if kind == BARE_POD and live is None:
            live = self._store.find("Instance", namespace, name)
        if live is not None:
            hint = (
                "" if is_shown(kind, live) else f"it exists as another kind: all kinds that are {kind.stored}s share their names"
            )
            raise AlreadyExists(f'{kind.resource.qualified} "{name}" already exists', hint=hint)

    def _require_present_name(self, instance: Obj) -> None:
        """Raises Conflict if the Workload has just moved between its alias and its name: the replica would get two Instances."""
        workload = find_public(self._store, "Workload", instance["metadata"]["namespace"], public_name(instance))
        if workload is not None and workload["metadata"]["name"] != instance["spec"]["workload"]:
            raise Conflict(f"the Workload is called {workload['metadata']['name']} now")

    def _require_namespace(self, kind: Kind, obj: Obj, options: Options) -> None:
        namespace = obj["metadata"].get("namespace", "")
        if kind.resource.namespaced and not options.assumed_names and self._store.find("Namespace", "", namespace) is None:
            raise NotFound.of_object(
                "namespaces",
                namespace,
                hint=f"create it first: `kubectl create namespace {namespace}`, or apply a Namespace of that name",
            )

    def _now(self) -> str:
        return rfc3339(self._clock.now_s())


def patched(form: str, obj: Obj, change: object, *, strategic: bool = False) -> Obj:
    """Returns ``obj`` after a patch of media type ``form``. Raises Rejected (415), InvalidInput."""
    if form == MERGE:
        changed: Obj = patches.merge(obj, change)
        return changed
    if form == JSON_PATCH:
        return patches.json_patch(obj, change)
    if form == STRATEGIC and strategic:
        return strategic_merge(obj, change)
    accepted = ", ".join((JSON_PATCH, MERGE, APPLY))
    raise Rejected(
        415,
        "UnsupportedMediaType",
        f"the body of the request was in an unknown format - accepted media types include: {accepted}",
    )


def _object(kind: Kind, obj: Obj) -> Obj:
    """Returns ``obj`` with its apiVersion, kind and metadata, after the checks that all kinds share. Raises InvalidInput."""
    if kind.anchored:
        expected = API_VERSION
        name = kind.stored
    else:
        expected = kind.resource.api_version
        name = kind.resource.kind
    for key, value in (("apiVersion", expected), ("kind", name)):
        if obj.get(key, value) != value:
            raise InvalidInput(f"the {key} in the data ({obj[key]}) does not match the expected ({value})")
    if not isinstance(obj.get("metadata", {}), dict):
        raise InvalidInput("metadata: must be an object")
    if not isinstance((obj.get("metadata") or {}).get("annotations") or {}, dict):
        raise InvalidInput("metadata.annotations: must be a map of strings")
    return {**obj, "apiVersion": expected, "kind": name, "metadata": dict(obj.get("metadata") or {})}


def _written_at(kind: Kind, options: Options) -> Callable[[Path], Path]:
    """Returns where the kind that the client's user wrote has a field of ours."""
    form = WORKLOAD_FORMS.get(options.written_as) or written_as(kind)
    return form.written_at if form else as_is


def _checked_change(kind: Kind, live: Obj, admitted: Admitted, options: Options, store: ObjectStore) -> tuple[str, ...]:
    """Returns a warning for what this node cannot compare. Raises what :func:`check_change` raises."""
    written_at = _written_at(kind, options)
    try:
        check_change(live, admitted.spec, written_at)
    except Forbidden as error:
        if kind.resource.group == GROUP:
            raise
        raise ManifestInvalid([FieldError("", error.message)], hint=error.hint) from None  # Kubernetes' clients expect 422
    if not is_unchecked(live):
        return ()
    check_unread_claims(live, admitted.spec, store.list(CLAIM.stored, live["metadata"]["namespace"]), written_at)
    return ("this node cannot read the stored claim templates: check with `veil get pvc` that names stay and sizes only grow",)


def _require_kind(live: Obj | None, options: Options) -> None:
    """Raises AlreadyExists if the write would replace an object of another kind than its author wrote."""
    if live is not None and is_other_kind(live, options.written_as):
        kind = kind_of(live)
        name = live["metadata"]["name"]
        raise AlreadyExists(
            f'{options.written_as} "{name}" cannot be applied: a {kind} has that name, and all kinds that are Workloads share '
            "their names",
            hint=f"choose another name, or first run `veil delete {kind.lower()}/{name}`",
        )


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


def _has_precondition(sent: object) -> bool:
    """True if an object or a patch names the state that it expects."""
    if isinstance(sent, list):
        return any(
            isinstance(step, dict) and (step.get("op") == "test" or step.get("path") == "/metadata/resourceVersion")
            for step in sent
        )
    metadata = sent.get("metadata") if isinstance(sent, dict) else None
    return isinstance(metadata, dict) and bool(metadata.get("resourceVersion"))


def _selector_in(query: Mapping[str, str]) -> Match:
    return selector(labels=query.get("labelSelector", ""), fields=query.get("fieldSelector", ""))


def _renamed(obj: Obj, name: str) -> Obj:
    return {**obj, "metadata": {**obj["metadata"], "name": name}}


def _is_finalized(obj: Obj) -> bool:
    """True if the object is being deleted, and has no finalizer left."""
    return bool(obj["metadata"].get("deletionTimestamp")) and not obj["metadata"].get("finalizers")


def _chain_parts(obj: Obj) -> tuple[object, ...]:
    return obj.get("spec") or {}, obj["metadata"].get("labels") or {}, record_of(obj)


def _controller_notes(metadata: Obj) -> Obj:
    """Returns the annotations and finalizers. Controllers keep their notes there, so a write to the status may change them."""
    return {key: metadata.get(key) or type(metadata[key])() for key in ("annotations", "finalizers") if key in metadata}


def _preview(new: Obj, live: Obj | None, now: str) -> Obj:
    """Returns the result of a dry run, with the metadata that only a real write would set."""
    metadata = {"uid": "", "creationTimestamp": now, **new["metadata"]}
    if live is None or _chain_parts(new) != _chain_parts(live):
        metadata["generation"] = metadata.get("generation", 0) + 1
    return {**new, "metadata": metadata}
