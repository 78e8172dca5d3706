"""What one service of a compose file has become so far, and what all of them share."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from veil.types import Obj


class Program(bytes):
    """The content of a file that can be run."""


Found = bytes | Mapping[str, bytes] | None
"""A file's content, the files of a directory by their paths in it, or nothing."""


@dataclass
class Project:
    """``look`` gives what is at a path beside the compose file, which is in ``folder``.

    ``awaited``: services whose end others wait for.
    """

    document: Obj
    look: Callable[[str], Found]
    variables: Mapping[str, str]
    awaited: set[str]
    folder: str = ""
    written: set[str] = field(default_factory=set)
    """Folders beside the file that any service writes to."""
    shared: dict[str, Obj] = field(default_factory=dict)
    """Secrets, ConfigMaps, Services and PersistentVolumeClaims of the whole file, by kind and name."""
    claimed: dict[str, str] = field(default_factory=dict)
    """What each PersistentVolumeClaim stands for, by its name."""


@dataclass
class ServiceDraft:
    """What one service has become so far."""

    name: str
    service: Obj
    project: Project
    container: Obj
    pod: Obj = field(default_factory=dict)
    spec: Obj = field(default_factory=dict)
    open_ports: list[Obj] = field(default_factory=list)
    """Those that clients outside reach, as a Service has them."""
    files: dict[str, bytes] = field(default_factory=dict)
    has_name_that_stays: bool = False
    """Whether programs know themselves by one name after each change."""
    notes: dict[str, str] = field(default_factory=dict)
    """Annotations of the workload."""
    remarks: list[str] = field(default_factory=list)

    def mount(self, volume: Obj, path: str, **more: Any) -> None:
        volumes = self.pod.setdefault("volumes", [])
        if volume not in volumes:
            volumes.append(volume)
        self.container.setdefault("volumeMounts", []).append({"name": volume["name"], "mountPath": path, **more})

    def restrict(self, kind: str, figures: Mapping[str, Any]) -> None:
        self.container.setdefault("resources", {}).setdefault(kind, {}).update(figures)
