"""Finds the processes of a node's directory in the kernel's process list, which is right after a crash too. All of it blocks."""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

import psutil

from veil.host.runtime.machine.detached import ProcessId, identify
from veil.node.founding.units import DEFAULT_DIRECTORY

_COMMANDS = "node run", "chain run", "found", "join"
NODE, CHAIN, FOUND, JOIN = _COMMANDS

_CARRIERS = {"veil.host.services.carrier.process", "veil.services.carrier.process"}
"""A carrier outlives its node, so one that runs can have the name that it had until 0.9.0."""


@dataclass(frozen=True, slots=True)
class VeilProcess:
    """Describes a `veil` command that runs a machine's service, or is about to start one."""

    id: ProcessId
    command: str
    directory: Path
    variables: dict[str, str] | None
    """The settings in its environment; None for another user's process, which must not choose what this user removes."""


@dataclass(frozen=True, slots=True)
class Shim:
    id: ProcessId
    socket: str
    namespace: str


def veil_processes() -> list[VeilProcess]:
    """Returns the `veil` processes of all directories on this machine."""
    processes = []
    for process, id, words in _processes():
        with suppress(psutil.Error):
            if command := _command_in(words):
                variables = {name: value for name, value in process.environ().items() if name.startswith("VEIL_")}
                given_directory = option_in(words, "--dir") or variables.get("VEIL_DIR") or DEFAULT_DIRECTORY
                if _sees_same_directory(id, directory := Path(process.cwd(), given_directory).resolve()):
                    processes.append(
                        VeilProcess(id, command, directory, variables if process.uids().real == os.getuid() else None)
                    )
    return processes


def carriers_of(directory: Path) -> list[ProcessId]:
    """Returns the node's carriers, and then its haproxy's processes."""
    carriers = []
    proxies = []
    for _, id, words in _processes():
        if _CARRIERS.intersection(words) and _leads_into(Path(f"/proc/{id.pid}/cwd"), directory):
            carriers.append(id)
        elif Path(words[0]).name == "haproxy" and Path(option_in(words, "-f")).resolve().parent == directory / "sites":
            proxies.append(id)
    return [id for id in (*carriers, *proxies) if _sees_same_directory(id, directory)]


def shims_of(directory: Path) -> list[Shim]:
    """Returns the shims that write into the node's logs."""
    shims = []
    logs = (directory / "logs").resolve()
    for process, id, words in _processes():
        with suppress(psutil.Error, OSError):
            is_shim = "containerd-shim" in words[0] and process.uids().real == os.getuid() and _sees_same_directory(id, directory)
            if is_shim and any(_leads_into(link, logs) for link in Path(f"/proc/{id.pid}/fd").iterdir()):
                shims.append(Shim(id, option_in(words, "-address"), option_in(words, "-namespace")))
    return shims


def option_in(words: Sequence[str], option: str) -> str:
    """Returns the value that a command line gives to ``option``; empty for none."""
    parts = [part for word in words for part in (word.split("=", 1) if word.startswith(f"{option}=") else [word])]
    return dict(pairwise(parts)).get(option, "")


def _processes() -> Iterator[tuple[psutil.Process, ProcessId, list[str]]]:
    for process in psutil.process_iter(["cmdline"]):
        if (words := process.info["cmdline"]) and (id := identify(process.pid)):
            yield process, id, words


def _command_in(words: Sequence[str]) -> str:
    """Recognises `python -m veil …` and `python …/veil …`, but neither `sudo` nor a shell around them."""
    positional = [word for word in words[1:] if not word.startswith("-")]
    if not Path(words[0]).name.startswith("python") or not positional or Path(positional[0]).name != "veil":
        return ""
    return next((command for command in _COMMANDS if f"{' '.join(positional[1:])} ".startswith(f"{command} ")), "")


def _leads_into(link: Path, directory: Path) -> bool:
    try:
        return Path(os.readlink(link).removesuffix(" (deleted)")).is_relative_to(directory)
    except OSError:
        return False


def _sees_same_directory(process: ProcessId, directory: Path) -> bool:
    """False if the process has another directory under that name, as a node in a container has."""
    for path in (directory, *directory.parents):
        theirs = f"/proc/{process.pid}/root{path}"
        if os.path.exists(path) or os.path.exists(theirs):
            with suppress(OSError):
                return path.samefile(theirs)
            break
    return False
