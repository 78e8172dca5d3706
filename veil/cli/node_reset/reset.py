"""Runs the steps of a reset in order. Each can be repeated.

The node stops first, so that it starts nothing again. The firewall stays until no container runs. The chain stops last.
"""

import asyncio
import os
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext

from veil.base import presence
from veil.cli.node_reset import files, services
from veil.cli.node_reset.containers import remove_containers
from veil.cli.node_reset.footprint import Footprint
from veil.cli.node_reset.machine import left_processes, remove_networks_and_mounts
from veil.errors import ConfigInvalid, Conflict, Forbidden
from veil.node.lock import only_node

Step = Callable[[str], AbstractContextManager[None]]
"""Returns a context manager that shows the step with this text as under way."""


def check_reset(footprint: Footprint, *, keys: bool, claims: bool) -> None:
    """Raises VeilError for a reset that cannot succeed, before anything has changed."""
    if footprint.settings.runtime == "kubernetes":
        raise ConfigInvalid("this node runs pods in a Kubernetes cluster", hint="remove it with `helm uninstall`")
    if footprint.has_run and footprint.settings.runtime == "containerd" and os.geteuid() != 0:
        raise Forbidden("only root can remove containers, mounts and firewall rules", hint="run the command as root")
    if footprint.is_node:
        files.paths_to_delete(footprint.settings, keys=keys, claims=claims)


def reset_node(footprint: Footprint, step: Step, *, keys: bool, claims: bool) -> None:
    """Takes the node off its machine. Raises Conflict that lists what is left, or the VeilError or OSError of a step."""
    directory = footprint.directory
    leftovers = []
    with step("node stopped"):
        services.stop_node(directory)
    with step("containers stopped, each within its grace period, and removed"):
        services.stop_containers_unit(directory)
        with only_node(directory) if footprint.has_run and presence.exists(directory / "journal.db") else nullcontext():
            leftovers += asyncio.run(remove_containers(footprint))
    if footprint.is_node:
        with step("links, firewall rules and mounts removed"):
            _refuse(leftovers + asyncio.run(remove_networks_and_mounts(footprint)))
    with step("all services stopped"):
        services.stop_chain(directory)
        _refuse(leftovers + left_processes(directory))
    if footprint.is_node and (keys or claims):
        with step("files deleted"):
            _refuse(files.delete(directory, files.paths_to_delete(footprint.settings, keys=keys, claims=claims)))


def _refuse(leftovers: Sequence[str]) -> None:
    if leftovers:
        raise Conflict(
            "\n".join(["these are left on the machine:", *leftovers]),
            hint="end the programs that use them, and run the command again",
        )
