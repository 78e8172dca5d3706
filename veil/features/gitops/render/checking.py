"""Checks the rendered objects of a commit, and brings them into our form."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from itertools import takewhile

from veil.base.types import Obj
from veil.errors import FieldError, ManifestInvalid
from veil.features.gitops import hooks
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.build.problems import Problems, invalid
from veil.features.gitops.build.random_values import RandomFields, with_random_fields
from veil.features.gitops.build.units import SyncUnit
from veil.features.gitops.render.secrecy import remark_without, texts_in
from veil.features.gitops.status import digest_of
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.fates.marks import ARGO_HOOK, HELM_HOOK, SYNC_WAVE, Effect
from veil.model.manifest.fates.verdicts import Verdict, verdicts_on
from veil.model.manifest.kubernetes.shared_names import written_as
from veil.model.manifest.schemas import ANCHORED_KINDS, APPLIED_KINDS, ROLE_KINDS, identity_of
from veil.model.manifest.validation.roles import NO_TOKENS, is_for_accounts
from veil.model.manifest.validation.validate import GivenObject, refusal_of, validate, validate_and_judge, why_needless

LOCAL_CONFIG = "config.kubernetes.io/local-config"
"""This annotation marks objects that are there for kustomize alone."""

_RUNS_AGAIN = "a sync starts the Job again once it is deleted: remove this field, or make the Job a hook"
_NO_JOB = "the object is left out: only a Job, Pod, ConfigMap or Secret can be a hook of a removal or a failure"
_UNSUBSTITUTED = "if Flux replaces a ${…} here, follow the folder of the Kustomization that has the `postBuild`"
_AS_DEPLOYMENT = "Veil runs this ReplicaSet as a Deployment, so a new template replaces its pods"


@dataclass(slots=True, kw_only=True)
class ObjectCheck:
    """Checks the objects of one build. ``namespace`` is where objects go that name none; empty leaves them without."""

    problems: Problems
    units: Mapping[str, SyncUnit]
    secrets: Collection[str]
    namespace: str
    in_sync: bool
    warnings: list[FieldError]
    needless: list[FieldError] = field(default_factory=list)
    """Collects a remark for each object that is left out because it is not needed here."""

    def checked(self, objects: list[BuiltObject]) -> list[GivenObject]:
        """Returns the valid objects, namespaces first. No two may be the same."""
        built = []
        first: dict[tuple[str, str, str], BuiltObject] = {}
        for obj in map(_with_hook_name, objects) if self.in_sync else objects:
            with self.problems.collected(obj):
                if (given := self._check_object(obj)) is None:
                    continue
                other = first.setdefault(identity_of(given.obj), obj)
                if other is obj or (obj.kind in ROLE_KINDS and other.value == obj.value):
                    built.append(given)
                elif other.unit == obj.unit or other.value != obj.value:  # Kustomizations may share a component
                    also = f", and both are {given.obj['kind']}s: give one another name" if other.kind != obj.kind else ""
                    raise invalid(
                        obj, ("metadata", "name"), f"{other.kind} {obj.name} already exists, {_where(other, obj)}{also}"
                    )
        return sorted(
            self._without_roles(built) if self.in_sync else built, key=lambda given: APPLIED_KINDS.index(given.obj["kind"])
        )

    def _check_object(self, obj: BuiltObject) -> GivenObject | None:
        kind = str(dig(obj.value, ["kind"]))
        name = dig(obj.value, ["metadata", "name"])
        if obj.within and (_note(obj, LOCAL_CONFIG) or "false") != "false":
            return None
        if (why := why_needless(obj.value)) and kind not in ROLE_KINDS:
            self.needless.append(obj.error(("kind",), f"{kind} {name} is left out: {why}"))
            return None
        kinds = ROLE_KINDS if kind in ROLE_KINDS else ANCHORED_KINDS
        if kind == "ReplicaSet" and self.in_sync and not dig(obj.value, ["metadata", "ownerReferences"]):
            self.warnings.append(obj.error(("kind",), _AS_DEPLOYMENT))
            return self._check_object(obj.each_draw(lambda value: {**value, "kind": "Deployment"}))
        try:
            valid, verdicts = validate_and_judge(obj, kinds=kinds, in_sync=self.in_sync)
        except ManifestInvalid as error:
            marks = {"metadata": {"annotations": {mark: _note(obj, mark) for mark in (HELM_HOOK, ARGO_HOOK)}}}
            if self.in_sync and _note(obj, HELM_HOOK) and hooks.is_only_for_removal(marks):  # the chart runs without it
                self.warnings += [
                    cause._replace(message=f"the delete hook {name} is left out: {cause.message}") for cause in error.errors[:1]
                ]
                return None
            verdicts = verdicts_on(obj, has_pods=False, in_sync=self.in_sync)
            if not (_note(obj, HELM_HOOK) and verdicts and verdicts[0].effect is Effect.LEFT_OUT):
                if any("${" in text for text in texts_in(obj.value)):
                    raise ManifestInvalid(error.errors, hint=f"{error.hint}; {_UNSUBSTITUTED}".removeprefix("; ")) from None
                raise
            self.needless.append(verdicts[0].remark)  # a chart's hook that never runs may ask for anything
            return None
        random: RandomFields = ()
        if obj.twin:
            twin = validate(replace(obj, value=obj.twin), kinds=kinds)
            valid, random = with_random_fields(valid, twin, self.units[obj.unit].revision)
        if self.in_sync and "ttlSecondsAfterFinished" in valid.get("spec", ()) and not _hook_of(obj):
            verdicts += (Verdict(Effect.WARNED, obj.error(("spec", "ttlSecondsAfterFinished"), _RUNS_AGAIN)),)
        if self.in_sync and hooks.is_only_for_ends(valid) and not hooks.can_serve_ends(valid):
            verdicts = (Verdict(Effect.LEFT_OUT, obj.error(("kind",), _NO_JOB)),)
        if obj.is_suspended:
            verdicts = (Verdict(Effect.LEFT_OUT, obj.error((), f"{kind} {name} is left alone: {obj.unit} is suspended")),)
        verdicts = tuple(verdict._replace(remark=remark_without(verdict.remark, self.secrets)) for verdict in verdicts)
        self._seal(valid)
        return GivenObject(_in_namespace(valid, self.namespace), *obj.begins, written_as(kind, valid), verdicts, obj.unit, random)

    def _seal(self, valid: Obj) -> None:
        """Makes a template confidential if a secret was written into it: all members could read it otherwise."""
        if self.secrets and valid["kind"] in ("Workload", "CronJob"):
            spec = valid["spec"]["workload"]["spec"] if valid["kind"] == "CronJob" else valid["spec"]
            text = "\0".join(texts_in(spec.get("template")))
            if any(secret in text for secret in self.secrets):
                spec["confidential"] = True

    def _without_roles(self, built: list[GivenObject]) -> list[GivenObject]:
        """Returns the other objects. A role for people is a problem: a commit that narrows it must not seem applied."""
        roles = [given for given in built if given.obj["kind"] in ROLE_KINDS]
        beside = [given.obj for given in roles]
        for obj, file, line, *_ in roles:
            if is_for_accounts(obj, beside):
                self.needless.append(
                    FieldError("kind", f"{obj['kind']} {obj['metadata']['name']} is left out: {NO_TOKENS}", file, line)
                )
            else:
                self.problems.add(FieldError("kind", refusal_of(obj["kind"]), file, line))
        return [given for given in built if given.obj["kind"] not in ROLE_KINDS]


def _note(obj: BuiltObject, name: str) -> object:
    return dig(obj.value, ["metadata", "annotations", name])


def _hook_of(obj: BuiltObject) -> object:
    return _note(obj, ARGO_HOOK) or _note(obj, HELM_HOOK)


def _with_hook_name(obj: BuiltObject) -> BuiltObject:
    """Gives a lasting name to a hook that asks for a new one each time: a sync replaces its last run anyway."""
    if not _hook_of(obj):
        return obj
    name, other = (str(dig(value, ["metadata", "name"]) or "") for value in (obj.value, obj.twin or obj.value))
    if name and name == other:
        return obj
    alike = takewhile(
        lambda words: words[0] == words[1] and not words[0].isdigit(), zip(name.split("-"), other.split("-"), strict=False)
    )
    stem = "-".join(word for word, _ in alike) or obj.value["metadata"].get("generateName")
    suffix = digest_of([obj.unit, obj.file.rpartition("/")[2], _hook_of(obj), _note(obj, SYNC_WAVE)])[:5]
    names = {"name": f"{str(stem or 'hook').rstrip('-')}-{suffix}", "generateName": None}
    return obj.each_draw(lambda value: {**value, "metadata": value["metadata"] | names})


def _in_namespace(obj: Obj, namespace: str) -> Obj:
    if namespace and identity_of(obj)[1]:
        obj["metadata"].setdefault("namespace", namespace)
    return obj


def _where(other: BuiltObject, obj: BuiltObject) -> str:
    """Returns where the duplicate of an object is: in another place, or in the same file, which two entries name."""
    if other.begins != obj.begins:
        return f"in {other.begins}"
    ways = next(
        (
            (others_entry, own_entry)
            for others_entry, own_entry in zip(other.via, obj.via, strict=False)
            if others_entry != own_entry
        ),
        (*obj.via[:1], *obj.via[:1]),
    )
    return f"for {' and '.join(map(str, dict.fromkeys(ways)))} both name {obj.file}"
