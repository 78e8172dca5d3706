"""Stops the services of one directory, whether systemd or a person has started them. All of it blocks."""

import signal
from pathlib import Path

from veil.cli.node_reset.processes import CHAIN, FOUND, JOIN, NODE, veil_processes
from veil.host.runtime.machine.detached import children_of
from veil.host.runtime.machine.leftovers import kill_all
from veil.node.founding import units

STOP_DEADLINE_S = 90.0
"""How long a service may take before it is killed. A validator withdraws in that time."""


def stop_node(directory: Path) -> None:
    """Stops and disables the node. It first stops any founding command, which could start the node again. Raises Unavailable."""
    _stop_processes(directory, FOUND, JOIN)
    _stop_unit(directory, "veil-node")
    _stop_processes(directory, NODE)


def stop_containers_unit(directory: Path) -> None:
    """Stops the unit veil-containers, which then stops the containers and needs the node's lock for that. Raises Unavailable."""
    _stop_unit(directory, "veil-containers")


def stop_chain(directory: Path) -> None:
    """Stops and disables the chain's service. Raises Unavailable."""
    _stop_unit(directory, "veil-chain")
    _stop_processes(directory, CHAIN)


def unit_variables(directory: Path) -> dict[str, str]:
    """Returns the environment that systemd gives the node. Raises Unavailable, ConfigInvalid."""
    return units.unit_environment("veil-node") if _runs_in(directory, "veil-node") else {}


def _stop_processes(directory: Path, *commands: str) -> None:
    for process in veil_processes():
        if process.directory == directory and process.command in commands:
            children = children_of(process.id)
            process.id.send(signal.SIGTERM)
            process.id.wait_gone_sync(STOP_DEADLINE_S)
            kill_all([process.id, *children])


def _stop_unit(directory: Path, unit: str) -> None:
    if _runs_in(directory, unit):
        units.systemctl("disable", unit)
        units.systemctl("stop", unit)
        if units.show(unit, "ActiveState") == "failed":
            units.systemctl("reset-failed", unit)


def _runs_in(directory: Path, unit: str) -> bool:
    unit_directory = units.unit_directory(unit)
    return unit_directory is not None and unit_directory.resolve() == directory
