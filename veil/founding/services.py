"""Starts a machine's node and chain so that they outlive the command: by systemd, or else as detached processes."""

import os
import re
import sys
import sysconfig
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from veil.durable import replace_file
from veil.errors import ConfigInvalid, Conflict, Unavailable
from veil.founding.answers import read_answers
from veil.members_chain.programs.install import FOLDERS
from veil.processes import subprocesses
from veil.processes.child import OUTSIDE, environment
from veil.runtime.machine.detached import read_record, spawn

Service = Literal["chain", "node"]

UNITS = Path("/etc/systemd/system")
DEFAULT_DIRECTORY = Path("/var/lib/veil")
_DEFAULT_PREFIX = "/opt/veil"
_PRIVATE = (Path("/tmp"), Path("/var/tmp"))  # noqa: S108 - nothing is written there
_UNITS_OF = {"chain": ("veil-chain",), "node": ("veil-node", "veil-containers")}


def has_systemd() -> bool:
    """True if systemd runs this machine, and its services would be in this command's network."""
    try:
        return Path("/run/systemd/system").is_dir() and Path("/proc/1/ns/net").samefile("/proc/self/ns/net")
    except OSError:
        return False


@dataclass(frozen=True, slots=True)
class SystemdServices:
    """Installs the release's units for the node in ``directory``. It keeps units that are there: operators edit them."""

    directory: Path

    def check(self, *, with_chain: bool) -> None:
        """Raises ConfigInvalid, or Conflict if the machine's services belong to another directory."""
        for path in (str(self.directory), _prefix(), *filter(None, os.environ.get(FOLDERS, "").split(os.pathsep))):
            if not re.fullmatch(r"/[\w/.+-]+", path):
                raise ConfigInvalid(f"a service cannot name {path!r}", hint="use an absolute path without spaces or signs")
            if with_chain and (closed := _closed_to_chain(Path(path).resolve())):
                raise ConfigInvalid(
                    f"the chain's service cannot read {path}, because {closed} is closed to it",
                    hint=f"install Veil in {_DEFAULT_PREFIX} and use {DEFAULT_DIRECTORY}, or give --no-systemd",
                )
        for unit in sorted(UNITS.glob("veil-*.service")):
            if (named := re.search(r"^Exec.* --dir (\S+)", unit.read_text(), re.M)) and named[1] != str(self.directory):
                raise Conflict(f"{unit} runs the node in {named[1]}", hint="a machine has one node: name that --dir")

    async def start(self, service: Service) -> None:
        """Starts it, now and at every boot. Raises Unavailable, OSError."""
        for name in _UNITS_OF[service]:
            if not (unit := UNITS / f"{name}.service").exists():
                replace_file(unit, self._text_of(unit.name).encode())
                unit.chmod(0o644)
        for command in (["daemon-reload"], ["enable", "--now", f"veil-{service}"]):
            if (ran := subprocesses.run(["systemctl", *command], capture_output=True, text=True)).returncode:
                raise Unavailable(f"systemctl {command[0]} failed: {ran.stderr.strip()}", hint=self.log_hint(service))

    def _text_of(self, unit: str) -> str:
        shipped = Path(_prefix(), "lib/systemd/system", unit).read_text()
        paths = {_DEFAULT_PREFIX: _prefix(), str(DEFAULT_DIRECTORY): str(self.directory)}
        text = re.sub("|".join(paths), lambda found: paths[found[0]], shipped)
        folders = os.environ.get(FOLDERS) if unit == "veil-chain.service" else ""
        return text.replace("[Service]\n", f"[Service]\nEnvironment={FOLDERS}={folders}\n") if folders else text

    def log_hint(self, service: Service) -> str:
        return f"see `journalctl -u veil-{service}`"


@dataclass(frozen=True, slots=True)
class DetachedServices:
    """Starts plain processes, which nothing restarts."""

    directory: Path

    def check(self, *, with_chain: bool) -> None:
        """Does nothing: every machine can start them."""

    async def start(self, service: Service) -> None:
        """Starts it unless it runs. Raises ContainerFailed."""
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


def _closed_to_chain(path: Path) -> Path | None:
    """Returns a folder on the way of which the chain's service has its own."""
    return next((folder for folder in _PRIVATE if path.is_relative_to(folder)), None)


def _prefix() -> str:
    return sysconfig.get_path("data")
