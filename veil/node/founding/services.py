"""Starts a machine's node and chain so that they outlive the command: by systemd, or else as detached processes."""

import os
import re
import sys
import sysconfig
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, Protocol

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.processes.child import OUTSIDE, environment
from veil.cluster.members_chain.programs.install import FOLDERS
from veil.errors import ConfigInvalid, Conflict
from veil.host.runtime.machine.detached import read_record, spawn
from veil.node.founding import units
from veil.node.founding.answers import read_answers

Service = Literal["chain", "node"]

_PRIVATE = (Path("/tmp"), Path("/var/tmp"))  # noqa: S108 - nothing is written there
_UNITS_OF = {"chain": (units.CHAIN_UNIT,), "node": (units.NODE_UNIT, units.CONTAINERS_UNIT)}


class Services(Protocol):
    """Starts a member's processes, and says where their logs are."""

    def check(self, *, with_chain: bool) -> None: ...

    async def start(self, service: Service) -> None: ...

    def log_hint(self, service: Service) -> str: ...


@dataclass(frozen=True, slots=True)
class SystemdServices:
    """Starts the package's units, or copies that name other paths. It keeps copies that are there: operators edit them."""

    directory: Path

    def check(self, *, with_chain: bool) -> None:
        """Raises ConfigInvalid, or Conflict if the machine's services belong to another directory."""
        for path in (str(self.directory), _prefix(), *filter(None, os.environ.get(FOLDERS, "").split(os.pathsep))):
            if not re.fullmatch(r"/[\w/.+-]+", path):
                raise ConfigInvalid(f"a service cannot name {path!r}", hint="use an absolute path without spaces or signs")
            if with_chain and (private_folder := _closed_to_chain(Path(path).resolve())):
                raise ConfigInvalid(
                    f"the chain's service cannot read {path}, because {private_folder} is closed to it",
                    hint=f"install Veil in {units.PREFIX} and use {units.DEFAULT_DIRECTORY}, or give --no-systemd",
                )
        for unit in units.ALL_UNITS:
            if (directory := _taken_by(unit)) not in (None, self.directory):
                raise Conflict(f"{unit} runs the node in {directory}", hint="a machine has one node: name that --dir")

    async def start(self, service: Service) -> None:
        """Starts the service, now and at every boot. Raises Unavailable, OSError."""
        for unit in _UNITS_OF[service]:
            if not presence.exists(copy := units.COPIES / unit) and (text := self._text_of(unit)) != _packaged_text(unit):
                replace_file(copy, text.encode())
                copy.chmod(0o644)
        units.systemctl("daemon-reload")
        units.systemctl("enable", "--now", f"veil-{service}")

    def _text_of(self, unit: str) -> str:
        text = units.with_paths(Path(_prefix(), units.SHIPPED, unit).read_text(), Path(_prefix()), self.directory)
        folders = os.environ.get(FOLDERS) if unit == units.CHAIN_UNIT else ""
        return text.replace("[Service]\n", f"[Service]\nEnvironment={FOLDERS}={folders}\n") if folders else text

    def log_hint(self, service: Service) -> str:
        return f"see `journalctl -u veil-{service}`"


@dataclass(frozen=True, slots=True)
class DetachedServices:
    """Starts plain processes, which nothing restarts."""

    directory: Path

    def check(self, *, with_chain: bool) -> None:
        """Does nothing: every machine can start plain processes."""

    async def start(self, service: Service) -> None:
        """Starts the service unless it runs. Raises ContainerFailed."""
        record, log = (self.directory / f"{service}.{ending}" for ending in ("process", "log"))
        if (process := read_record(record)) is not None and process.alive():
            return
        answers = read_answers(self.directory)
        folders = {name: value for name, value in (answers.variables if answers else ()) if name == FOLDERS}
        command = [sys.executable, "-m", "veil", service, "run", "--dir", str(self.directory)]
        variables = folders | environment(*OUTSIDE, FOLDERS)
        await spawn(command, record=record, env=variables, cwd=Path("/"), stdout=log, stderr=log)

    def log_hint(self, service: Service) -> str:
        return f"see {self.directory / service}.log"


def _taken_by(unit: str) -> Path | None:
    """Returns the directory of the node that has the unit. A packaged unit is free until it is in use."""
    if presence.exists(copy := units.COPIES / unit):
        return units.directory_in(copy.read_text())
    return units.unit_directory(unit) if _packaged_text(unit) and units.is_in_use(unit) else None


def _packaged_text(unit: str) -> str:
    return next(((folder / unit).read_text() for folder in units.PACKAGED if presence.exists(folder / unit)), "")


def _closed_to_chain(path: Path) -> Path | None:
    """Returns the temporary folder that ``path`` lies in, if any. The chain's service sees a private one in its place."""
    return next((folder for folder in _PRIVATE if path.is_relative_to(folder)), None)


def _prefix() -> str:
    return sysconfig.get_path("data")
