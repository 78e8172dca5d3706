"""Defines the resources of releases up to 0.3.0, where the room for data and each need are entries among the containers.

No container's name is empty or begins with a colon. Each such entry asks for one byte of memory, because a container without any
gets the default.
"""

import re
from collections.abc import Iterator
from typing import Annotated, Any, Protocol

from msgspec import Meta

from veil.errors import LimitExceeded
from veil.model.wire.codec import Fields, ReleasedForm
from veil.model.wire.needs import SHARED, ContainerResources, MachineNeeds

ENTRIES_MAX = 32

_DATA = ""
_NEED = ContainerResources(memory_bytes=1)
_NFS = ":nfs "
_PORT = re.compile(r":([0-9]{1,5})/(TCP|UDP)")


class _Resources(Protocol):
    """Stands for :class:`veil.model.wire.objects.Resources`, which imports this form."""

    @property
    def containers(self) -> dict[str, ContainerResources]: ...
    @property
    def needs(self) -> MachineNeeds: ...
    @property
    def data_bytes(self) -> int: ...


class ResourcesV1(ReleasedForm, frozen=True, tag="veil/resources.1"):
    """The entries are such as ``web``, ``:80/TCP``, ``:/srv/films``, ``:nfs 192.0.2.10:/films`` and ``:hostPID``."""

    containers: Annotated[dict[str, ContainerResources], Meta(max_length=ENTRIES_MAX)]

    def present_fields(self) -> Fields:
        containers = dict(self.containers)
        needs: dict[str, list[Any]] = {}
        for name, figures in sorted(self.containers.items()):
            if figures == _NEED and (need := _need(name)) is not None:
                needs.setdefault(need[0], []).append(need[1])
                del containers[name]
        data_bytes = containers[_DATA].disk_bytes if _DATA in containers else 0
        has_data = containers.get(_DATA) == _room(data_bytes)
        if has_data:
            del containers[_DATA]
        return {
            "containers": containers,
            "needs": {name: sorted(items) for name, items in needs.items()},
            "data_bytes": data_bytes if has_data else 0,
            "surplus_bytes": len(self.containers) - len(containers),
        }

    @classmethod
    def of(cls, resources: _Resources) -> ResourcesV1:
        """Returns ``resources`` in this form. Raises LimitExceeded where this form has no room for the data's entry.

        Needs without room are left out: the node that gets the replica finds them in the template.
        """
        room = max(0, ENTRIES_MAX - 1 - len(resources.containers))
        entries = resources.containers | dict.fromkeys(sorted(_names(resources.needs))[:room], _NEED)
        if resources.data_bytes:
            entries[_DATA] = _room(resources.data_bytes)
        if len(entries) > ENTRIES_MAX:
            raise LimitExceeded(f"at most {ENTRIES_MAX - 1} containers fit beside a claim")
        return cls(containers=entries)


def _room(data_bytes: int) -> ContainerResources:
    return ContainerResources(disk_bytes=data_bytes, memory_bytes=1)


def _names(needs: MachineNeeds) -> Iterator[str]:
    yield from (f":{port}/{protocol}" for port, protocol in needs.ports)
    yield from (f":{name}" for name in (*needs.directories, *needs.shared))
    yield from (_NFS + export for export in needs.nfs)


def _need(name: str) -> tuple[str, object] | None:
    """Returns the field of MachineNeeds for which an entry stands, and its item there; None for a container."""
    if port := _PORT.fullmatch(name):
        return "ports", (int(port[1]), port[2])
    if name.startswith(_NFS):
        return "nfs", name.removeprefix(_NFS)
    if name.startswith(":/"):
        return "directories", name[1:]
    return ("shared", name[1:]) if name.startswith(":") and name[1:] in SHARED else None
