"""Renders the chart of a Flux HelmRelease with its values, and returns the objects."""

import hashlib
import json
import re
from typing import Any

from veil.base.types import Obj
from veil.errors import InvalidInput, NotFound
from veil.features.gitops.build.files import below
from veil.features.gitops.build.objects import CHART
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.flux.inputs import ARTIFACT, FluxInputs, first_interval_s
from veil.features.gitops.flux.specs import FluxChartSpec, FluxReleaseSpec, spec_of
from veil.features.gitops.flux.values import merged_values, parsed_values
from veil.features.gitops.render.archives import ArchiveTree
from veil.features.gitops.render.charts import ChartFiles, chart_in, chart_of
from veil.features.gitops.render.helm import ChartRelease
from veil.features.gitops.render.kustomize import post_rendered
from veil.features.gitops.render.output import rendered_twice
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.fates.marks import HELM_HOOK, values_in

NAME_MAX_CHARS = 53
"""Helm accepts no longer name of a release."""

_HONOURED = ("disableHooks", "disableWait", "disableSchemaValidation", "timeout", "crds", "createNamespace")
"""Holds the fields of ``install`` and ``upgrade`` that need no warning."""


def release_objects(obj: BuiltObject, spec: FluxReleaseSpec, inputs: FluxInputs, salt: str) -> tuple[list[BuiltObject], str]:
    """Returns the objects and the release's revision. Raises InvalidInput, NotFound, and what ``inputs`` raises."""
    programs = inputs.renderer.programs
    actions = {"install": spec.install, "upgrade": spec.upgrade}
    programs.located("helm")
    options = [] if spec.install.get("crds") == "Skip" else ["--include-crds"]
    options += ["--skip-schema-validation"] if (spec.install | spec.upgrade).get("disableSchemaValidation") else []
    release = ChartRelease(
        values=_collect_values(obj, spec, inputs),
        chart=_chart(obj, spec, inputs),
        name=spec.release_name or _shorten_name("-".join(filter(None, (spec.target_namespace, obj.name)))),
        namespace=spec.target_namespace or inputs.namespace_of(obj),
        options=options,
    )
    for action, fields in actions.items():
        for name in sorted(fields.keys() - _HONOURED):
            inputs.warnings.append(obj.error(("spec", action, name), "has no effect: a failed step waits for the next commit"))
    for name in sorted(spec.uninstall.keys() - {"disableHooks"}):
        inputs.warnings.append(
            obj.error(("spec", "uninstall", name), "has no effect: a sync prunes a release like other objects")
        )
    file = f"{obj.file}, chart's "
    inputs.warnings += release.warnings(file)
    disabled_suffixes = tuple(
        f"-{action}" for action, fields in (actions | {"delete": spec.uninstall}).items() if fields.get("disableHooks")
    )

    def render() -> list[BuiltObject]:
        objects = release.rendered(programs, file)
        for renderer in spec.post_renderers:
            kustomization = {str(name): items for name, items in renderer.get("kustomize", {}).items()}
            objects = post_rendered(objects, kustomization, programs)
        return _drop_hook_events(objects, disabled_suffixes) if disabled_suffixes else objects

    return rendered_twice(render, release.chart.values()), release.revision(salt, spec.post_renderers)


def _shorten_name(name: str) -> str:
    """Returns a release's name that Helm accepts. A longer one is cut, and ends with a hash of the whole."""
    return name if len(name) <= NAME_MAX_CHARS else f"{name[:40]}-{hashlib.sha256(name.encode()).hexdigest()[:12]}"


def _drop_hook_events(objects: list[BuiltObject], suffixes: tuple[str, ...]) -> list[BuiltObject]:
    """Removes the events with these ``suffixes``, such as ``-install``, from Helm's hooks. A hook without events is dropped."""
    path = ("metadata", "annotations", HELM_HOOK)
    kept = []
    for obj in objects:
        events = values_in(dig(obj.value, list(path)))
        if remaining := [event for event in events if not event.endswith(suffixes)]:
            kept.append(obj.put(path, ",".join(remaining), obj.begins))
        elif not events:
            kept.append(obj)
    return kept


def _chart(obj: BuiltObject, spec: FluxReleaseSpec, inputs: FluxInputs) -> ChartFiles:
    if spec.chart and not spec.chart_ref:
        return _named_chart(obj, spec.chart.spec, inputs, spec.interval)
    if spec.chart or not spec.chart_ref:
        raise InvalidInput("a HelmRelease needs either spec.chart or spec.chartRef")
    if spec.chart_ref.kind == "HelmChart":
        chart = inputs.find(obj, spec.chart_ref)
        return _named_chart(chart, spec_of(chart, FluxChartSpec, inputs.warnings), inputs)
    if spec.chart_ref.kind == ARTIFACT:
        files, _ = inputs.files_of(obj, spec.chart_ref)
        top = files.folder("")
        return chart_in(files, next(iter(top)) if len(top) == 1 and CHART not in top else "", inputs.renderer.servers)
    return chart_of(inputs.artifact(*inputs.source(obj, spec.chart_ref)))


def _named_chart(obj: BuiltObject, spec: FluxChartSpec, inputs: FluxInputs, release_interval: str = "") -> ChartFiles:
    """Returns the chart that ``spec`` names. Its ``valuesFiles``, if there are any, replace the chart's values.yaml."""
    servers = inputs.renderer.servers
    inputs.note_interval(spec.interval)
    if spec.source_ref.kind == "HelmRepository":
        source, repository = inputs.source(obj, spec.source_ref)
        index_interval = "" if repository.url.startswith("oci://") else repository.interval  # a registry has no index
        interval_s = first_interval_s(index_interval, spec.interval, release_interval, repository.interval)
        chart = chart_of(servers.chart(repository.url, spec.chart, spec.version, inputs.login(source, repository), interval_s))
        files = inputs.files.beside(ArchiveTree(chart))
    else:
        files, _ = inputs.files_of(obj, spec.source_ref)
        chart = chart_in(files, below("", spec.chart.strip("/")), servers)
    values = None
    for name in spec.values_files:
        try:
            values = merged_values(values or {}, parsed_values(files.text(files.find(below("", name))[0]), name))
        except NotFound:
            if not spec.ignore_missing_values_files:
                raise
    return chart if values is None else chart | {"values.yaml": json.dumps(values, ensure_ascii=False).encode()}


def _collect_values(obj: BuiltObject, spec: FluxReleaseSpec, inputs: FluxInputs) -> Obj:
    """Returns the release's values. Later entries of valuesFrom win, then spec.values; one with a targetPath beats all."""
    values: Obj = {}
    targeted = []
    for ref in spec.values_from:
        texts = inputs.texts(obj, ref.kind, ref.name, optional=ref.optional)
        if ref.values_key not in texts:
            if texts or not ref.optional:
                raise InvalidInput(f"{ref.kind} {ref.name} has no key {ref.values_key}: correct valuesKey")
        elif ref.target_path:
            targeted.append((ref.target_path, texts[ref.values_key]))
        else:
            values = merged_values(values, parsed_values(texts[ref.values_key].encode(), f"{ref.kind} {ref.name}"))
    values = merged_values(values, spec.values)
    for path, text in targeted:
        values = _with_value(values, re.findall(r"\[\d{1,3}\]|(?:\\.|[^.\[])+", path), _parse_set_value(text))
    return values


def _with_value(tree: Any, steps: list[str], value: object) -> Any:
    """Returns ``tree`` with ``value`` at the path ``steps``, whose items are keys or indexes such as ``[0]``.

    It does the work of `helm --set`, because that option would show a password in the machine's list of processes.
    """
    if not steps:
        return value
    if steps[0].startswith("["):
        index = int(steps[0][1:-1])
        items = list(tree) if isinstance(tree, list) else []
        items += [None] * (index + 1 - len(items))
        items[index] = _with_value(items[index], steps[1:], value)
        return items
    name = re.sub(r"\\(.)", r"\1", steps[0])
    fields = tree if isinstance(tree, dict) else {}
    return fields | {name: _with_value(fields.get(name), steps[1:], value)}


def _parse_set_value(text: str) -> object:
    """Returns the value that a text stands for: a quoted string, a list in braces, a boolean, null, an integer, or the text."""
    if len(text) > 1 and text[0] == text[-1] and text[0] in "'\"":
        return text[1:-1]
    if re.fullmatch(r'\{[^{}"]*\}', text):
        return [_parse_set_value(item) for item in text[1:-1].split(",")]
    return json.loads(text.lower()) if re.fullmatch(r"true|false|null|0|-?[1-9][0-9]{0,17}", text.lower()) else text
