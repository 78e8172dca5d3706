"""Gives the package's scripts their two commands."""

import os
import sys
from contextlib import suppress
from pathlib import Path

import click
import psutil

from veil.base import presence
from veil.cli.diagnosis.kernels import kernel_advice
from veil.cli.founding.running import file_errors
from veil.cli.installer.files import Installation
from veil.cli.installer.services import runs_from, services_in_use
from veil.cli.installer.update import update
from veil.cli.main import run
from veil.cli.node_reset.processes import CHAIN, NODE, veil_processes
from veil.client.command_line.output import print_error, print_warning
from veil.errors import ConfigInvalid, Conflict, VeilError
from veil.node.founding import units

INSTALLATION = Installation(units.PREFIX)
DEB_SCRIPT = Path("/var/lib/dpkg/info/veil.prerm")

from_deb_option = click.option("--from-deb", is_flag=True, hidden=True)


@click.group()
def installer() -> None:
    os.umask(0o022)


@installer.command()
@from_deb_option
@file_errors()
def install(from_deb: bool) -> None:
    """Install this folder's Veil in /opt/veil, or update the one there and restart its services."""
    _check_caller(from_deb)
    services = services_in_use()
    other_directories = _running_directories() - {service.directory.resolve() for service in services}
    update(INSTALLATION, Path(sys.prefix), services, from_deb=from_deb)
    for directory in sorted(other_directories):
        print_warning(f"the node in {directory} runs without Veil's units, and its programs were replaced: restart it now")
    if advice := kernel_advice():
        print_warning(f"with this kernel a node accepts only your own workloads by default. To lend the machine, {advice}")
    if not services and not other_directories:
        click.echo("next: `veil found NAME` founds a cluster, and `veil join LINE` joins one")


@installer.command()
@from_deb_option
@file_errors()
def remove(from_deb: bool) -> None:
    """Stop the node, and remove Veil from this machine. Its keys and claims stay."""
    _check_caller(from_deb)
    directories = {units.DEFAULT_DIRECTORY, *filter(None, map(units.unit_directory, units.ALL_UNITS)), *_running_directories()}
    directories -= {service.directory for service in services_in_use() if not runs_from(service, INSTALLATION.prefix)}
    for directory in sorted(filter(presence.exists, directories)):
        if INSTALLATION.holds(directory):
            raise Conflict(f"the node's directory {directory} is among Veil's programs", hint="move it, and remove Veil again")
        if code := run(["node", "reset", "--dir", str(directory), "--yes"]):
            sys.exit(code)
    INSTALLATION.remove()
    if units.has_systemd():
        units.systemctl("daemon-reload")


def _check_caller(from_deb: bool) -> None:
    if os.geteuid():
        raise ConfigInvalid(f"only root may change {INSTALLATION.prefix}", hint="run the command with sudo")
    if not from_deb and presence.exists(DEB_SCRIPT):
        raise Conflict("apt has installed Veil on this machine", hint="run `apt install ./veil.deb` or `apt remove veil`")


def _running_directories() -> set[Path]:
    """Returns the directories of all nodes and chains that the installation's Python runs."""
    directories = set()
    for process in veil_processes():
        with suppress(psutil.Error, IndexError):
            python = Path(psutil.Process(process.id.pid).cmdline()[0])
            belongs_to_root = process.variables is not None  # another user must not choose what root resets
            if belongs_to_root and process.command in (NODE, CHAIN) and INSTALLATION.holds(python.parent):
                directories.add(process.directory)
    return directories


if __name__ == "__main__":
    try:
        installer()
    except VeilError as error:
        print_error(error)
        sys.exit(error.exit_code)
