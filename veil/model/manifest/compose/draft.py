"""Holds what one service of a compose file has become so far, and what all services share."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from veil.base.types import Obj


class Program(bytes):
    """Marks the content of a file that can be run."""


Found = bytes | Mapping[str, bytes] | None
"""This is what a path leads to: a file's content, a directory's files by their relative paths, or nothing."""


@dataclass
class Project:
    """Holds what all services share. ``look`` gives what is at a path beside the compose file, which is in ``folder``.

    ``awaited`` are the services whose end others wait for.
    """

    document: Obj
    look: Callable[[str], Found]
    variables: Mapping[str, str]
    awaited: set[str]
    folder: str = ""
    written: set[str] = field(default_factory=set)
    """Some service writes to each of these folders beside the file."""
    shared: dict[str, Obj] = field(default_factory=dict)
    """The whole file shares these Secrets, ConfigMaps, Services and PersistentVolumeClaims, by kind and name."""
    claimed: dict[str, str] = field(default_factory=dict)
    """Maps the name of each PersistentVolumeClaim to what it stands for."""


@dataclass
class ServiceDraft:
    """Holds what one service has become so far."""

    name: str
    service: Obj
    project: Project
    container: Obj
    pod: Obj = field(default_factory=dict)
    spec: Obj = field(default_factory=dict)
    open_ports: list[Obj] = field(default_factory=list)
    """Clients outside reach these ports. They have the form of a Service's ports."""
    files: dict[str, bytes] = field(default_factory=dict)
    has_name_that_stays: bool = False
    """True if the service needs a hostname that stays the same after each change."""
    notes: dict[str, str] = field(default_factory=dict)
    """The workload gets these annotations."""
    remarks: list[str] = field(default_factory=list)

    def mount(self, volume: Obj, path: str, **more: Any) -> None:
        volumes = self.pod.setdefault("volumes", [])
        if volume not in volumes:
            volumes.append(volume)
        self.container.setdefault("volumeMounts", []).append({"name": volume["name"], "mountPath": path, **more})

    def restrict(self, kind: str, figures: Mapping[str, Any]) -> None:
        self.container.setdefault("resources", {}).setdefault(kind, {}).update(figures)
