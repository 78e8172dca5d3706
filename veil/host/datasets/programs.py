"""Describes what a container would run: its image, and each way in which the template changes what that image does. Pure.

An approved image protects nothing if the template can put other code into it. So each change has to be allowed by name in the
dataset's rules, or be exactly what the operator has approved.
"""

import hashlib
import json
from collections.abc import Iterable, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any

import msgspec

from veil.host.datasets.rules import Dataset, Permission

MOUNT_ROOTS = (PurePosixPath("/data"), PurePosixPath("/tmp"))  # noqa: S108 - inside of a container
"""A volume at or below these, other than a dataset, is assumed to hide none of the image's code or settings."""

PROBES = ("startupProbe", "readinessProbe", "livenessProbe", "lifecycle")
_USER = ("runAsUser", "runAsGroup")
_GROUPS = ("fsGroup", "supplementalGroups")
"""A container gets these fields from its template, whatever it sets itself (:mod:`veil.host.agent.plan.security`)."""
_DATASET = "dataset "
"""The ``kind`` of a dataset's mount is this prefix and the dataset's name."""
_FILES = ("config", "secret")
_OWN_VOLUMES = ("name", "dataset", "emptyDir", *_FILES)

Changes = dict[str, Any]
"""Holds what a template sets, by the value of the :class:`Permission` that would allow it."""


class DatasetProgram(msgspec.Struct, frozen=True, kw_only=True):
    """Describes an image, and how a template changes it."""

    image: str
    """Names the image. The name is only shown: ``digests`` decide."""
    digests: tuple[str, ...] = ()
    """Holds the digest that the name is pinned to, and that of the manifest on this node, as far as they are known."""
    changes: Changes = {}

    @property
    def digest(self) -> str:
        """Returns the digest under which the operator sees and approves the image; empty if none is known."""
        return self.digests[0] if self.digests else ""

    @property
    def id(self) -> str:
        """Returns the name of exactly this program. It has 128 bits, so that no owner finds two programs with one name."""
        return _sha256([self.digest or self.image, self.changes])[:32]


def changes_of(template: Mapping[str, Any], container: Mapping[str, Any], command: Sequence[str], args: Sequence[str]) -> Changes:
    """Returns how ``template`` changes the image of ``container``. Each mount of a dataset counts: see :func:`at_site`.

    ``command`` and ``args`` have their variables replaced: a variable that the rules allow must not change an approved command.
    """
    volumes = {volume["name"]: volume for volume in template.get("volumes") or ()}
    mounts = [(mount, volumes[mount["name"]]) for mount in container.get("volumeMounts") or ()]
    pod_context = template.get("securityContext") or {}
    container_context = container.get("securityContext") or {}
    security = {**pod_context, **{name: container_context[name] for name in _USER if name in container_context}}
    changes = {
        Permission.COMMAND: _set({"command": list(command), "workingDir": container.get("workingDir")}),
        Permission.ARGS: list(args),
        Permission.ENV: [[str(entry["name"]), str(entry.get("value", ""))] for entry in container.get("env") or ()],
        Permission.PROBES: _set({name: container.get(name) for name in PROBES}),
        Permission.FILES: [_with_contents(mount, volume) for mount, volume in mounts if _brings_files(volume)],
        Permission.MOUNTS: [_place(mount, volume) for mount, volume in mounts if not _is_plain(mount, mounts)],
        Permission.VOLUMES: [_with_contents(mount, volume) for mount, volume in mounts if volume.keys() - {*_OWN_VOLUMES}],
        Permission.USER: {name: security[name] for name in (*_USER, *_GROUPS) if name in security},
        Permission.DNS: _set({name: template.get(name) for name in ("hostAliases", "dnsConfig")}),
    }
    plain: Changes = json.loads(json.dumps(_set(changes)))  # as an approval that is read from its file has them
    return plain


def at_site(changes: Changes, datasets: Iterable[Dataset]) -> Changes:
    """Returns ``changes`` without the mounts that the rules name: a whole dataset, once, at its place and outside of all others.

    An approval that names no mount of a dataset therefore holds for that place alone.
    """
    places = {_DATASET + dataset.name: dataset.mount_path for dataset in datasets}
    mounts = changes.get(Permission.MOUNTS, ())

    def is_named(mount: Mapping[str, Any]) -> bool:
        path = PurePosixPath(mount["at"])
        if places.get(mount.get("kind", "")) != path or "subPath" in mount:
            return False
        others = [other for other in mounts if other is not mount and other.get("kind", "").startswith(_DATASET)]
        return not any(other["kind"] == mount["kind"] or path.is_relative_to(other["at"]) for other in others)

    return _set({**changes, Permission.MOUNTS.value: [mount for mount in mounts if not is_named(mount)]})


def closed_changes(changes: Changes, dataset: Dataset) -> Changes:
    """Returns the changes that the rules of ``dataset`` do not allow by name.

    A variable is *free* if the rules allow it by name. None counts as free if another variable refers to a free one: its value
    would change what the operator has approved.
    """
    changes = at_site(changes, [dataset])  # the rules may have named a place since a program was approved or refused
    variables = [entry for entry in changes.get(Permission.ENV, ()) if entry[0] not in dataset.variables]
    if any(f"$({name})" in value for _, value in variables for name in dataset.variables):
        variables = changes[Permission.ENV]
    return {
        name: setting for name, setting in _set({**changes, Permission.ENV.value: variables}).items() if name not in dataset.allow
    }


def of_the_machine(template: Mapping[str, Any]) -> list[str]:
    """Returns the fields of a template that would get around the node's firewall. No rule allows them."""
    containers = (*template.get("containers", ()), *(template.get("initContainers") or ()))
    has_port = any(port.get("hostPort") for container in containers for port in container.get("ports") or ())
    return [name for name in ("hostNetwork", "hostPID", "hostIPC", "uplink") if template.get(name)] + (
        ["hostPort"] if has_port else []
    )


def without_secrets(changes: Changes) -> Changes:
    """Returns ``changes`` for a record that is handed over: with the names of variables and a digest of each volume."""
    redacted = dict(changes)
    if Permission.ENV in changes:
        redacted[Permission.ENV.value] = [name for name, _ in changes[Permission.ENV]]
    if Permission.FILES in changes:
        redacted[Permission.FILES.value] = [
            {"at": mount["at"], "sha256": _sha256(mount["from"])} for mount in changes[Permission.FILES]
        ]
    return redacted


def _brings_files(volume: Mapping[str, Any]) -> bool:
    """True if the volume has files of the owner.

    Every kind of volume is checked: the agent writes the files of any kind, and only the owner's node has checked the template
    against a schema.
    """
    sources = [source for source in volume.values() if isinstance(source, Mapping)]
    return bool(volume.keys() & {*_FILES}) or any(source.get("files") or source.get("binary") for source in sources)


def _is_plain(mount: Mapping[str, Any], mounts: Iterable[tuple[Mapping[str, Any], Any]]) -> bool:
    """True if the mount is no dataset, and covers neither the image's files nor a part of a dataset.

    Covering a part would leak rows: the owner could compare the results with and without it.
    """
    path = PurePosixPath(mount["mountPath"])
    datasets = [other["mountPath"] for other, volume in mounts if "dataset" in volume]
    return any(map(path.is_relative_to, MOUNT_ROOTS)) and not any(map(path.is_relative_to, datasets))


def _place(mount: Mapping[str, Any], volume: Mapping[str, Any]) -> dict[str, Any]:
    kind = f"{_DATASET}{volume['dataset']['name']}" if "dataset" in volume else " ".join(sorted(volume.keys() - {"name"}))
    return _set({"at": mount["mountPath"], "subPath": mount.get("subPath"), "kind": kind})


def _with_contents(mount: Mapping[str, Any], volume: Mapping[str, Any]) -> dict[str, Any]:
    source = {kind: settings for kind, settings in volume.items() if kind != "name"}
    return _set({"at": mount["mountPath"], "subPath": mount.get("subPath"), "readOnly": mount.get("readOnly"), "from": source})


def _set(fields: Mapping[Any, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value}


def _sha256(value: Any) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()
