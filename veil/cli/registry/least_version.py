"""Parses the oldest version that a cluster allows in placement, and finds the members that are older."""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

import click

from veil import __version__
from veil.base.types import Obj

MEMBERS = ("Active", "Cordoned")


class LeastVersion(click.ParamType[tuple[int, ...]]):
    """Parses a version of Veil into its three numbers; zeros for ``none``."""

    name = "version"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> tuple[int, ...]:
        from veil.model.wire import compatibility
        from veil.model.wire.compatibility import ANY_VERSION, release_of, version_text

        if value == "none":
            return ANY_VERSION
        if version_text(release := release_of(value)) != value or not compatibility.LEAST_VERSION.is_in(release):
            first = compatibility.LEAST_VERSION.version
            self.fail(f"{value!r} is not a version from {first} on: older releases do not support a least version", param, ctx)
        if release > release_of(__version__):
            self.fail(f"{value} is later than this Veil, {__version__}, which does not know its rules", param, ctx)
        return release


def older_members(nodes: Iterable[Obj], least: tuple[int, ...]) -> list[str]:
    """Returns the members that are older than ``least`` or have not said what they run, each with its version if known."""
    from veil.model.wire.compatibility import release_of

    older = []
    for node in nodes:
        status = node.get("status") or {}
        version = status.get("version", "")
        if status.get("phase") in MEMBERS and release_of(version) < least:
            older.append(f"{node['metadata']['name']} ({version or 'not known'})")
    return sorted(older)


def lowering_warnings(before: tuple[int, ...], wanted: tuple[int, ...]) -> list[str]:
    """Returns what stops working when the least version goes from ``before`` to ``wanted``."""
    from veil.model.wire import compatibility

    warnings = []
    if compatibility.EXTENSIBLE_FORMS.is_in(before) and not compatibility.EXTENSIBLE_FORMS.is_in(wanted):
        warnings.append(
            f"nodes before {compatibility.EXTENSIBLE_FORMS.version} cannot read the objects and nodes that were written meanwhile"
        )
    if compatibility.PLACEMENT_RULES.is_in(before) and not compatibility.PLACEMENT_RULES.is_in(wanted):
        warnings.append(
            f"nodes before {compatibility.PLACEMENT_RULES.version} cannot read workloads with together, apart, nodeAffinity "
            "or a dataset. All nodes stop publishing their architecture and datasets, so replicas that need these find no node"
        )
    return warnings


def nodes_known_to(directory: Path) -> list[Obj]:
    """Returns the Node objects of the node in ``directory``. Raises NodeUnavailable."""
    from veil.client.blocking import BlockingClient, unix_config
    from veil.client.kinds import NODES
    from veil.errors import NodeUnavailable

    try:
        with BlockingClient(unix_config(directory / "api.sock")) as client:
            return list(client.list(NODES)["items"])
    except NodeUnavailable as error:
        message = f"the members' versions are unknown, because the node in {directory} does not answer"
        raise NodeUnavailable(message, hint=f"start it: `veil node run --dir {directory}`") from error


def check_members(directory: Path, least: tuple[int, ...]) -> None:
    """Raises Conflict, with the names, while a member known to the node in ``directory`` is older; NodeUnavailable."""
    from veil.errors import Conflict

    force_hint = "or give --force: until they are updated they take no part in placement, and may stop replicas that are changed"
    if older := older_members(nodes_known_to(directory), least):
        message = f"older than {'.'.join(map(str, least))}: {', '.join(older)}"
        raise Conflict(message, hint=f"update them (`veil get nodes` shows versions), {force_hint}")
