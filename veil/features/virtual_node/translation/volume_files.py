"""Writes a Pod's volumes with their files in them. Pure."""

import base64
from collections.abc import Iterator
from dataclasses import dataclass
from posixpath import normpath

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.features.virtual_node.translation.admission import FILE_VOLUMES
from veil.features.virtual_node.translation.downward import DownwardApi
from veil.features.virtual_node.translation.sources import PodSources, names_object, parts_of

_CLUSTER_AUTHORITY = "kube-root-ca.crt"


@dataclass(frozen=True, slots=True)
class VolumeFiles:
    """Knows all that a volume can show. ``token`` and ``authority`` are the stand-in's, and replace those of the cluster."""

    sources: PodSources
    downward: DownwardApi
    token: str
    authority: str

    def remote(self, volume: Obj) -> Obj:
        """Returns the volume of the remote Pod. Raises InvalidInput."""
        if claim := volume.get("persistentVolumeClaim"):
            return volume | {"persistentVolumeClaim": claim | {"claimName": self.sources.claims[claim["claimName"]]}}
        source = next((volume[kind] for kind in FILE_VOLUMES if kind in volume), None)
        if source is None:
            return volume
        parts = parts_of(volume)
        is_account = any("serviceAccountToken" in part for part in parts)
        files = {
            normpath(item["path"]): (item, data) for part in parts for item, data in self._files(part, is_account=is_account)
        }
        inline: Obj = {"files": {}, "defaultMode": self._mode(source.get("defaultMode", 0o644))}
        for path, (item, data) in files.items():
            try:
                inline["files"][path] = data.decode()
            except UnicodeDecodeError:
                inline.setdefault("binary", {})[path] = base64.b64encode(data).decode()
            if "mode" in item:
                inline.setdefault("modes", {})[path] = self._mode(item["mode"])
        return {"name": volume["name"], "secret": inline}

    def logins(self, pod: Obj) -> Iterator[Obj]:
        """Yields a volume for each of the Pod's imagePullSecrets. As a kubelet does, it goes on without one that is missing."""
        for number, reference in enumerate(pod["spec"].get("imagePullSecrets", ())):
            contents = self.sources.chosen({"secret": reference | {"optional": True}})
            login = b'{"auths":%s}' % contents[".dockercfg"] if ".dockercfg" in contents else contents.get(".dockerconfigjson")
            if login:
                yield {"name": f"veil-login-{number}", "secret": {"files": {"config.json": login.decode(errors="replace")}}}

    def _mode(self, written: int) -> int:
        """Returns a file's mode, which is readable for all if the Pod has an fsGroup.

        A kubelet lets the fsGroup read each file. A host sets no group, but all of the Pod's programs are its members.
        """
        has_group = "fsGroup" in self.downward.pod["spec"].get("securityContext", {})
        return written | 0o444 | (written & 0o010) >> 3 if has_group else written

    def _files(self, part: Obj, *, is_account: bool) -> Iterator[tuple[Obj, bytes]]:
        """Yields the item and the content of each file."""
        if token := part.get("serviceAccountToken"):
            if token.get("audience"):
                raise InvalidInput(f"no token leaves this cluster: remove the serviceAccountToken for {token['audience']}")
            yield token, self.token.encode()
        elif "downwardAPI" in part:
            yield from ((item, self.downward.value(item).encode()) for item in part["downwardAPI"].get("items", ()))
        elif names_object(part):
            reference = part.get("configMap") or part["secret"]
            is_authority = is_account and reference.get("name") == _CLUSTER_AUTHORITY
            contents = {"ca.crt": self.authority.encode()} if is_authority else self.sources.chosen(part)
            items = reference.get("items") or [{"key": key, "path": key} for key in contents]
            yield from ((item, contents[item["key"]]) for item in items if item["key"] in contents)
        elif part:
            raise InvalidInput(f"Veil cannot project {', '.join(part)}: use a ConfigMap or a Secret")
