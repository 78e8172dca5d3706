"""Converts compose files to manifests.

A service is a Deployment, a StatefulSet if it has a hostname, or a Job if others wait for its end. A volume is a claim.
All that Veil lacks gets a warning. Files that a service mounts travel in ConfigMaps and Secrets.
"""

import base64
from collections.abc import Callable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from contextlib import contextmanager
from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.errors import FieldError, ManifestInvalid
from veil.model.manifest.compose.draft import Found, Project, ServiceDraft
from veil.model.manifest.compose.fields import FIELDS, NEEDLESS, ORDER, WITHOUT
from veil.model.manifest.compose.networks import policies
from veil.model.manifest.compose.ports import published
from veil.model.manifest.compose.values import dns_name
from veil.model.manifest.compose.variables import filled
from veil.model.manifest.compose.volumes import written_folders
from veil.model.manifest.kubernetes.pod_owners import CHOSEN_RULES
from veil.model.manifest.kubernetes.pod_rules import VEIL, depends_on_rules
from veil.model.manifest.parse import load
from veil.model.manifest.values.located import Located, Path


class Converted(NamedTuple):
    """Holds a manifest, and what its author should know of it."""

    manifest: Obj
    remarks: tuple[str, ...]
    lines: tuple[int, ...] = ()
    """For each remark, this has the line of the compose file that it is about."""


def convert(
    content: bytes,
    file: str,
    *,
    look: Callable[[str], Found],
    variables: Mapping[str, str],
    folder: str = "",
    unset: AbstractSet[str] = frozenset(),
) -> list[Converted]:
    """Returns the manifests of a compose file, each before those that need it. The file is in ``folder``.

    ``unset`` are variables that are named elsewhere and not set.

    Raises ManifestInvalid, also where data would be lost or a network opened.
    """
    located = load(content, file)[0]
    unset_names = {*unset}
    document = _ready(located, located.value, (), variables, unset_names)
    services = document.get("services") if isinstance(document, dict) else None
    if not isinstance(services, dict) or not services or not all(isinstance(service, dict) for service in services.values()):
        raise ManifestInvalid([located.error(("services",), "has to name services")], hint="is this a compose file?")
    if document.get("include"):
        raise ManifestInvalid([located.error(("include",), "is not read: convert the file that `docker compose config` prints")])
    inactive = _inactive_services(services, variables.get("COMPOSE_PROFILES", ""))
    services = {name: service for name, service in services.items() if name not in inactive}
    document["services"] = services
    if not services:
        raise ManifestInvalid([located.error(("services",), "all have profiles: set COMPOSE_PROFILES to those that are to run")])
    project = Project(document, look, variables, _awaited_services(services), folder)
    for name, service in services.items():
        with _wrong(located, ("services", name, "volumes")):
            project.written |= written_folders(service, folder)
    converted = _convert_services(located, project)
    with _wrong(located, ("networks",)):
        network_policies = [Converted(policy, ()) for policy in policies(document)]
    converted = [*network_policies, *(Converted(obj, ()) for obj in project.shared.values()), *converted]
    file_remarks = (
        [f"{', '.join(sorted(unset_names))}: not set, and empty here; set them in .env or the environment"] if unset_names else []
    )
    file_remarks += [f"{name}: left out, as none of its profiles is in COMPOSE_PROFILES" for name in inactive]
    lines = [1] * bool(unset_names) + [located.line_of(("services", name)) for name in inactive]
    first = converted[0]
    return [first._replace(remarks=(*file_remarks, *first.remarks), lines=(*lines, *first.lines)), *converted[1:]]


def _inactive_services(services: Obj, profiles: str) -> list[str]:
    """Returns the services that Compose does not start, because none of their profiles is chosen."""
    chosen = {profile.strip() for profile in profiles.split(",")}
    return [
        name
        for name, service in services.items()
        if service.get("profiles") and not chosen & {"*", *map(str, service["profiles"])}
    ]


def _convert_services(located: Located, project: Project) -> list[Converted]:
    converted: list[Converted] = []
    errors: list[FieldError] = []
    for name, service in project.document["services"].items():
        try:
            converted += _service(located, name, service, project)
        except ManifestInvalid as invalid:
            errors += invalid.errors
    if errors:
        raise ManifestInvalid(errors)
    return converted


@contextmanager
def _wrong(located: Located, path: Path) -> Iterator[None]:
    """Reports a malformed part of the compose file with its place."""
    try:
        yield
    except (ValueError, TypeError, KeyError, AttributeError) as error:
        why = str(error) if isinstance(error, ValueError) else "is not valid in a compose file"
        raise ManifestInvalid([located.error(path, why)]) from error


def _ready(located: Located, value: Any, path: Path, variables: Mapping[str, str], unset: set[str]) -> Any:
    """Returns ``value`` with variables replaced, and with the numbers of an environment as they were typed."""
    if isinstance(value, dict):
        return {name: _ready(located, item, (*path, name), variables, unset) for name, item in value.items()}
    if isinstance(value, list):
        return [_ready(located, item, (*path, index), variables, unset) for index, item in enumerate(value)]
    if "environment" in path and path in located.typed:
        return located.typed[path]
    try:
        return filled(value, variables, unset) if isinstance(value, str) else value
    except ValueError as error:
        raise ManifestInvalid([located.error(path, str(error))]) from error


def _awaited_services(services: Obj) -> set[str]:
    dependency_lists = [service["depends_on"] for service in services.values() if isinstance(service.get("depends_on"), dict)]
    completed = "service_completed_successfully"
    return {
        name
        for dependencies in dependency_lists
        for name, dependency in dependencies.items()
        if isinstance(dependency, dict) and dependency.get("condition") == completed
    }


def _service(located: Located, name: str, service: Obj, project: Project) -> list[Converted]:
    object_name = dns_name(name)
    draft = ServiceDraft(object_name, service, project, {"name": object_name, "image": f"{object_name}:latest"})
    if object_name != name:
        draft.remarks.append(f"other services reach it as {object_name}, not {name}")
    errors: list[FieldError] = []
    lines: list[int] = [located.line_of(("services", name))] * len(draft.remarks)
    for key in sorted(service, key=lambda key: ORDER.get(key, len(ORDER))):
        if service[key] is None or key in NEEDLESS or key.startswith("x-"):
            continue
        for path, value in _parts(("services", name, key), service[key]):
            try:
                with _wrong(located, path):
                    _apply(draft, key, value)
            except ManifestInvalid as invalid:
                errors += invalid.errors
            lines += [located.line_of(path)] * (len(draft.remarks) - len(lines))
    if errors:
        raise ManifestInvalid(errors)
    *files, workload = _manifests_of(draft)
    return [*files, workload._replace(lines=tuple(lines))]


def _parts(path: Path, value: Any) -> list[tuple[Path, Any]]:
    """Splits a list of volumes into its entries, so that each remark or error names its own line. Other fields stay whole."""
    if path[-1] == "volumes" and isinstance(value, list):
        return [((*path, index), [entry]) for index, entry in enumerate(value)]
    return [(path, value)]


def _apply(draft: ServiceDraft, key: str, value: Any) -> None:
    if key in FIELDS:
        FIELDS[key](draft, value)
    else:
        draft.remarks.append(f"{key}: {WITHOUT.get(key, 'Veil has no equivalent')}")


def _manifests_of(draft: ServiceDraft) -> list[Converted]:
    name = draft.name
    labels = {"app": draft.name}
    files = []
    if draft.files:
        texts = {}
        binary = {}
        for key, content in draft.files.items():
            try:
                texts[key] = content.decode()
            except UnicodeDecodeError:
                binary[key] = base64.b64encode(content).decode()
        data = {key: value for key, value in (("data", texts), ("binaryData", binary)) if value}
        files.append(Converted({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"{name}-files"}, **data}, ()))
    if draft.open_ports:
        files.append(Converted(published(name, draft.open_ports), ()))
    template = {"metadata": {"labels": labels}, "spec": {"containers": [draft.container], **draft.pod}}
    kind = "Deployment"
    spec = {"selector": {"matchLabels": labels}, **draft.spec}
    if name in {dns_name(awaited) for awaited in draft.project.awaited}:
        kind = "Job"
        spec = {}
        template["spec"]["restartPolicy"] = "OnFailure"
    elif draft.has_name_that_stays:
        kind = "StatefulSet"
        spec = {"serviceName": name, **spec}
    elif _has_exclusive_resources(draft):
        spec["strategy"] = {"type": "Recreate"}
    if depends_on_rules(template["spec"]):  # every cluster has these rules
        draft.notes[CHOSEN_RULES] = VEIL
    version = "batch/v1" if kind == "Job" else "apps/v1"
    manifest = {
        "apiVersion": version,
        "kind": kind,
        "metadata": {"name": name, "labels": labels, **({"annotations": draft.notes} if draft.notes else {})},
        "spec": {**spec, "template": template},
    }
    return [*files, Converted(manifest, tuple(draft.remarks))]


def _has_exclusive_resources(draft: ServiceDraft) -> bool:
    """True if the service has a host port, or a claim whose files two versions of a program could corrupt together."""
    ports = draft.container.get("ports", ())
    volumes = draft.pod.get("volumes", ())
    return any("hostPort" in port for port in ports) or any("persistentVolumeClaim" in volume for volume in volumes)
