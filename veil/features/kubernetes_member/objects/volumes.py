"""Builds the ``volumes`` of a Kubernetes pod, and the ``volumeMounts`` of its containers.

The files of ConfigMaps and Secrets all come from the Instance's own Secret. A kubelet cannot mount a single file inside such a
volume. If a container asks for that, it gets one volume with the outer volume's files and the single file.
"""

from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any, NamedTuple

from veil.base.types import Obj
from veil.features.kubernetes_member.objects.claims import DATA_FOLDER, claim_name
from veil.features.kubernetes_member.objects.secret_values import SecretValues
from veil.host.agent.plan.spec import InstancePlan
from veil.host.agent.volumes.directories import MEMORY_DEFAULT_BYTES, Volume, VolumeKind
from veil.host.agent.volumes.sub_paths import parts_of
from veil.model.kube_rules.quantity import format_bytes


class _RequestedMount(NamedTuple):
    volume: Volume
    path: PurePosixPath
    sub_path: tuple[str, ...]
    """The steps of its subPath."""
    read_only: bool

    @property
    def is_one_file(self) -> bool:
        return "/".join(self.sub_path) in self.volume.files


class PodVolumes:
    """Collects the volumes that containers mount, under names of its own."""

    def __init__(self, plan: InstancePlan, values: SecretValues) -> None:
        self._planned = {volume.name: volume for volume in plan.volumes}
        self._memory_bytes = plan.memory_bytes or MEMORY_DEFAULT_BYTES
        self._values = values
        self._sources: dict[object, Obj] = {}

    def all(self) -> list[Obj]:
        """Returns the pod's ``volumes``, as far as containers have mounted them."""
        return list(self._sources.values())

    def mounts_of(self, container: Mapping[str, Any]) -> list[Obj]:
        """Returns a container's ``volumeMounts``, the outer before the inner. Raises KeyError, ValueError."""
        requested = sorted(map(self._read_mount, container.get("volumeMounts") or ()), key=lambda mount: mount.path)
        inner_files: dict[PurePosixPath, list[_RequestedMount]] = {}
        mounts: list[_RequestedMount] = []
        for mount in requested:
            outer = next((earlier for earlier in reversed(mounts) if earlier.path in mount.path.parents), None)
            if outer is not None and outer.volume.files and mount.is_one_file:
                inner_files.setdefault(outer.path, []).append(mount)
            else:
                mounts.append(mount)
        return [self._mount(mount, inner_files.get(mount.path, ())) for mount in mounts]

    def _read_mount(self, fields: Mapping[str, Any]) -> _RequestedMount:
        volume = self._planned[str(fields["name"])]
        sub_path = parts_of(str(fields["subPath"])) if fields.get("subPath") else ()
        return _RequestedMount(
            volume, PurePosixPath(fields["mountPath"]), sub_path, bool(fields.get("readOnly")) or volume.read_only
        )

    def _mount(self, mount: _RequestedMount, inner_files: Sequence[_RequestedMount]) -> Obj:
        volume = mount.volume
        sub_path = mount.sub_path
        if volume.kind is VolumeKind.CLAIM:
            name = self._add(claim_name(volume), {"persistentVolumeClaim": {"claimName": claim_name(volume)}})
            sub_path = (DATA_FOLDER, *sub_path)
        elif volume.files:
            items = {path: self._item(volume, path) for path in volume.files}
            for inner in inner_files:
                path = "/".join((*sub_path, *inner.path.relative_to(mount.path).parts))
                items[path] = self._item(inner.volume, "/".join(inner.sub_path))
            item_list = [{"path": path, **item} for path, item in sorted(items.items())]
            name = self._add(repr(item_list), {"secret": {"secretName": self._values.name, "items": item_list}})
        else:
            name = self._add((volume.name,), {"emptyDir": self._empty_dir(volume)})
        fields = {"name": name, "mountPath": str(mount.path), "readOnly": mount.read_only}
        return fields | ({"subPath": "/".join(sub_path)} if sub_path else {})

    def _item(self, volume: Volume, path: str) -> Obj:
        return {"key": self._values.add(volume.files[path]), "mode": volume.file_modes.get(path, volume.file_mode)}

    def _empty_dir(self, volume: Volume) -> Obj:
        """Returns the ``emptyDir`` for a volume.

        A ConfigMap or Secret without files becomes one, too: a Secret's volume without ``items`` would show the whole Secret.
        """
        if not volume.in_memory:
            return {"sizeLimit": format_bytes(volume.limit_bytes)} if volume.limit_bytes else {}
        return {"medium": "Memory", "sizeLimit": format_bytes(min(filter(None, (volume.limit_bytes, self._memory_bytes))))}

    def _add(self, identity: object, source: Obj) -> str:
        """Adds a volume unless one with this ``identity`` exists, and returns its name."""
        return str(self._sources.setdefault(identity, {"name": f"volume-{len(self._sources)}", **source})["name"])
