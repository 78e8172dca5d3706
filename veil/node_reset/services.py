"""Stops the services of one directory, whether systemd or a person has started them. All of it blocks."""

import re
import shlex
import signal
from pathlib import Path

from veil.errors import Unavailable
from veil.founding.services import has_systemd
from veil.node_reset.processes import CHAIN, FOUND, JOIN, NODE, option_in, veil_processes
from veil.processes import subprocesses
from veil.runtime.machine.detached import children_of
from veil.runtime.machine.leftovers import kill_all
from veil.settings.loading import read_env_file

STOP_DEADLINE_S = 90.0
"""How long a service may take before it is killed. A validator withdraws in that time."""


def stop_node(directory: Path) -> None:
    """Stops and disables the node, after a founding command that could start it again. Raises Unavailable."""
    _stop_processes(directory, FOUND, JOIN)
    _stop_unit(directory, "veil-node")
    _stop_processes(directory, NODE)


def stop_containers_unit(directory: Path) -> None:
    """That unit stops the containers, for which it needs the node's lock. Raises Unavailable."""
    _stop_unit(directory, "veil-containers")


def stop_chain(directory: Path) -> None:
    """Raises Unavailable."""
    _stop_unit(directory, "veil-chain")
    _stop_processes(directory, CHAIN)


def unit_variables(directory: Path) -> dict[str, str]:
    """Returns the environment that systemd gives the node. Raises Unavailable, ConfigInvalid."""
    if not _runs_in(directory, "veil-node"):
        return {}
    assignments = (word.partition("=") for word in shlex.split(_show("veil-node", "Environment")))
    variables = {name: value for name, _, value in assignments}
    for file in re.findall(r"^(.+) \(ignore_errors=", _show("veil-node", "EnvironmentFiles"), re.M):
        variables |= read_env_file(Path(file))
    return variables


def _stop_processes(directory: Path, *commands: str) -> None:
    for process in veil_processes():
        if process.directory == directory and process.command in commands:
            children = children_of(process.id)
            process.id.send(signal.SIGTERM)
            process.id.wait_gone_sync(STOP_DEADLINE_S)
            kill_all([process.id, *children])


def _stop_unit(directory: Path, unit: str) -> None:
    if _runs_in(directory, unit):
        _systemctl("disable", unit)
        _systemctl("stop", unit)
        if _show(unit, "ActiveState").strip() == "failed":
            _systemctl("reset-failed", unit)


def _runs_in(directory: Path, unit: str) -> bool:
    named = option_in(_show(unit, "ExecStart,ExecStop").split(), "--dir") if has_systemd() else ""
    return bool(named) and Path(named).resolve() == directory


def _show(unit: str, properties: str) -> str:
    return _systemctl("show", "--value", f"--property={properties}", unit)


def _systemctl(*words: str) -> str:
    ran = subprocesses.run(["systemctl", *words], capture_output=True, text=True)
    if ran.returncode:
        raise Unavailable(f"`systemctl {' '.join(words)}` failed: {ran.stderr.strip()}", hint=f"see `journalctl -u {words[-1]}`")
    return str(ran.stdout)
