"""Knows where systemd has Veil's units, and asks it about them. All of it blocks, and raises Unavailable if systemctl fails."""

import re
import shlex
from pathlib import Path

from veil.base import presence
from veil.base.processes import subprocesses
from veil.base.settings.loading import read_env_file
from veil.errors import Unavailable

PREFIX = Path("/opt/veil")
DEFAULT_DIRECTORY = Path("/var/lib/veil")
"""The units of a release name these two paths."""

ALL_UNITS = ("veil-node.service", "veil-chain.service", "veil-containers.service")
NODE_UNIT, CHAIN_UNIT, CONTAINERS_UNIT = ALL_UNITS

SHIPPED = Path("lib/systemd/system")
"""An installation has its release's units here."""

PACKAGED = ("/usr/local" / SHIPPED, "/usr" / SHIPPED)
"""The tar file and the .deb give them to systemd here."""

COPIES = Path("/etc/systemd/system")
"""A unit here replaces the packaged one: it names other paths, or has an operator's edits."""


def has_systemd() -> bool:
    """True if systemd runs this machine, and its services would be in this command's network."""
    try:
        return presence.is_dir(Path("/run/systemd/system")) and Path("/proc/1/ns/net").samefile("/proc/self/ns/net")
    except OSError:
        return False


def with_paths(text: str, prefix: Path, directory: Path) -> str:
    """Returns the text of a shipped unit for the Veil in ``prefix`` and the node in ``directory``."""
    paths = {str(PREFIX): str(prefix), str(DEFAULT_DIRECTORY): str(directory)}
    return re.sub("|".join(paths), lambda match: paths[match[0]], text)


def directory_in(text: str) -> Path | None:
    """Returns the node's directory that a unit's commands name."""
    match = re.search(r"^Exec.* --dir[ =](\S+)", text, re.MULTILINE)
    return Path(match[1]) if match else None


def unit_directory(unit: str) -> Path | None:
    """Returns the node's directory as systemd has loaded the unit; None if it has no such unit."""
    return directory_in(systemctl("show", "--property=ExecStart,ExecStop", unit)) if has_systemd() else None


def is_in_use(unit: str) -> bool:
    """True if the unit runs, or starts at the next boot."""
    return show(unit, "UnitFileState") == "enabled" or show(unit, "ActiveState") in ("active", "activating")


def unit_environment(unit: str) -> dict[str, str]:
    """Returns the variables that systemd gives the unit's commands. Raises ConfigInvalid for an unreadable file."""
    assignments = (word.partition("=") for word in shlex.split(show(unit, "Environment")))
    variables = {name: value for name, _, value in assignments}
    for file in re.findall(r"^(.+) \(ignore_errors=", show(unit, "EnvironmentFiles"), re.MULTILINE):
        variables |= read_env_file(Path(file))
    return variables


def show(unit: str, name: str) -> str:
    """Returns one property of a unit."""
    return systemctl("show", "--value", f"--property={name}", unit).strip()


def systemctl(*arguments: str) -> str:
    process = subprocesses.run(["systemctl", *arguments], capture_output=True, text=True)
    if process.returncode:
        raise Unavailable(
            f"`systemctl {' '.join(arguments)}` failed: {process.stderr.strip()}", hint="see `journalctl -u 'veil-*'`"
        )
    return str(process.stdout)
