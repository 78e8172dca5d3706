"""Finds out what a node has put on its machine, also if its settings are broken or gone."""

import os
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.settings.groups import BackupSettings
from veil.base.settings.loading import ENV_FILE, docker_files, read_env_file
from veil.base.settings.node import NodeSettings, settings_by_variable
from veil.cli.node_reset.processes import NODE, shims_of, veil_processes
from veil.cli.node_reset.services import unit_variables
from veil.errors import ConfigInvalid
from veil.host.agent.network.networks import bridge_name
from veil.host.runtime.machine.nft import FirewallTable

MARKS = ("founding", "claims-made", "share.img", "chain/genesis", "operator.key", "peer.key", ENV_FILE)
"""A directory with one of these files is a node's."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Footprint:
    settings: NodeSettings
    warnings: tuple[str, ...]
    """A warning for each setting that cannot be read."""
    neighbours: tuple[NodeSettings, ...]
    """The other nodes that run on this machine."""
    is_node: bool
    """False for a directory that Veil has not made. Another program's directory may have folders of the same names."""
    has_run: bool
    """False if no node has run in the directory. Whatever its settings name then belongs to another node."""

    @property
    def directory(self) -> Path:
        return self.settings.directory

    def shares(self, *fields: str) -> bool:
        """True if a neighbour has the same values for these settings of containerd's runtime."""
        fields = ("runtime", *fields)
        return any(all(getattr(other, name) == getattr(self.settings, name) for name in fields) for other in self.neighbours)


def find_footprint(directory: Path) -> Footprint:
    """Returns the footprint of the node in ``directory``. Raises Unavailable, ConfigInvalid, OSError.

    Call it before the node is stopped, because the node may have settings in its environment.
    """
    directory = directory.resolve()
    nodes = [process for process in veil_processes() if process.command == NODE]
    node_envs = {node.directory: node.variables for node in nodes if node.variables is not None}
    settings, warnings = _usable_settings(directory, {**unit_variables(directory), **os.environ, **node_envs.pop(directory, {})})
    if shims := shims_of(directory):
        socket = Path(shims[0].socket)
        namespace = shims[0].namespace
        if socket.resolve() == settings.containerd_socket.resolve():
            socket = settings.containerd_socket
        settings = replace(settings, runtime="containerd", containerd_socket=socket, containerd_namespace=namespace)
    has_remains = bool(shims or firewall_tables(directory))
    is_node = has_remains or any(presence.exists(directory / name) for name in MARKS)
    return Footprint(
        settings=settings,
        warnings=tuple(warnings),
        neighbours=tuple(_usable_settings(other, variables)[0] for other, variables in node_envs.items()),
        is_node=is_node,
        has_run=has_remains or (is_node and presence.exists(directory / "journal.db")),
    )


def firewall_tables(directory: Path) -> set[str]:
    return FirewallTable(bridge_name(directory / "networks")).names()


def _usable_settings(directory: Path, environment: Mapping[str, str]) -> tuple[NodeSettings, list[str]]:
    """Returns the settings with a default for each that is wrong, and a warning for each of those."""
    warnings = []
    texts = dict(environment)
    try:
        texts = read_env_file(directory / ENV_FILE) | texts
    except ConfigInvalid as error:
        warnings.append(f"{error.message}: the reset uses the default settings")
    values: dict[str, dict[str, Any]] = {"": {"name": "", "rpc_urls": (), "contract": ""}, "backups": {}}
    for variable, (group, field) in settings_by_variable().items():
        if group in values and texts.get(variable):
            try:
                values[group][field.name] = field.metadata["parse"](texts[variable])
            except ValueError as error:
                warnings.append(f"{variable} {error}: the reset uses its default")
    with suppress(OSError):
        if presence.exists(docker_files(directory)) and "docker_socket" in values[""]:
            values[""].setdefault("runtime", "docker")
    values[""]["directory"] = directory
    return NodeSettings(**values[""], backups=BackupSettings(**values["backups"])), warnings
