"""Keeps a namespace's editors from reaching into the machines, and holds every writer to the namespace's Pod Security labels.

An *editor* is any user who may not change the Namespace. Without the label ``enforce``, editors have the level ``baseline`` and
the others have no limit. A *host workload* breaks that level. Editors may stop one, but cannot run their own program in it:
neither by its template, nor by a shell, nor by what it mounts.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress

from veil.api.access.host_uses import HostUses, as_workload
from veil.api.ports import Caller, ObjectWriter
from veil.base.types import Obj
from veil.client.kinds import GROUP
from veil.errors import Forbidden
from veil.model.manifest import autoscalers, own_names
from veil.model.manifest.backups import backup_rules
from veil.model.manifest.claims import claims_of
from veil.model.manifest.git_sources import FROM_GIT, lists_fields
from veil.model.manifest.kubernetes.cronjobs import LABEL_CRONJOB
from veil.model.manifest.kubernetes.forms import FORMS
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.validation import editors
from veil.model.manifest.validation.lost_limits import is_run, zero_sizes
from veil.model.manifest.validation.pod_security import (
    BASELINE,
    MALFORMED,
    PRIVILEGED,
    WARN,
    WITH_TEMPLATES,
    level_of,
    opening_command,
    template_in,
    violations,
)
from veil.model.manifest.validation.validate import default
from veil.model.rollout.instance import desired_of, observed_of
from veil.model.store.objects import ObjectStore
from veil.model.wire.aliases import is_alias
from veil.secrecy.access.rules import ApiAction
from veil.secrecy.objects import revisions

NAMED_MAX = 5
"""How many workloads a warning names."""


class PodSecurity:
    """Judges one request in one namespace. With ``as_editor`` the caller acts for an editor."""

    def __init__(
        self, store: ObjectStore, writer: ObjectWriter, caller: Caller, namespace: str, *, as_editor: bool = False
    ) -> None:
        self._store = store
        self._writer = writer
        self._uses = HostUses(writer, namespace)
        self._caller = caller
        self._name = namespace
        self._as_editor = as_editor

    @property
    def _namespace(self) -> Obj | None:
        return self._store.find("Namespace", "", self._name)

    @property
    def _is_editor(self) -> bool:
        return self._as_editor or not any(
            self._caller.may(ApiAction(verb=verb, group=group, resource="namespaces", namespace=self._name, name=self._name))
            for verb in ("patch", "update")
            for group in ("", GROUP)
        )

    @property
    def _is_confined(self) -> bool:
        return level_of(self._namespace) != PRIVILEGED and self._is_editor

    def marked(self, new: Obj, live: Obj | None) -> Obj:
        """Returns what is stored of ``new``: a GitSource with the label of an editor who chose its repository."""
        if new["kind"] != "GitSource":
            return editors.with_mark(new, wanted=False)
        if not self._is_editor:
            return new
        is_operators = live is not None and not editors.syncs_as_editor(live) and editors.follows_the_same(default(new), live)
        return editors.with_mark(new, wanted=self._as_editor or not is_operators)

    def check_write(self, new: Obj, live: Obj | None) -> tuple[str, ...]:
        """Returns the warnings for a write of a valid object. Raises Forbidden."""
        if new["kind"] == "Namespace":
            return self._warn_of_running(new, live) if live else ()
        if new["kind"] == "GitSource" and live and editors.is_marked(new) and not editors.is_marked(live):
            return (f"this GitSource has an editor's Pod Security until an operator removes its label {editors.AS_EDITOR}",)
        if live is not None and _adds_nothing(new, live):
            return ()
        if live is None:
            self._check_new_name(new["metadata"]["name"])
        if live is None and self._is_editor and (sizes := zero_sizes(new)):  # any writer can label a Workload as a run
            raise Forbidden(sizes[0].message)
        level = level_of(self._namespace)
        if self._is_confined:
            for reading in _readings(new):
                self._check_level(reading, level or BASELINE)
                self._check_unused(reading)
            self._check_hooks(new, live)
        elif not self._is_run(new, level):
            self._check_level(new, level)
        warn_level = level_of(self._namespace, WARN)
        faults = violations(new, warn_level)
        return (f'would violate PodSecurity "{warn_level}:latest": {", ".join(faults)}',) if faults else ()

    def check_claim(self, name: str) -> None:
        """Raises Forbidden if the caller may not replace the data of that claim."""
        if self._store.find(CLAIM, self._name, name) is None:
            self._check_new_name(name)
        if self._is_confined:
            self._check_unused({"kind": CLAIM, "metadata": {"name": name}})

    def check_session(self, instance: Obj) -> Callable[[], bool]:
        """Returns a test of whether a shell or a port into the Instance may go on. Raises Forbidden if it may not begin."""
        workload = self._workload_of(instance)
        name = instance["metadata"]["name"]
        if workload is not None and not violations(workload):
            return lambda: True
        if self._is_confined:
            raise self._refusal(f"{name} has {', '.join(violations(workload))}") if workload else _unknown_template_error(name)
        return lambda: not self._is_confined

    def _check_new_name(self, name: str) -> None:
        """Raises Forbidden if an editor would create an object under an alias, past every rule that goes by its name."""
        if is_alias(name) and self._is_editor and self._writer.hides_names(self._name):
            raise Forbidden(f"{name} is an alias. Use the object's name, or have an operator do this")

    def _is_run(self, obj: Obj, level: str) -> bool:
        """True if the object asks for no more than its CronJob, which keeps running under a new level."""
        cronjob = self._store.find("CronJob", self._name, obj["metadata"]["labels"][LABEL_CRONJOB]) if is_run(obj) else None
        return cronjob is not None and set(violations(obj, level)) <= set(violations(cronjob, level))

    def _check_level(self, obj: Obj, level: str) -> None:
        if faults := violations(obj, level):
            raise Forbidden(
                f'{obj["metadata"]["name"]} violates PodSecurity "{level}:latest": {", ".join(faults)}. Change that, or have '
                f"an operator run {opening_command(self._name)}"
            )

    def _check_unused(self, obj: Obj) -> None:
        """Raises Forbidden if a host workload reads the object, shares a claim with it, or is scaled by it."""
        with suppress(*MALFORMED):  # only what is read from annotations can be malformed, and the schema refuses that
            if obj["kind"] not in ("ConfigMap", "Secret", CLAIM, autoscalers.KIND) and not claims_of(as_workload(obj), 0):
                return
        if obj["kind"] != autoscalers.KIND and not all(map(template_in, self._store.list("CronJob", self._name))):
            raise Forbidden(
                f"this node cannot read the CronJobs, so it cannot tell whether PodSecurity opens this {obj['kind']} to editors",
                hint="ask one of the namespace's home nodes",
            )
        for workload in self._host_workloads():
            with suppress(*MALFORMED):  # no node runs such a template
                if used := self._uses.used_by(workload, obj):
                    name = workload["metadata"]["name"]
                    faults = ", ".join(violations(workload))
                    raise self._refusal(f"{used} belongs to {name}, which has {faults}")

    def _check_hooks(self, new: Obj, live: Obj | None) -> None:
        """Raises Forbidden for a new backup hook while this node lacks the template of one of the namespace's Instances.

        A hook is a shell in whichever Instance has the claim, and an Instance can outlast its template.
        """
        if _hooks(new) - (_hooks(live) if live else set()):
            for instance in self._instances():
                if self._workload_of(instance) is None:
                    raise _unknown_template_error(instance["metadata"]["name"])

    def _refusal(self, what: str) -> Forbidden:
        """Returns a refusal with the remedy in its message, because a GitSource's status and the console show no hint."""
        return Forbidden(
            f"{what}, so PodSecurity closes it to editors. Have an operator do this, or run {opening_command(self._name)}"
        )

    def _host_workloads(self) -> Iterator[Obj]:
        """Yields the stored host workloads, and their earlier versions that still run."""
        stored = [obj for kind in WITH_TEMPLATES for obj in self._store.list(kind, self._name)]
        running = {id(workload): workload for workload in map(self._workload_of, self._instances()) if workload}
        return filter(violations, (*stored, *running.values()))

    def _instances(self) -> list[Obj]:
        return [instance for instance in self._store.list("Instance", self._name) if not observed_of(instance).has_ended]

    def _workload_of(self, instance: Obj) -> Obj | None:
        """Returns the Workload with the template that the Instance runs; None if this node lacks that."""
        workload = self._store.find("Workload", self._name, instance["spec"]["workload"])
        if workload and template_in(workload) and desired_of(workload).generation == instance["spec"]["generation"]:
            return workload
        revision = revisions.of_instance(self._store, instance)
        return revision["spec"]["workload"] if revision else None

    def _warn_of_running(self, namespace: Obj, before: Obj) -> tuple[str, ...]:
        """Returns a warning about the workloads that violate a Namespace's new level. They keep running."""
        if level_of(namespace) == level_of(before):
            return ()
        level = level_of(namespace) or BASELINE
        stored = [obj for kind in WITH_TEMPLATES for obj in self._store.list(kind, namespace["metadata"]["name"])]
        names = sorted(obj["metadata"]["name"] for obj in stored if violations(obj, level))
        names_text = ", ".join(names[:NAMED_MAX]) + (", and more that `veil doctor` lists" if names[NAMED_MAX:] else "")
        return (f'these violate PodSecurity "{level}:latest", and run until you delete them: {names_text}',) if names else ()


def _unknown_template_error(instance: str) -> Forbidden:
    return Forbidden(
        f"this node lacks the template of {instance}, so it cannot tell whether PodSecurity opens that pod to editors",
        hint="ask one of the namespace's home nodes, or wait until that pod is replaced",
    )


def _adds_nothing(new: Obj, live: Obj) -> bool:
    """True if a write at most stops replicas or runs, or changes metadata that no program depends on."""
    spec = dict(new.get("spec") or {})
    before = dict(live.get("spec") or {})
    stopping = [name for name in ("paused", "suspend") if spec.get(name)]
    if spec.get("replicas", 0) < before.get("replicas", 0):
        stopping.append("replicas")
    ignored = dict.fromkeys(stopping)
    first_list = {} if lists_fields(live) else {FROM_GIT: ""}  # without it a sync owns more
    return spec | ignored == before | ignored and _own_annotations(new) | first_list == _own_annotations(live) | first_list


def _own_annotations(obj: Obj) -> Obj:
    return {name: text for name, text in (obj["metadata"].get("annotations") or {}).items() if name.startswith(own_names.PREFIX)}


def _readings(obj: Obj) -> Iterator[Obj]:
    """Yields the object, and what an operator's patch would store: Kubernetes' forms take fields from annotations."""
    yield obj
    if not template_in(obj):
        return
    for form in FORMS:
        if form.stored == obj["kind"] and form.holds(obj):
            yield form.read(form.show({name: part for name, part in obj.items() if name != "status"}))
    if obj["kind"] == "CronJob":
        yield from _readings(as_workload(obj))


def _hooks(obj: Obj) -> set[tuple[str, ...]]:
    return {(rule.hook_container, *rule.hook) for rule in backup_rules(obj).values() if rule.hook}
