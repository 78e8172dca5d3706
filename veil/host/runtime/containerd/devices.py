"""Adds devices, and the files and hooks of their driver, to an OCI runtime specification. Pure.

Source: the Container Device Interface 1.1.0, "OCI Edits".
"""

from collections.abc import Mapping
from pathlib import PurePosixPath
from typing import Any

from veil.host.runtime.devices import DeviceNode, Devices, DriverHook, DriverMount

_HOOK_ENV = ("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",)
"""runc gives a hook without variables those of the container. A tenant's LD_PRELOAD would then run outside of it."""


def with_devices(plain: Mapping[str, Any], devices: Devices) -> dict[str, Any]:
    """Returns the specification ``plain`` with ``devices``. A driver's mount replaces another at the same place."""
    linux = plain["linux"]
    places = {mount.destination for mount in devices.mounts}
    mounts = [*(mount for mount in plain["mounts"] if mount["destination"] not in places), *map(_mount, devices.mounts)]
    mounts.sort(key=lambda mount: len(PurePosixPath(mount["destination"]).parts))  # or a folder would hide what is below it
    rules = [*linux["resources"]["devices"], *(_rule(node) for node in devices.nodes if node.type != "p" and node.access)]
    nodes = [_node(node, plain["process"]["user"]) for node in devices.nodes]
    hooks: dict[str, list[dict[str, Any]]] = {}
    for hook in devices.hooks:
        hooks.setdefault(hook.stage, []).append(_hook(hook))
    changed = {"mounts": mounts, "linux": {**linux, "devices": nodes, "resources": {**linux["resources"], "devices": rules}}}
    return {**plain, **changed, **({"hooks": hooks} if hooks else {})}


def _node(node: DeviceNode, user: Mapping[str, Any]) -> dict[str, Any]:
    owners = {"uid": user["uid"] if node.uid is None else node.uid, "gid": user["gid"] if node.gid is None else node.gid}
    return {"path": node.path, "type": node.type, "major": node.major, "minor": node.minor, "fileMode": node.mode, **owners}


def _rule(node: DeviceNode) -> dict[str, Any]:
    return {"allow": True, "type": node.type, "major": node.major, "minor": node.minor, "access": node.access}


def _mount(mount: DriverMount) -> dict[str, Any]:
    return {"destination": mount.destination, "type": mount.type, "source": mount.source, "options": list(mount.options)}


def _hook(hook: DriverHook) -> dict[str, Any]:
    timeout = {"timeout": hook.timeout_s} if hook.timeout_s else {}
    return {"path": hook.path, "args": list(hook.args or (hook.path,)), "env": list(hook.env or _HOOK_ENV), **timeout}
