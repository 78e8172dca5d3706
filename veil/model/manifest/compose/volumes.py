"""Converts what a service of a compose file mounts: to claims for what it writes, to ConfigMaps for files that it only reads.

A mount is refused if it would be empty, or lose its data with the next change.
"""

import re
from posixpath import normpath
from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.model.manifest.compose.draft import Program, ServiceDraft
from veil.model.manifest.compose.values import dns_name, is_true, text
from veil.model.manifest.kubernetes.volume_claims import IMAGE_FILES, asked_of
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM

VOLUME_SIZE = "1Gi"
"""Each volume gets this size: compose files do not say how large they are."""

CONTENT_MAX_BYTES = 200 * 1024
"""One mounted file may be this large: all files that a template names have to fit into the template."""

FILES_MAX = 100
"""A folder that is copied into a ConfigMap may have this many files."""

PROGRAM_MODE = 0o555

_NOT_IN_KEYS = re.compile(r"[^-._a-zA-Z0-9]")
"""Matches the characters that names of files may have, and keys of ConfigMaps may not."""

_MACHINE_PATHS = (
    *("/dev", "/proc", "/sys", "/run", "/var/run", "/tmp/.X11-unix"),  # noqa: S108
    *("/etc/localtime", "/etc/timezone", "/etc/machine-id"),
)
"""These paths belong to a machine and hold no user's data."""


class _Mount(NamedTuple):
    """Describes one entry of ``volumes``."""

    kind: str
    source: str
    target: str
    read_only: bool
    part: str
    """Names a folder of a named volume that is mounted instead of the whole."""


def _mount_of(entry: Any) -> _Mount:
    if isinstance(entry, dict):
        kind = text(entry.get("type", "volume"))
        source = text(entry.get("source"))
        target = text(entry["target"])
        return _Mount(kind, source, target, is_true(entry.get("read_only")), text((entry.get("volume") or {}).get("subpath")))
    source, _, rest = text(entry).partition(":")
    target, _, options = rest.partition(":")
    if rest and not source:
        raise ValueError(f"{text(entry)} names no volume: is a variable of it not set?")
    if not rest:
        target = source
        source = ""
    kind = "bind" if source.startswith((".", "/", "~")) else "volume"
    return _Mount(kind, source, target, "ro" in options.split(","), "")


def volumes(draft: ServiceDraft, value: Any) -> None:
    """Translates ``volumes``. Raises ValueError for data that would be lost."""
    for mount in map(_mount_of, value):
        if mount.kind == "tmpfs":
            tmpfs(draft, mount.target)
        elif mount.kind == "bind":
            _bind(draft, mount.source, mount.target, read_only=mount.read_only)
        elif mount.kind == "volume":
            _volume(draft, mount)
        else:
            raise ValueError(f"{mount.target}: there are no volumes of the type {mount.kind}: copy its data into a named volume")


def written_folders(service: Obj, folder: str) -> set[str]:
    """Returns the folders beside the compose file that ``service`` writes to. Raises ValueError."""
    mounts = map(_mount_of, service.get("volumes") or ())
    return {_beside(mount.source, folder) for mount in mounts if mount.kind == "bind" and not mount.read_only}


def volumes_from(draft: ServiceDraft, value: Any) -> None:
    raise ValueError("is not read: name the other service's volumes here as well")


def tmpfs(draft: ServiceDraft, value: Any) -> None:
    for entry in value if isinstance(value, list) else [value]:
        path = text(entry).split(":", 1)[0]
        draft.mount({"name": f"memory-{len(draft.pod.get('volumes', ()))}", "emptyDir": {"medium": "Memory"}}, path)


def _volume(draft: ServiceDraft, mount: _Mount) -> None:
    """Mounts a named volume, or one that Docker keeps for this service alone."""
    definition = (draft.project.document.get("volumes") or {}).get(mount.source) or {}
    options = definition.get("driver_opts") or {}
    device = text(options.get("device"))
    kind = text(options.get("type"))
    if isinstance(definition.get("external"), dict) or is_true(definition.get("external")):
        _existing(draft, mount, definition)
    elif kind == "tmpfs":
        tmpfs(draft, mount.target)
    elif device and kind in ("", "none") and "bind" in text(options.get("o")).split(","):
        _bind(draft, device, mount.target, read_only=mount.read_only)
    elif device:
        raise ValueError(
            f"{mount.source}: its data is at {device} ({kind}): mount that on a node, and name it in a volume nfs or hostPath"
        )
    else:
        source = _first_alias(draft, definition) or mount.source or f"{draft.name}{mount.target}"
        _claim(draft, source, mount.target, read_only=mount.read_only, part=mount.part, storage_class=IMAGE_FILES)


def _first_alias(draft: ServiceDraft, definition: Obj) -> str:
    """Returns the first volume with the same ``name``, if it has one: for Docker they are one volume."""
    declared = (draft.project.document.get("volumes") or {}).items()
    return next(
        (key for key, other in declared if definition.get("name") and (other or {}).get("name") == definition["name"]), ""
    )


def _existing(draft: ServiceDraft, mount: _Mount, definition: Obj) -> None:
    """Mounts an external volume. Docker never creates one, so it gets no claim: a new one would be empty."""
    external = definition["external"] if isinstance(definition["external"], dict) else {}
    source = text(definition.get("name") or external.get("name") or mount.source)
    name = _claim_name(draft, dns_name(source), f"the external volume {source}")
    draft.remarks.append(
        f"{source}: is external, so no claim is made for it; {draft.name} waits for a {CLAIM} {name}. "
        f"Before you apply {draft.name}, create that claim and copy the data into a Pod that mounts it (`veil cp`)"
    )
    _mount_claim(draft, name, mount.target, read_only=mount.read_only, part=mount.part)


def _claim_name(draft: ServiceDraft, name: str, source: str) -> str:
    """Returns ``name``, which from now on stands for ``source``. Raises ValueError if it stands for something else."""
    claimed = draft.project.claimed
    if claimed.setdefault(name, source) != source:
        raise ValueError(f"{source} and {claimed[name]} would both be called {name}: rename one")
    return name


def _claim(
    draft: ServiceDraft, source: str, target: str, *, read_only: bool = False, part: str = "", storage_class: str = ""
) -> None:
    name = _claim_name(draft, dns_name(source), source)
    shared = draft.project.shared
    if f"{CLAIM}/{name}" not in shared:
        spec = asked_of(VOLUME_SIZE) | ({"storageClassName": storage_class} if storage_class else {})
        shared[f"{CLAIM}/{name}"] = {"apiVersion": "v1", "kind": CLAIM, "metadata": {"name": name}, "spec": spec}
        draft.remarks.append(f"{name}: {VOLUME_SIZE}; set the size that you need in its claim")
    _mount_claim(draft, name, target, read_only=read_only, part=part)


def _mount_claim(draft: ServiceDraft, name: str, target: str, *, read_only: bool, part: str) -> None:
    options = {**({"subPath": part} if part else {}), **({"readOnly": True} if read_only else {})}
    draft.mount({"name": name, "persistentVolumeClaim": {"claimName": name}}, target, **options)


def _bind(draft: ServiceDraft, source: str, target: str, *, read_only: bool) -> None:
    source = _beside(source, draft.project.folder)
    if any(source == machine_path or source.startswith(f"{machine_path}/") for machine_path in _MACHINE_PATHS):
        draft.remarks.append(f"{source}: left out, since it belongs to one machine")
        return
    contents = draft.project.look(source)
    if isinstance(contents, bytes):
        _file(draft, target, contents)
        if not read_only:
            draft.remarks.append(f"{source}: {draft.name} can only read it; what it writes has to be in a folder")
    elif contents is None and _looks_like_a_file(source) and _looks_like_a_file(target):
        draft.remarks.append(f"{source}: left out, since it does not exist")
    elif not read_only:
        _folder(draft, source, target)
        if contents:
            draft.remarks.append(f"{source}: its contents are not copied; use `veil cp`")
    elif source in draft.project.written:
        _claim(draft, f"folder-{source}", target, read_only=True)
    elif contents:
        if len(contents) > FILES_MAX:
            raise ValueError(f"{source} has more than {FILES_MAX} files, and would be missing: copy it into a named volume")
        for name, content in contents.items():
            _file(draft, f"{target.rstrip('/')}/{name}", content)
    elif source.startswith(("/", "~")):
        raise ValueError(
            f"{source} has no files on this machine that could go into the manifest: copy its data into a named volume, "
            "or write a hostPath, which the node's operator has to allow"
        )
    else:
        draft.remarks.append(f"{source}: left out, since it does not exist")


def _looks_like_a_file(path: str) -> bool:
    """True if the name looks like a file's: ``conf.d`` and ``.data`` are folders."""
    name = path.rsplit("/", 1)[-1].lstrip(".")
    return "." in name and not name.endswith(".d")


def _beside(source: str, folder: str) -> str:
    """Returns the path from the compose file's folder, if it is below that: `docker compose config` writes whole paths."""
    source = normpath(source)
    if folder and source.startswith(f"{folder}/"):
        source = source.removeprefix(f"{folder}/")
    return source if source.startswith(("/", "~", "..")) or source == "." else f"./{source}"


def _folder(draft: ServiceDraft, source: str, target: str) -> None:
    """Mounts a claim for a folder, so that what is written there stays."""
    own = f"folder-{source}"
    for other in draft.project.claimed.values():
        if other.startswith(f"{own}/") or own.startswith(f"{other}/"):
            draft.remarks.append(
                f"{source}: one volume here, and {other.removeprefix('folder-')} another; neither shows the other's files"
            )
    _claim(draft, own, target)


def _file(draft: ServiceDraft, path: str, content: bytes) -> None:
    check_size(path, content)
    name = _NOT_IN_KEYS.sub("-", path.rsplit("/", 1)[-1])
    key = name
    while key in draft.files:
        key = f"{len(draft.files)}-{key}"
    draft.files[key] = content
    volume: dict[str, Any] = {"name": "files", "configMap": {"name": f"{draft.name}-files"}}
    if isinstance(content, Program):
        volume = {"name": "programs", "configMap": {"name": f"{draft.name}-files", "defaultMode": PROGRAM_MODE}}
    draft.mount(volume, path, subPath=key, readOnly=True)


def check_size(path: str, content: bytes) -> None:
    """Raises ValueError for a file that is too large for a manifest."""
    if len(content) > CONTENT_MAX_BYTES:
        limit = f"{CONTENT_MAX_BYTES // 1024} KiB"
        raise ValueError(f"{path} is over {limit}, and would be missing: put it into the image, or copy it into a named volume")
