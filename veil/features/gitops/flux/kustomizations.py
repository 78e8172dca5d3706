"""Renders what a Kustomization of Flux names."""

from dataclasses import replace
from posixpath import relpath

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.gitops.build.files import below
from veil.features.gitops.build.kustomization import kustomization_in
from veil.features.gitops.build.objects import OwnBuild
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.flux.ignored import not_ignored
from veil.features.gitops.flux.inputs import FluxInputs
from veil.features.gitops.flux.specs import FluxKustomizationSpec
from veil.features.gitops.flux.substitution import Substitution
from veil.features.gitops.render.kustomize import kustomization_of
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.fates.marks import PARTS
from veil.model.manifest.values.located import Located

_SUBSTITUTE = "kustomize.toolkit.fluxcd.io/substitute"


def folder_of(spec: FluxKustomizationSpec) -> str:
    """Returns the path from the root of its source."""
    return below("", spec.path.strip("/"))


def kustomization_objects(obj: BuiltObject, spec: FluxKustomizationSpec, inputs: FluxInputs) -> list[BuiltObject]:
    """Returns the objects, with their variables replaced. Raises InvalidInput, NotFound, and what ``inputs`` raises."""
    renderer = inputs.renderer
    variables = dict[str, str]()
    for ref in spec.post_build.substitute_from:
        variables |= inputs.texts(obj, ref.kind, ref.name, optional=ref.optional)
    variables = {name: text.replace("\n", "") for name, text in (variables | spec.post_build.substitute).items()}
    if spec.decryption and spec.decryption.secret_ref:
        texts = inputs.texts(obj, "Secret", spec.decryption.secret_ref.name, optional=True)
        renderer.sops.keys |= {text for name, text in texts.items() if name.endswith(".agekey")}
    files, ignore = inputs.files_of(obj, spec.source_ref)
    folder, _ = files.find(folder_of(spec))
    paths = [folder]
    if not kustomization_in(files, folder):
        paths = not_ignored(
            files, OwnBuild(files, renderer.problems, renderer.ignore).manifests_below(folder, as_flux=True), ignore
        )
    if spec.patches or spec.images or spec.components or spec.name_prefix or spec.name_suffix:
        listed = Located({"resources": [relpath(f"/{path}", f"/{folder}") for path in paths]}, obj.file)
        kustomization = kustomization_of(files, folder) if paths == [folder] else listed
        objects = renderer.edited(files, folder, replace(kustomization, value=_edited(kustomization.value, spec)))
    else:
        objects = renderer.resources(files, paths)
    return (
        [_substituted(built, variables, inputs) for built in objects] if variables or spec.post_build.substitute_from else objects
    )


def _edited(fields: Obj, spec: FluxKustomizationSpec) -> Obj:
    """Returns the kustomization as Flux changes it before the build."""
    fields = fields | {name: text for name, text in (("namePrefix", spec.name_prefix), ("nameSuffix", spec.name_suffix)) if text}
    replaced = [image.get("name") for image in spec.images]
    for name, added in (("patches", spec.patches), ("components", spec.components), ("images", spec.images)):
        if not isinstance(entries := fields.get(name) or [], list):
            raise InvalidInput(f"{name} of the folder's kustomization must be a list")
        fields[name] = [*(entry for entry in entries if name != "images" or dig(entry, ["name"]) not in replaced), *added]
    return fields


def _substituted(obj: BuiltObject, variables: dict[str, str], inputs: FluxInputs) -> BuiltObject:
    if any(str(dig(obj.value, ["metadata", part, _SUBSTITUTE])).lower() == "disabled" for part in PARTS):
        return obj
    substitution = Substitution(variables)
    with inputs.renderer.problems.collected(obj):
        obj = obj.each_draw(substitution.applied)
    for name in sorted(substitution.unset):
        inputs.warnings.append(obj.error((), f"${{{name}}} has no value and becomes empty: set it, or write $${{{name}}}"))
    return obj
