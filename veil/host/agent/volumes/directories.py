"""Makes the volumes that containers find under their mount paths before they start, and removes them with their Instance.

Below the node's directory each Instance has ``disk`` (emptyDir) and ``memory``, one tmpfs of its own for what must not reach a
disk: configuration, secrets, emptyDir in memory. The tmpfs is as large as the Instance's memory figure, so one Instance cannot
fill another's; what is written there counts for the container that writes it. After the machine was restarted it is made and
filled again. A path of the machine is mounted only if the node's operator listed exactly that path: nothing a container does
inside a mount can change where a listed path leads.
"""

import base64
import os
import re
import stat
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path, PurePosixPath
from threading import Lock
from typing import Any
from uuid import UUID

from veil.base import presence
from veil.base.durable import replacing
from veil.base.types import ObjectId
from veil.errors import Forbidden, NotFound
from veil.host.agent.volumes.data_link import is_plain, publish
from veil.host.agent.volumes.files import VolumeFile, keep_only, make_folder, put_file
from veil.host.agent.volumes.fs_group import GroupChanges
from veil.host.agent.volumes.guest_claims import GuestClaims
from veil.host.agent.volumes.guest_disk import INSTANCES, GuestDisk, is_lent
from veil.host.agent.volumes.guest_folders import GuestFolder
from veil.host.agent.volumes.host_lines import LOOPBACK_HOSTS, host_line
from veil.host.agent.volumes.made_claims import MadeClaims
from veil.host.agent.volumes.nfs import NfsMounts
from veil.host.agent.volumes.sub_paths import forget_parts, mount_part, parts_of
from veil.host.runtime.locks import ThreadLocks
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.mounts import bind, mount_tmpfs, unmount_below
from veil.host.runtime.machine.projects import begin_project, raise_limit
from veil.host.runtime.machine.userns import IDS
from veil.host.runtime.ports import Mount
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.kubernetes.pods import POD_RULES
from veil.model.wire.claims import home_name
from veil.model.wire.codec import sha256
from veil.model.wire.datasets import DATASET_NAME
from veil.model.wire.objects import object_id

MEMORY_DEFAULT_BYTES = 64 << 20
"""How large the tmpfs is for an Instance whose containers have no memory figure."""


CLAIMS = "claims"
"""This directory, beside the one of volumes, holds the data that outlives Instances."""

PARTS = "parts"
"""Parts of volumes are mounted in this directory of an Instance."""

FILE_MODE = 0o444
KUBELET_FILE_MODE = 0o644
"""The files of a config or secret have the first mode, or with ``podRules`` the second, unless their template says otherwise."""

GROUP_READS = 0o440
"""A kubelet adds this mode to such files if the pod has an ``fsGroup``."""

NOWHERE = Path("/dev/null/nowhere")
"""This path is the source of a volume that this node does not have for an Instance."""

_TYPES: Mapping[str, int] = {
    "Directory": stat.S_IFDIR,
    "File": stat.S_IFREG,
    "Socket": stat.S_IFSOCK,
    "CharDevice": stat.S_IFCHR,
    "BlockDevice": stat.S_IFBLK,
}


class VolumeKind(StrEnum):
    """Where a volume's files come from; the values are the template's fields."""

    CLAIM = "claim"
    DATASET = "dataset"
    EMPTY_DIR = "emptyDir"
    HOST_PATH = "hostPath"
    NFS = "nfs"
    CONFIG = "config"
    SECRET = "secret"  # noqa: S105 - a field


_GRANTED = (VolumeKind.HOST_PATH, VolumeKind.NFS, VolumeKind.DATASET)
"""The files of these kinds are the operator's."""

_OF_FILES = (VolumeKind.CONFIG, VolumeKind.SECRET)


@dataclass(frozen=True, slots=True, kw_only=True)
class Volume:
    """One volume of an Instance, and where it is on the machine."""

    name: str
    kind: VolumeKind
    source: Path
    files: Mapping[str, bytes] = field(repr=False)
    """A config or secret has these contents, by file name; a name may have folders."""
    in_memory: bool
    limit_bytes: int = 0
    """How much an emptyDir or a claim may hold; 0 = no limit of its own."""
    file_mode: int = FILE_MODE
    file_modes: Mapping[str, int] = field(default_factory=dict)
    """The modes of the files that do not have ``file_mode``, by name."""
    file_group: int | None = None
    """The files belong to this group: the ``fsGroup`` of a template with ``podRules``."""
    trusts_root: bool = False
    """True if a claim's files keep their group while its top folder has ``file_group``: the policy OnRootMismatch."""
    read_only: bool = False
    export: str = ""
    """What an nfs volume mounts, as SERVER:/DIRECTORY."""
    dataset: str = ""
    """The name of the dataset that it mounts."""
    must_be: str = ""
    """The ``type`` that a hostPath must have."""
    image_files: bool = False
    """True if a claim begins with what the first image has where it is mounted."""
    places: Mapping[str, bool] = field(default_factory=dict)
    """The paths in a volume of files at which containers mount other volumes, each with whether it is a file."""
    parts: Mapping[str, Path] = field(default_factory=dict)
    """The mount points of the parts that containers get instead of the whole volume, by their paths in it."""
    file_parts: tuple[str, ...] = ()
    """The subPaths of a volume of files. Containers get them from ``copies``."""
    has_data_link: bool = False
    """True if its files have a kubelet's layout (:mod:`veil.host.agent.volumes.data_link`)."""

    @property
    def is_lent_claim(self) -> bool:
        """True for a claim on the guests' file system."""
        return self.kind is VolumeKind.CLAIM and is_lent(self.source.parent)

    @property
    def copies(self) -> Path:
        """The folder with the files of subPaths: in the volume their folders are replaced, and a container may leave links."""
        return self.source.with_name(f".{self.name}.parts")


@dataclass(frozen=True, slots=True)
class ClaimDirectory:
    """Says where a claim's data is, below the node's CLAIMS, and to what size the claim has grown; 0 where that is not known."""

    path: str
    size_bytes: int = 0


def volumes_of(
    template: Mapping[str, Any],
    home: Path,
    *,
    claims: Path = Path(),
    found: Mapping[str, ClaimDirectory] | None = None,
    replica: int = 0,
    namespace: str = "",
    line: str = "",
    nfs: Callable[[str], Path | None] = lambda export: None,
) -> dict[str, Volume]:
    """Returns the template's volumes by name; ``home`` is the Instance's directory, ``claims`` the one of its workload's data.

    ``nfs`` returns where the node has mounted an NFS export, if the Instance may have it.

    PersistentVolumeClaims that it names are those of ``namespace`` and ``line``, whatever it says. ``found`` has
    what the chain says of them.

    Raises KeyError, TypeError, ValueError, InvalidInput.
    """
    volumes: dict[str, Volume] = {}
    mounts = [container for kind in ("containers", "initContainers") for container in template.get(kind) or ()]
    mounts = [mount for container in mounts for mount in container.get("volumeMounts") or () if mount.get("subPath")]
    security = (template.get("securityContext") or {}) if POD_RULES in template else {}
    for entry in template.get("volumes") or ():
        name = str(entry["name"])
        (kind,) = [kind for kind in VolumeKind if kind.value in entry]
        spec = entry[kind.value]
        in_memory = kind in _OF_FILES or spec.get("medium") == "Memory"
        source = Path(spec["path"]) if kind is VolumeKind.HOST_PATH else home / ("memory" if in_memory else "disk") / name
        export = f"{spec['server']}:{spec['path']}" if kind is VolumeKind.NFS else ""
        source = nfs(export) or NOWHERE if export else source
        dataset = _dataset_name(spec) if kind is VolumeKind.DATASET else ""
        source = home / PARTS / f"{name}.dataset" if dataset else source
        if kind is VolumeKind.CLAIM:
            source = _named_claim(claims, spec, namespace, line) if "name" in spec else claims / f"{name}-{replica}"
        files = {str(file): str(content).encode() for file, content in (spec.get("files") or {}).items()}
        files |= {str(file): base64.b64decode(content) for file, content in (spec.get("binary") or {}).items()}
        parts = [part for file in files for part in file.split("/")]
        if name in volumes or "/" in name or name.startswith(".") or any(part in ("", ".", "..") for part in (name, *parts)):
            raise ValueError("the name of a volume or file is invalid")
        size = spec.get("size") if kind is VolumeKind.CLAIM else spec.get("sizeLimit") if kind is VolumeKind.EMPTY_DIR else None
        limit = 0 if size is None else parse_bytes(size)
        if kind is VolumeKind.CLAIM and (directory := (found or {}).get(name)):
            source = claims.parent / directory.path
            limit = max(limit, directory.size_bytes)
        is_of_files = bool(files or (kind is VolumeKind.SECRET and template.get("once")))
        sub_paths = [str(mount["subPath"]) for mount in mounts if mount["name"] == name]
        has_group = "fsGroup" in security and kind not in _GRANTED and not spec.get("readOnly")
        readable = GROUP_READS if has_group else 0
        volumes[name] = Volume(
            name=name,
            kind=kind,
            source=source,
            files=files,
            in_memory=in_memory,
            limit_bytes=limit,
            file_mode=int(spec.get("defaultMode", KUBELET_FILE_MODE if POD_RULES in template else FILE_MODE)) & 0o777 | readable,
            file_modes={str(file): int(mode) & 0o777 | readable for file, mode in (spec.get("modes") or {}).items()},
            file_group=_group_id(security["fsGroup"]) if has_group else None,
            trusts_root=security.get("fsGroupChangePolicy") == "OnRootMismatch",
            read_only=is_of_files or bool(dataset) or bool(spec.get("readOnly", False)),
            export=export,
            dataset=dataset,
            must_be=str(spec.get("type", "")).removesuffix("OrCreate") if kind is VolumeKind.HOST_PATH else "",
            image_files=kind is VolumeKind.CLAIM and bool(spec.get("imageFiles", False)),
            places=_places_in(template, name) if is_of_files or kind is VolumeKind.SECRET else {},
            parts={} if files else _parts(home, name, sub_paths),
            file_parts=tuple(sub_paths) if files else (),
            has_data_link=POD_RULES in template and kind in _OF_FILES and not any(file.startswith("..") for file in files),
        )
    return volumes


def _group_id(value: Any) -> int:
    if not 0 <= (group := int(value)) < IDS:
        raise ValueError("an fsGroup is invalid")
    return group


def _dataset_name(spec: Mapping[str, Any]) -> str:
    """Returns the name of the dataset that a volume's fields give. Raises KeyError, ValueError."""
    if spec.keys() - {"name", "readOnly"} or not re.fullmatch(DATASET_NAME, name := str(spec["name"])):
        raise ValueError("a dataset is invalid")
    return name


def _parts(home: Path, volume: str, paths: Iterable[str]) -> dict[str, Path]:
    """Returns a mount point for each subPath of a volume."""
    return {path: home / PARTS / f"{volume}-{sha256('/'.join(parts_of(path)).encode()).hex()[:16]}" for path in paths}


def _named_claim(claims: Path, spec: Mapping[str, Any], namespace: str, line: str) -> Path:
    """Returns the directory of a PersistentVolumeClaim, which lies beside those of workloads."""
    return claims.with_name(home_name(object_id(namespace, str(spec["name"])), UUID(str(spec["uid"])).hex, line)) / "data"


@dataclass(frozen=True, slots=True)
class HostsFile:
    """The /etc/hosts of an Instance without a network: it finds itself and localhost, whatever its image has."""

    home: Path
    hostname: str
    aliases: str = ""
    """The lines that the template's ``hostAliases`` add."""

    @property
    def mount(self) -> Mount:
        """The mount that puts the file where programs look for it."""
        return Mount(source=self.home / "hosts", destination="/etc/hosts", read_only=True)


def mounts_of(container: Mapping[str, Any], volumes: Mapping[str, Volume]) -> tuple[Mount, ...]:
    """Returns the mounts of a container's volumes, the outer before the inner. Raises KeyError, TypeError, ValueError."""
    mounts = []
    for entry in container.get("volumeMounts") or ():
        volume = volumes[str(entry["name"])]
        path = str(entry["mountPath"])
        if not path.startswith("/") or ".." in path.split("/"):
            raise ValueError("a mountPath is invalid")
        read_only = bool(entry.get("readOnly", False)) or volume.read_only
        source = volume.source
        if sub_path := str(entry.get("subPath", "")):
            if volume.files and not any(_is_within(file, sub_path) for file in volume.files):
                raise ValueError("a subPath is invalid")
            source = volume.copies / sub_path if volume.files else volume.parts[sub_path]
        follows = entry.get("mountPropagation", "None") == "HostToContainer"
        has_image_files = volume.image_files and not sub_path
        mounts.append(
            Mount(
                source=source,
                destination=path,
                read_only=read_only,
                follows=follows,
                image_files=has_image_files,
                is_granted=volume.kind in _GRANTED,
            )
        )
    return tuple(sorted(mounts, key=lambda mount: mount.destination))


def _is_within(file: str, sub_path: str) -> bool:
    return file == sub_path or file.startswith(f"{sub_path}/")


class Volumes:
    """Keeps the volumes below one directory. Methods block, unless they say otherwise."""

    def __init__(
        self,
        root: Path,
        *,
        host_paths: Sequence[Path] = (),
        nfs: NfsMounts | None = None,
        guests: GuestDisk | None = None,
        make_memory: Callable[[Path, int], None] = mount_tmpfs,
        unmake_memory: Callable[[Path], None] = unmount_below,
        bind: Callable[[Path, Path], None] = bind,
    ) -> None:
        self._root = root.resolve()  # as mountinfo has it
        self.made_claims = MadeClaims(self._root.with_name(CLAIMS))
        self.guests = guests or GuestDisk(root.parent)
        self.guest_claims = GuestClaims(self._root.with_name(CLAIMS), self.guests)
        self.group_changes = GroupChanges()
        self._host_paths = frozenset(host_paths)
        self.nfs = nfs or NfsMounts()
        self._make_memory = make_memory
        self._unmake_memory = unmake_memory
        self._bind = bind
        self._lock = Lock()
        self._instances = ThreadLocks()
        """Each Instance has a lock. Only that one is held while its files are removed, because it may have left millions."""

    def home(self, instance: str) -> Path:
        """Returns where an Instance's volumes are."""
        return self._root / instance

    def claims(self, object_id: ObjectId, uid: str, line: str) -> Path:
        """Returns where the data of a workload's replicas is: it outlives them (:mod:`.agent.volumes.data_directories`)."""
        return self._root.with_name(CLAIMS) / home_name(object_id, uid, line)

    def guest_folder(self, instance: str) -> GuestFolder | None:
        """Returns an Instance's folder on the guests' file system; None if it writes on the host's disk. Does not block."""
        return GuestFolder(self.guests.folder(INSTANCES, instance)) if presence.is_symlink(self.home(instance) / "disk") else None

    def is_on_failed_disk(self, instance: str, volumes: Iterable[Volume]) -> bool:
        """True if the guests' file system has failed, and has files of the Instance. Does not block."""
        claims = (volume.is_lent_claim for volume in volumes)
        return self.guests.has_failed and (self.guest_folder(instance) is not None or any(claims))

    def unmount_parts(self, instance: str) -> None:
        """Unmounts the subPaths of an Instance without containers. :meth:`prepare` mounts them again."""
        with self._instances[instance]:
            self._unmake_memory(self.home(instance) / PARTS)

    def unmount(self, instance: str) -> None:
        """Unmounts all of a finished Instance: its subPaths, and what is in memory, such as its Secrets."""
        with self._instances[instance], self._lock:
            if presence.exists(home := self.home(instance)):
                self._unmake_memory(home)

    def prepare_guest(self, instance: str, containers: Iterable[str]) -> None:
        """Puts an Instance on the guests' file system, before anything else is made for it. Raises NotFound, OSError."""
        self._root.mkdir(parents=True, exist_ok=True, mode=0o700)
        with self._instances[instance]:
            folder = GuestFolder(self.guests.provide(INSTANCES, instance))
            folder.lay(self.home(instance), containers)

    def prepare(self, instance: str, volumes: Iterable[Volume], memory_bytes: int, *, has_run: bool = False) -> None:
        """Makes what is missing of an Instance's volumes. Raises Forbidden, NotFound for what the machine lacks; OSError."""
        self._root.mkdir(parents=True, exist_ok=True, mode=0o700)
        volumes = tuple(volumes)
        for volume in [volume for volume in volumes if volume.kind is VolumeKind.NFS]:
            self._check(volume)  # before the lock, so that no other Instance waits for a silent server
        with self._instances[instance], self._lock:
            for volume in [volume for volume in volumes if volume.kind is VolumeKind.CLAIM]:
                is_new = not os.path.exists(volume.source)
                try:
                    self.made_claims.provide(volume.source, was_used=has_run)
                except NotFound as error:
                    raise NotFound(f"volume {volume.name}: {error.message}", hint=error.hint) from None
                if volume.is_lent_claim:
                    if is_new:
                        begin_project(volume.source)
                    raise_limit(volume.source, volume.limit_bytes)
            self._prepare(instance, volumes, memory_bytes)

    def refresh(self, instance: str, volumes: Iterable[Volume]) -> None:
        """Updates the secret volumes that :meth:`prepare` has made, so that they hold exactly their present files.

        Raises OSError.
        """
        with self._instances[instance]:
            for volume in volumes:
                if volume.kind is not VolumeKind.SECRET or not presence.is_dir(volume.source):
                    continue
                is_writable = _is_writable(volume)
                if volume.files and is_writable:
                    volume.source.chmod(0o755)
                if volume.files or not is_writable:
                    _fill(volume)
                    layout = [path.name for path in presence.glob(volume.source, "..*") if volume.has_data_link]
                    points = [path for path, is_file in volume.places.items() if is_file]
                    keep_only(volume.source, {*volume.files, *points, *layout})
                    if presence.is_dir(volume.copies):
                        keep_only(volume.copies, volume.files)

    def write_hosts(self, file: HostsFile) -> None:
        """Writes a hosts file; it has a few bytes, so the event loop may call this. Raises OSError."""
        self._root.mkdir(parents=True, exist_ok=True, mode=0o700)
        file.home.mkdir(exist_ok=True)
        lines = (LOOPBACK_HOSTS, host_line("127.0.0.1", file.hostname), file.aliases)
        _write(file.mount.source.resolve(), "".join(lines).encode(), FILE_MODE)

    def _prepare(self, instance: str, volumes: Iterable[Volume], memory_bytes: int) -> None:
        for volume in volumes:
            if volume.kind is VolumeKind.HOST_PATH:
                self._check(volume)
            if volume.kind in (*_GRANTED, VolumeKind.CLAIM):
                self._mount_parts(volume)
                continue
            if volume.in_memory:
                self._memory(instance, memory_bytes)
            if not presence.is_dir(volume.source):
                volume.source.mkdir(parents=True)
                volume.source.chmod(0o755 if volume.files else 0o777)
                if volume.kind is VolumeKind.EMPTY_DIR and volume.file_group is not None and os.geteuid() == 0:
                    os.chown(volume.source, -1, volume.file_group)
                    volume.source.chmod(0o777 | stat.S_ISGID)
            _fill(volume)
            self._mount_parts(volume)

    def _mount_parts(self, volume: Volume) -> None:
        for path, point in volume.parts.items():
            mount_part(volume.source, path, point, self._bind)

    def remove(self, instance: str, *, for_good: bool = False) -> None:
        """Removes an Instance's volumes, if it has any. With ``for_good`` also all that it has on the guests' file system."""
        home = self.home(instance)
        with self._instances[instance]:
            if presence.exists(home):
                with self._lock:
                    self._unmake_memory(home)
                    forget_parts(home / PARTS)  # first, or the tree's removal would delete data that has to stay
                if (folder := self.guest_folder(instance)) is not None:
                    folder.clear()
                remove_tree(home)
            if for_good:
                self.guests.discard(INSTANCES, instance)

    def instances(self) -> set[str]:
        """Returns the Instances that have a directory here."""
        return {path.name for path in presence.glob(self._root, "*")} | self.guests.names(INSTANCES)

    def are_allowed(self, volumes: Iterable[Volume]) -> bool:
        """True if the volumes want no path of the machine but those that its operator listed."""
        return all(
            volume.source != NOWHERE and (volume.kind is not VolumeKind.HOST_PATH or volume.source in self._host_paths)
            for volume in volumes
        )

    def _check(self, volume: Volume) -> None:
        if volume.source == NOWHERE:
            raise Forbidden(
                f"volume {volume.name}: this node has not mounted {volume.export} for this namespace",
                hint="set VEIL_NFS_MOUNTS on a node of the namespace's owner, or use a persistentVolumeClaim",
            )
        if volume.kind is VolumeKind.NFS:
            return self.nfs.check(volume.source)
        if not self.are_allowed((volume,)):
            raise Forbidden(f"volume {volume.name}: this node does not allow its path", hint="set VEIL_HOST_PATHS on the node")
        if not presence.exists(volume.source):
            raise NotFound(f"volume {volume.name}: its path does not exist on this node", hint="create it")
        if volume.must_be and presence.kind_of(volume.source) != _TYPES[volume.must_be]:
            raise NotFound(
                f"volume {volume.name}: its path is not a {volume.must_be} on this node",
                hint="set another type, or leave the type out",
            )
        return None

    def _memory(self, instance: str, memory_bytes: int) -> None:
        point = self.home(instance) / "memory"
        point.mkdir(parents=True, exist_ok=True, mode=0o700)
        marker = point / ".mounted"
        if not presence.exists(marker):  # the marker lies in the tmpfs, and so vanishes with it
            self._make_memory(point, memory_bytes or MEMORY_DEFAULT_BYTES)
            marker.touch()


def _write(path: Path, content: bytes, mode: int) -> None:
    """Writes a file whole or not at all, and leaves one alone that has this content, because containers may be reading it."""
    if presence.exists(path) and path.read_bytes() == content:
        return
    with replacing(path) as file:
        file.write(content)
        file.flush()
        os.fchmod(file.fileno(), mode)


def _places_in(template: Mapping[str, Any], name: str) -> dict[str, bool]:
    """Returns the paths below the volume ``name`` at which containers mount others, and whether each is a file."""
    places: dict[str, bool] = {}
    files = {volume["name"]: _files_of(volume) for volume in template.get("volumes") or ()}
    for container in (entry for kind in ("initContainers", "containers") for entry in template.get(kind) or ()):
        mounts = [(PurePosixPath(mount["mountPath"]), mount) for mount in container.get("volumeMounts") or ()]
        outer = [path for path, mount in mounts if mount["name"] == name and not mount.get("subPath")]
        for path, mount in mounts:
            for outer_path in outer:
                if path != outer_path and path.is_relative_to(outer_path) and ".." not in path.parts:
                    places[str(path.relative_to(outer_path))] = mount.get("subPath") in files.get(mount["name"], ())
    return places


def _fill(volume: Volume) -> None:
    """Writes a volume's files, and the mount points of inner volumes, which a runtime cannot make in a read-only volume.

    A mount point that was replaced would lose its mount. Blocks. Raises OSError.
    """
    files = {
        path: VolumeFile(content, volume.file_modes.get(path, volume.file_mode), volume.file_group)
        for path, content in volume.files.items()
    }
    for path, is_file in volume.places.items():
        if not is_file:
            make_folder(volume.source, path)
        elif not os.path.lexists(volume.source / path):
            put_file(volume.source, path, files.get(path, VolumeFile(b"", FILE_MODE)))
    for path, file in files.items():
        if path not in volume.places and (not volume.has_data_link or is_plain(volume.source, path)):
            put_file(volume.source, path, file)
        if any(_is_within(path, sub_path) for sub_path in volume.file_parts):
            volume.copies.mkdir(exist_ok=True)
            put_file(volume.copies, path, file)
    if volume.has_data_link and (files or not _is_writable(volume)):
        publish(volume.source, files)


def _is_writable(volume: Volume) -> bool:
    """True if a volume of files never had one. It then keeps those of containers."""
    return bool(volume.source.stat().st_mode & stat.S_IWOTH)


def _files_of(volume: Mapping[str, Any]) -> set[str]:
    settings = volume.get("config") or volume.get("secret") or {}
    return {*(settings.get("files") or ()), *(settings.get("binary") or ())}
