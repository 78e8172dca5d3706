"""Runs containers in a user namespace, whose root has no rights on the machine. It rewrites their specification and mounts.

The ids inside map to other ids outside. All containers have the same mapping, so it keeps them from the machine, and not from one
another. Containers that share a network join the user namespace that owns it, because no other may enter that network.

Layers and volumes are mounted with mapped ids (:mod:`veil.host.runtime.containerd.isolation.idmap`) below a staging directory,
the container's ``home``. That directory is removed once runc has made the container. On the disk, a volume's files keep the ids
that they have inside. What a container writes to its own root has the ids of the outside.
"""

import json
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.errors import ContainerFailed
from veil.host.runtime.containerd.isolation.idmap import can_map, mount_as_it_is, mount_mapped, mount_unlocked
from veil.host.runtime.containerd.isolation.proc_files import is_own
from veil.host.runtime.containerd.schema import message
from veil.host.runtime.containerd.spec import SHM, User
from veil.host.runtime.devices import NODE_TYPES, Devices
from veil.host.runtime.machine.mounts import bind, mount, unmount
from veil.host.runtime.machine.userns import IDS, LOW_IDS, RANGES, IdRange, id_outside, opened_owner, owner_of, ranges_of
from veil.host.runtime.ports import TERMINATION_LOG, ContainerSpec

_ANNOTATION = "veil.dev/mounts"
"""This annotation tells :func:`stage_mounts` what to mount, as JSON.

It has the staging directory, each mount as [source, whether its ids are mapped], and the shared network. With devices it also has
their nodes, and the files of their driver.
"""

_PING_GROUPS = "net.ipv4.ping_group_range"

_OWNER = "owner"
"""Where the user namespace of the container's network is mounted."""


def suits(spec: ContainerSpec, user: User) -> bool:
    """True if the container can run in a user namespace. Blocks for a moment. Raises OSError, ContainerFailed.

    It cannot with the machine's own network, whose low ports are for the machine's root, or with a network that belongs to the
    machine's root. Nor can it with the machine's processes or shared memory, or with a file system whose ids cannot be mapped.
    A guest runs outside only for what the operator has granted.
    """
    if spec.network == "host" or spec.host_pid or spec.host_ipc:
        return False
    unmapped = [mounted for mounted in spec.mounts if not can_map(mounted.source)]
    if unmapped and spec.guest and not any(mounted.is_granted for mounted in unmapped):
        raise ContainerFailed(
            f"the node's file system for {unmapped[0].destination} cannot map IDs into a user namespace",
            hint="ask its operator to keep the node's directory on ext4, XFS or Btrfs",
        )
    if unmapped:
        return False
    if spec.network == "none":
        return True
    if not has_owner(Path(spec.network)):
        return False
    highest = max(user.uid, user.gid, *user.additional_gids)
    if spec.guest or user.uid == 0 or highest < LOW_IDS:
        return True
    return highest <= _last_id(_ranges_in(spec.network))  # the owner's Pod of release 0.9.0 goes on as it began


def has_owner(network: Path) -> bool:
    """True if a user namespace other than the machine's owns the network namespace, or if that cannot be found out."""
    try:
        owner = owner_of(network)
    except OSError:
        return True  # its start says what is wrong; a tenant can end the process whose network it joins
    if owner is None:
        return False
    os.close(owner)
    return True


def with_user_namespace(plain: Mapping[str, Any], home: Path, devices: Devices | None = None) -> dict[str, Any]:
    """Returns the specification ``plain`` with a user namespace; ``home`` is where its mounts will be. Pure."""
    linux = plain["linux"]
    sources = list[tuple[str, bool]]()

    def stage(source: str, mapped: bool) -> str:
        sources.append((source, mapped))
        return str(home / str(len(sources) - 1))

    (network,) = (namespace.get("path", "") for namespace in linux["namespaces"] if namespace["type"] == "network")
    mounts = []
    driver = list[str]()
    driver_destinations = {mounted.destination for mounted in devices.mounts} if devices else set()
    for entry in plain["mounts"]:
        if entry["type"] == "bind" and entry["destination"] in driver_destinations:
            mounts.append({**entry, "source": str(home / f"driver-{len(driver)}")})
            driver.append(entry["source"])
        elif entry["type"] == "bind" and not is_own(entry):  # Veil's own files of /proc are open to all, whatever their owner
            # Shared memory is not mapped: a tmpfs supports that only from Linux 6.3 on.
            is_shared = entry["destination"] == SHM and "rbind" not in entry["options"]
            is_mapped = entry["destination"] != TERMINATION_LOG and not is_shared
            mounts.append({**entry, "source": stage(entry["source"], is_mapped)})
        else:
            mounts.append(entry)
    for number, node in enumerate(linux["devices"]):
        options = ["bind", "nosuid", "noexec"]
        mounts.append({"destination": node["path"], "type": "bind", "source": str(home / f"node-{number}"), "options": options})
    staging: dict[str, Any] = {"home": str(home), "network": network, "sources": sources}
    staging |= {"nodes": linux["devices"], "driver": driver} if devices else {}
    changed = {
        "namespaces": [*linux["namespaces"], {"type": "user"} | ({"path": str(home / _OWNER)} if network else {})],
        "devices": [],
        **_id_settings(linux, RANGES),
    }
    return {
        **plain,
        "mounts": mounts,
        "linux": {**linux, **changed},
        "annotations": {**plain.get("annotations", {}), _ANNOTATION: json.dumps(staging)},
    }


def with_networks_ids(spec: dict[str, Any]) -> dict[str, Any]:
    """Returns the specification with the ids of the user namespace that it joins. Blocks. Raises ContainerFailed.

    Either of the two can be of release 0.9.0, and newer versions of runc refuse a difference.
    """
    network = json.loads(spec["annotations"][_ANNOTATION])["network"] if root_outside(spec) else ""
    if not network:
        return spec
    ranges = _ranges_in(network)
    user = spec["process"]["user"]
    highest = max(user["uid"], user["gid"], *user["additionalGids"])
    if highest > _last_id(ranges):
        raise ContainerFailed(
            f"the ID {highest} is above {_last_id(ranges)}, the last one in this Pod's user namespace",
            hint=f"delete the Pod: a new one has all IDs up to {IDS - 1}",
        )
    return {**spec, "linux": spec["linux"] | _id_settings(spec["linux"], ranges)}


def _ranges_in(network: str) -> list[IdRange]:
    try:
        return ranges_of(Path(network))
    except OSError as error:
        raise ContainerFailed(f"network {network}: {error.strerror or error}", hint="check that the path exists") from error


def _last_id(ranges: Sequence[IdRange]) -> int:
    return sum(ids.size for ids in ranges) - 1


def _id_settings(linux: Mapping[str, Any], ranges: Sequence[IdRange]) -> dict[str, Any]:
    """Returns the fields of ``linux`` that depend on the ids. The kernel refuses a range of groups beyond the last one."""
    mappings = [{"containerID": ids.inside, "hostID": ids.outside, "size": ids.size} for ids in ranges]
    sysctl = dict(linux["sysctl"])
    if _PING_GROUPS in sysctl:
        bounds = sysctl[_PING_GROUPS].split()
        sysctl[_PING_GROUPS] = " ".join(str(min(int(word), _last_id(ranges))) if word.isdecimal() else word for word in bounds)
    return {"uidMappings": mappings, "gidMappings": mappings, "sysctl": sysctl}


def root_outside(spec: Mapping[str, Any]) -> int:
    """Returns the id that the container's root has outside, by its specification."""
    return int(next((ids["hostID"] for ids in spec["linux"].get("uidMappings") or ()), 0))


def stage_mounts(spec: Mapping[str, Any], layers: Sequence[Any]) -> Sequence[Any]:
    """Mounts all that the container needs while runc makes it, and returns the mounts of its root.

    Blocks. Raises ContainerFailed. :func:`clear` removes the mounts again.
    """
    if not (root_id := root_outside(spec)):
        return layers
    staging = json.loads(spec["annotations"][_ANNOTATION])
    home = Path(staging["home"])
    try:
        clear(home)
        home.mkdir(parents=True, mode=0o700)
        mount(home, "tmpfs", "mode=0700")
        for number, (source, mapped) in enumerate(staging["sources"]):
            _mount(Path(source), home / str(number), mapped=mapped)
        for number, source in enumerate(staging.get("driver", ())):
            mount_unlocked(Path(source), _point_for(Path(source), home / f"driver-{number}"))
        for number, node in enumerate(staging.get("nodes", ())):
            _make_node(node, home / f"node-{number}")
        if staging["network"]:
            _mount_owner(Path(staging["network"]), home / _OWNER)
        return [_mount_root(layer, home / "root", root_id) for layer in layers]
    except OSError as error:
        clear(home)
        raise ContainerFailed(
            f"mount of {error.filename or home}: {error.strerror or error}", hint="check that the path exists"
        ) from error


def clear(home: Path) -> None:
    """Removes the mounts of :func:`stage_mounts`, also those that a killed node has left. Does nothing if there are none."""
    if presence.exists(home):
        if presence.is_mount(home):
            unmount(home)  # with all below it
        home.rmdir()


def _mount_owner(network: Path, point: Path) -> None:
    with opened_owner(network) as owner:
        point.touch()
        bind(owner, point)


def _mount(source: Path, point: Path, *, mapped: bool = True) -> None:
    (mount_mapped if mapped else mount_as_it_is)(source, _point_for(source, point))


def _point_for(source: Path, point: Path) -> Path:
    if presence.is_dir(source):
        point.mkdir()
    else:
        point.touch()
    return point


def _make_node(node: Mapping[str, Any], path: Path) -> None:
    """Makes a device node with the container's ids. The machine's own would be closed to it, unless it is open to all."""
    os.mknod(path, NODE_TYPES[node["type"]], os.makedev(node["major"], node["minor"]))
    os.chown(path, *(id_outside(min(node[owner], IDS - 1)) for owner in ("uid", "gid")))
    path.chmod(node["fileMode"])


def _mount_root(layers: Any, point: Path, root_id: int) -> Any:
    """Returns a snapshot's mount for the user namespace: its lower layers are mapped, and the container owns the upper one."""
    if layers.type == "bind":
        _mount(Path(layers.source), point)
        return message("containerd.types.Mount")(type="bind", source=str(point), options=layers.options)
    options = dict(option.partition("=")[::2] for option in layers.options)
    lower = [Path(layer) for layer in options["lowerdir"].split(":")]
    common = Path(os.path.commonpath(lower))
    _mount(common, point)
    options["lowerdir"] = ":".join(str(point / layer.relative_to(common)) for layer in lower)
    if "upperdir" in options:
        _chown_upper(Path(options["upperdir"]), root_id)
    option_texts = [f"{key}={value}" if value else key for key, value in options.items()]
    return message("containerd.types.Mount")(type=layers.type, source=layers.source, options=option_texts)


def _chown_upper(upper: Path, root_id: int) -> None:
    """Shifts the owner of the upper layer's directory into the container's ids, unless that is done already."""
    stat = upper.stat()
    ids = (stat.st_uid, stat.st_gid)
    if max(ids) < LOW_IDS:
        os.chown(upper, *(root_id + id for id in ids))
