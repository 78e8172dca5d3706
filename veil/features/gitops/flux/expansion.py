"""Replaces each Kustomization and HelmRelease by the objects that it stands for, until none is left."""

from dataclasses import replace
from functools import partial

from veil.base.types import Obj
from veil.errors import FieldError, InvalidInput, LimitExceeded
from veil.features.gitops.build.objects import OBJECTS_MAX
from veil.features.gitops.build.origins import CLUSTER_WIDE, BuiltObject
from veil.features.gitops.build.units import ROOT, TIMEOUT_DEFAULT_S, SyncUnit
from veil.features.gitops.flux.inputs import GENERATOR, SOURCE_KINDS, FluxInputs, InputMissing
from veil.features.gitops.flux.kustomizations import folder_of, kustomization_objects
from veil.features.gitops.flux.releases import release_objects
from veil.features.gitops.flux.specs import FluxKustomizationSpec, FluxReleaseSpec, FluxUnitSpec, spec_of
from veil.model.kube_rules.duration import parse_duration
from veil.model.kube_rules.patches import merge
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.fates.marks import Effect, mark_with
from veil.model.manifest.fates.verdicts import verdicts_on

UNITS_MAX = 256
"""How many Kustomizations and HelmReleases one source has at most."""

_INSTRUCTIONS = ("Kustomization", "HelmRelease")
_NOT_PRUNED = {"annotations": {"kustomize.toolkit.fluxcd.io/prune": "disabled"}}
_WITHOUT_EFFECT = {
    "notification.toolkit.fluxcd.io": "Veil sends and receives no notifications",
    "image.toolkit.fluxcd.io": "Veil updates no images: commit the new tag",
}


class FluxExpansion:
    """Expands the objects of the followed ``folder``. ``salt`` goes into the revisions of releases."""

    def __init__(self, inputs: FluxInputs, folder: str, root: SyncUnit, salt: str) -> None:
        self._inputs = inputs
        self._problems = inputs.renderer.problems
        self._folder = folder
        self._salt = salt
        self._instructions: dict[str, BuiltObject] = {}
        self._waiting: list[str] = []
        self._objects: list[BuiltObject] = []
        self.units = {ROOT: root}

    def expanded(self, objects: list[BuiltObject]) -> list[BuiltObject]:
        """Returns the objects to apply. Raises StoredWanted, LimitExceeded."""
        self._add(objects)
        if own := next(filter(self._names_followed_folder, self._waiting), None):  # its patches and variables count for all
            self._instructions = {own: self._instructions[own]}
            self._waiting = [own]
            self._objects = []
        while self._waiting:
            if self._follow_next(may_look_further=False) and (missing := self._follow_next(may_look_further=True)):
                for name, why in missing.items():
                    self._problems.add(self._instructions[name].error(("spec",), why))
                break
        for name, unit in self.units.items():
            for other in set(unit.depends_on) - self._instructions.keys():
                why = f"{other} is not in these files: follow a folder that includes it, or remove the entry"
                self._problems.add(self._instructions[name].error(("spec", "dependsOn"), why))
        return self._objects

    def _names_followed_folder(self, name: str) -> bool:
        obj = self._instructions[name]
        if obj.kind != "Kustomization":
            return False
        self._inputs.may_look_further = True
        try:
            spec = spec_of(obj, FluxKustomizationSpec, [])
            return folder_of(spec) == self._folder and self._inputs.files_of(obj, spec.source_ref)[0] is self._inputs.files
        except InvalidInput, InputMissing:  # reported when it is followed
            return False

    def _add(self, objects: list[BuiltObject]) -> None:
        for obj in objects:
            kind = str(dig(obj.value, ["kind"]))
            name = dig(obj.value, ["metadata", "name"])
            group = str(dig(obj.value, ["apiVersion"])).partition("/")[0]
            self._inputs.described[kind, self._inputs.namespace_of(obj), str(name)] = obj
            if group.endswith(".fluxcd.io") and name:
                with self._problems.collected(obj, ("kind",)):
                    self._add_of_flux(obj, group)
            elif obj.file.endswith("gotk-components.yaml"):
                self._inputs.warnings.append(FieldError("", "is left out: Veil does the work of Flux's controllers", obj.file))
            else:
                self._objects.append(obj)
        if len(self._objects) > OBJECTS_MAX or len(self._instructions) > UNITS_MAX:
            raise LimitExceeded(
                f"there are over {OBJECTS_MAX} objects or {UNITS_MAX} Kustomizations and releases: split the source"
            )

    def _add_of_flux(self, obj: BuiltObject, group: str) -> None:
        for verdict in verdicts_on(obj, has_pods=False):
            (self._problems.add if verdict.effect is Effect.REFUSED else self._inputs.warnings.append)(verdict.remark)
            obj = replace(obj, is_suspended=obj.is_suspended or verdict.effect is Effect.LEFT_OUT)
        name = f"{obj.kind} {self._inputs.namespace_of(obj)}/{obj.name}"
        if group in _WITHOUT_EFFECT:
            self._inputs.warnings.append(obj.error(("kind",), f"{name} is left out: {_WITHOUT_EFFECT[group]}"))
        elif obj.kind not in (*_INSTRUCTIONS, *SOURCE_KINDS, GENERATOR):
            raise InvalidInput(f"{obj.kind} of Flux is not supported: name the files by a GitRepository or an OCIRepository")
        elif name in self._instructions and name != obj.unit:
            raise InvalidInput(f"{name} already exists, in {self._instructions[name].begins}")
        elif obj.kind in _INSTRUCTIONS and name != obj.unit:
            self._instructions[name] = obj
            self._waiting.append(name)

    def _follow_next(self, *, may_look_further: bool) -> dict[str, str]:
        """Follows the first instruction that has its inputs. If none has, returns what each lacks."""
        self._inputs.may_look_further = may_look_further
        missing = {}
        for name in sorted(self._waiting, key=self._urgency):
            try:
                with self._problems.collected(self._instructions[name], ("spec",)):
                    self._follow(name, self._instructions[name])
            except InputMissing as error:
                missing[name] = str(error)
            else:
                self._waiting.remove(name)
                return {}
        return missing

    def _urgency(self, name: str) -> tuple[int, bool, bool]:
        """Returns a sort key that puts first the instructions that are likely to produce the inputs of others."""
        obj = self._instructions[name]
        needs = dig(obj.value, ["spec", "dependsOn"]), dig(obj.value, ["spec", "postBuild", "substituteFrom"])
        return _INSTRUCTIONS.index(obj.kind), bool(needs[0]), bool(needs[1])

    def _follow(self, name: str, obj: BuiltObject) -> None:
        inputs = self._inputs
        revision = ""
        spec: FluxUnitSpec
        if obj.kind == "Kustomization":
            spec = spec_of(obj, FluxKustomizationSpec, inputs.warnings)
            objects = kustomization_objects(obj, spec, inputs)
            is_awaited = spec.wait or bool(spec.health_checks)
            timeout = spec.timeout
            is_pruned = spec.prune
            home = ""
        else:
            spec = spec_of(obj, FluxReleaseSpec, inputs.warnings)
            objects, revision = release_objects(obj, spec, inputs, self._salt)
            actions = spec.install | spec.upgrade
            is_pruned = True
            is_awaited = not actions.get("disableWait")
            timeout = str(actions.get("timeout") or spec.timeout)
            home = spec.target_namespace or obj.value["metadata"].get("namespace", "")
        inputs.note_interval(spec.interval)
        others = {f"{obj.kind} {ref.namespace or inputs.namespace_of(obj)}/{ref.name}" for ref in spec.depends_on}
        depends_on = tuple(sorted(others - self._with_ancestors(obj.unit)))
        timeout_s = parse_duration(timeout) if timeout else TIMEOUT_DEFAULT_S
        is_suspended = spec.suspend or obj.is_suspended or bool(mark_with(obj.value, Effect.PAUSED))
        self.units[name] = SyncUnit(name, obj.unit, depends_on, revision, is_awaited, timeout_s, is_suspended)
        metadata = merge(dict(spec.common_metadata), {} if is_pruned and not mark_with(obj.value, Effect.KEPT) else _NOT_PRUNED)
        placed = partial(_placed, metadata=metadata, target="" if revision else spec.target_namespace, default=home)
        self._add([replace(built.each_draw(placed), unit=name, is_suspended=is_suspended) for built in objects])

    def _with_ancestors(self, name: str) -> set[str]:
        return set() if name == ROOT else {name} | self._with_ancestors(self.units[name].parent)


def _placed(value: Obj, *, metadata: Obj, target: str, default: str) -> Obj:
    """Returns an object with common metadata, in the ``target`` namespace, or else in its own or the ``default`` one."""
    if not isinstance(own := dig(value, ["metadata"]), dict):
        return value
    if target and value.get("kind") == "Namespace":
        own = own | {"name": target}
    elif str(value.get("kind")) not in CLUSTER_WIDE and (namespace := target or own.get("namespace") or default):
        own = own | {"namespace": namespace}
    return {**value, "metadata": merge(own, metadata)}
