"""Writes the volumes of a pod and the mounts of its containers.

Files come from the Instance's Secret. A kubelet cannot mount a single file inside of such a volume, so a container that asks for
that gets a volume that has both.
"""

from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any, NamedTuple

from veil.agent.plan.spec import InstancePlan
from veil.agent.volumes.directories import MEMORY_DEFAULT_BYTES, Volume, VolumeKind
from veil.agent.volumes.sub_paths import parts_of
from veil.kube_rules.quantity import format_bytes
from veil.pods.objects.claims import DATA_FOLDER, claim_name
from veil.pods.objects.secret_values import SecretValues
from veil.types import Obj


class _AskedMount(NamedTuple):
    volume: Volume
    path: PurePosixPath
    part: tuple[str, ...]
    """The steps of its subPath."""
    read_only: bool

    @property
    def is_one_file(self) -> bool:
        return "/".join(self.part) in self.volume.files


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
        asked = sorted(map(self._asked, container.get("volumeMounts") or ()), key=lambda mount: mount.path)
        inside: dict[PurePosixPath, list[_AskedMount]] = {}
        kept: list[_AskedMount] = []
        for mount in asked:
            outer = next((one for one in reversed(kept) if one.path in mount.path.parents), None)
            if outer is not None and outer.volume.files and mount.is_one_file:
                inside.setdefault(outer.path, []).append(mount)
            else:
                kept.append(mount)
        return [self._mount(mount, inside.get(mount.path, ())) for mount in kept]

    def _asked(self, given: Mapping[str, Any]) -> _AskedMount:
        volume = self._planned[str(given["name"])]
        part = parts_of(str(given["subPath"])) if given.get("subPath") else ()
        return _AskedMount(volume, PurePosixPath(given["mountPath"]), part, bool(given.get("readOnly")) or volume.read_only)

    def _mount(self, mount: _AskedMount, inner_files: Sequence[_AskedMount]) -> Obj:
        volume, part = mount.volume, mount.part
        if volume.kind is VolumeKind.CLAIM:
            name = self._add(claim_name(volume), {"persistentVolumeClaim": {"claimName": claim_name(volume)}})
            part = (DATA_FOLDER, *part)
        elif volume.files:
            items = {path: self._item(volume, path) for path in volume.files}
            for inner in inner_files:
                path = "/".join((*part, *inner.path.relative_to(mount.path).parts))
                items[path] = self._item(inner.volume, "/".join(inner.part))
            listed = [{"path": path, **item} for path, item in sorted(items.items())]
            name = self._add(repr(listed), {"secret": {"secretName": self._values.name, "items": listed}})
        else:
            name = self._add((volume.name,), {"emptyDir": self._empty_dir(volume)})
        fields = {"name": name, "mountPath": str(mount.path), "readOnly": mount.read_only}
        return fields | ({"subPath": "/".join(part)} if part else {})

    def _item(self, volume: Volume, path: str) -> Obj:
        return {"key": self._values.add(volume.files[path]), "mode": volume.file_modes.get(path, volume.file_mode)}

    def _empty_dir(self, volume: Volume) -> Obj:
        """A config or secret without files is one, too: a Secret's volume without items would have all of that Secret."""
        if not volume.in_memory:
            return {"sizeLimit": format_bytes(volume.limit_bytes)} if volume.limit_bytes else {}
        return {"medium": "Memory", "sizeLimit": format_bytes(min(filter(None, (volume.limit_bytes, self._memory_bytes))))}

    def _add(self, identity: object, source: Obj) -> str:
        return str(self._sources.setdefault(identity, {"name": f"volume-{len(self._sources)}", **source})["name"])
