"""Keeps a guest that 0.9.0 made outside the user namespace from starting again."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Any

from veil.errors import ContainerFailed
from veil.host.runtime.containerd.isolation.idmap import can_map
from veil.host.runtime.containerd.isolation.proc_files import is_own
from veil.host.runtime.containerd.isolation.user_namespace import has_owner, root_outside
from veil.host.runtime.machine.userns import IDS, LOW_IDS
from veil.host.runtime.ports import TERMINATION_LOG


def check_outside(specs: Sequence[Mapping[str, Any]]) -> None:
    """Refuses a guest that has the machine's users by its tenant's choice, as 0.9.0 allowed. Blocks. Raises ContainerFailed.

    The first specification is the guest's, and each container joins the processes of the next.
    """
    network = _namespace_paths(specs[-1]).get("network")
    if network is None or (network and not has_owner(Path(network))):
        return
    outside = list(takewhile(lambda spec: not root_outside(spec), specs))
    if any(map(_has_grant, outside)):
        return
    user = specs[-1]["process"]["user"]
    has_high_id = user["uid"] != 0 and max(user["uid"], user["gid"], *user["additionalGids"]) >= LOW_IDS
    if has_high_id or len(outside) < len(specs):  # otherwise the machine had no user namespaces when the last one was made
        raise ContainerFailed(
            "it would have the machine's own users, because a container of this Pod was made outside the user namespace",
            hint=f"delete the Pod: a new one has all IDs up to {IDS - 1}",
        )


def _namespace_paths(spec: Mapping[str, Any]) -> dict[str, str]:
    return {namespace["type"]: namespace.get("path", "") for namespace in spec["linux"]["namespaces"]}


def _has_grant(spec: Mapping[str, Any]) -> bool:
    """True if a container has the machine's processes or shared memory, or a file system that cannot map ids."""
    if not {"pid", "ipc"} <= _namespace_paths(spec).keys():
        return True
    for entry in spec["mounts"]:
        if entry["type"] != "bind" or is_own(entry) or entry["destination"] == TERMINATION_LOG:
            continue
        with suppress(OSError):  # a source that cannot be tried grants nothing
            if not can_map(Path(entry["source"])):
                return True
    return False
