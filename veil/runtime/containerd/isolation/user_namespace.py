"""Puts containers into a user namespace, whose root has no rights outside: changes their specification and mounts.

Such a container is in a user namespace, and its ids stand for others outside. For all containers these are the same: that keeps
them from the machine, not from one another. Containers that share a network are in the user namespace that it belongs to: nobody
else may enter it.

Layers and volumes are mounted with ids that fit (:mod:`veil.runtime.containerd.isolation.idmap`), below a directory of the
container's own; once runc has made the container, it has what it needs and the directory goes. On the disk a volume's files keep
the ids that they have inside. What a container writes to its own root has those outside.
"""

import json
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from veil.errors import ContainerFailed
from veil.runtime.containerd.isolation.idmap import can_map, mount_as_it_is, mount_mapped, mount_unlocked
from veil.runtime.containerd.isolation.proc_files import is_own
from veil.runtime.containerd.schema import message
from veil.runtime.containerd.spec import SHM, User
from veil.runtime.devices import NODE_TYPES, Devices
from veil.runtime.machine.mounts import bind, mount, unmount
from veil.runtime.machine.userns import FIRST, IDS, owner_of
from veil.runtime.ports import TERMINATION_LOG, ContainerSpec

_ANNOTATION = "veil.dev/mounts"
"""This annotation holds the directory, what is mounted in it as [source, whether its ids are mapped], and a shared network.
With devices it also has their nodes, and the files of their driver."""

_OWNER = "owner"
"""Where the user namespace of the container's network is mounted."""


def suits(spec: ContainerSpec, user: User) -> bool:
    """True if the container can run in a user namespace. Blocks for a moment. Raises OSError.

    Not with the machine's own network, whose low ports are for the machine's root, or one that belongs to the machine's root; nor
    with the machine's processes or shared memory, or a file system whose ids cannot be mapped. The operator gives all that.
    An image has one way out: it names a user or group beyond IDS, and then a user who is not root, and never will be.
    """
    return (
        spec.network != "host"
        and not (spec.host_pid or spec.host_ipc)
        and (user.uid == 0 or max(user.uid, user.gid, *user.additional_gids) < IDS)
        and all(can_map(mounted.source) for mounted in spec.mounts)
        and (spec.network == "none" or _has_owner(Path(spec.network)))
    )


def _has_owner(network: Path) -> bool:
    try:
        owner = owner_of(network)
    except OSError:
        return False  # runc says what is wrong with it
    if owner is None:
        return False
    os.close(owner)
    return True


def inside(plain: Mapping[str, Any], home: Path, devices: Devices | None = None) -> dict[str, Any]:
    """Returns the specification ``plain`` with a user namespace; ``home`` is where its mounts will be. Pure."""
    linux, sources = plain["linux"], list[tuple[str, bool]]()

    def staged(source: str, mapped: bool) -> str:
        sources.append((source, mapped))
        return str(home / str(len(sources) - 1))

    (network,) = (one.get("path", "") for one in linux["namespaces"] if one["type"] == "network")
    mounts, driver = [], list[str]()
    of_driver = {mounted.destination for mounted in devices.mounts} if devices else set()
    for one in plain["mounts"]:
        if one["type"] == "bind" and one["destination"] in of_driver:
            mounts.append({**one, "source": str(home / f"driver-{len(driver)}")})
            driver.append(one["source"])
        elif one["type"] == "bind" and not is_own(one):  # those are open to all, so their owner does not matter
            is_shared = one["destination"] == SHM and "rbind" not in one["options"]  # a tmpfs has mapped ids from Linux 6.3 on
            mounts.append({**one, "source": staged(one["source"], one["destination"] != TERMINATION_LOG and not is_shared)})
        else:
            mounts.append(one)
    for number, node in enumerate(linux["devices"]):
        options = ["bind", "nosuid", "noexec"]
        mounts.append({"destination": node["path"], "type": "bind", "source": str(home / f"node-{number}"), "options": options})
    staging: dict[str, Any] = {"home": str(home), "network": network, "sources": sources}
    staging |= {"nodes": linux["devices"], "driver": driver} if devices else {}
    ids = [{"containerID": 0, "hostID": FIRST, "size": IDS}]
    changed = {
        "namespaces": [*linux["namespaces"], {"type": "user"} | ({"path": str(home / _OWNER)} if network else {})],
        "uidMappings": ids,
        "gidMappings": ids,
        "devices": [],
        "sysctl": {
            key: _mapped_groups(value) if key.endswith("ping_group_range") else value for key, value in linux["sysctl"].items()
        },
    }
    return {
        **plain,
        "mounts": mounts,
        "linux": {**linux, **changed},
        "annotations": {**plain.get("annotations", {}), _ANNOTATION: json.dumps(staging)},
    }


def _mapped_groups(bounds: str) -> str:
    """The kernel refuses a range that ends beyond the namespace's groups."""
    return " ".join(str(min(int(word), IDS - 1)) if word.isdecimal() else word for word in bounds.split())


def root_outside(spec: Mapping[str, Any]) -> int:
    """Returns the id that the container's root has outside, by its specification."""
    return int(next((ids["hostID"] for ids in spec["linux"].get("uidMappings") or ()), 0))


def laid(spec: Mapping[str, Any], layers: Sequence[Any]) -> Sequence[Any]:
    """Mounts all that the container needs while it is made, and returns the mounts of its root.

    Blocks. Raises ContainerFailed. :func:`clear` ends it.
    """
    if not (first := root_outside(spec)):
        return layers
    found = json.loads(spec["annotations"][_ANNOTATION])
    home = Path(found["home"])
    try:
        clear(home)
        home.mkdir(parents=True, mode=0o700)
        mount(home, "tmpfs", "mode=0700")
        for number, (source, mapped) in enumerate(found["sources"]):
            _mount(Path(source), home / str(number), mapped=mapped)
        for number, source in enumerate(found.get("driver", ())):
            mount_unlocked(Path(source), _point_for(Path(source), home / f"driver-{number}"))
        for number, node in enumerate(found.get("nodes", ())):
            _make_node(node, home / f"node-{number}", first)
        if found["network"]:
            _mount_owner(Path(found["network"]), home / _OWNER)
        return [_root(one, home / "root", first) for one in layers]
    except OSError as error:
        clear(home)
        raise ContainerFailed(
            f"mount of {error.filename or home}: {error.strerror or error}", hint="check that the path exists"
        ) from error


def clear(home: Path) -> None:
    """Removes the mounts of :func:`laid`, also what a node that was killed left. Nothing there = done."""
    if home.exists():
        if home.is_mount():
            unmount(home)  # with all below it
        home.rmdir()


def _mount_owner(network: Path, point: Path) -> None:
    if (owner := owner_of(network)) is None:
        raise OSError(0, "it belongs to the machine's root", str(network))
    try:
        point.touch()
        bind(Path(f"/proc/self/fd/{owner}"), point)
    finally:
        os.close(owner)


def _mount(source: Path, point: Path, *, mapped: bool = True) -> None:
    (mount_mapped if mapped else mount_as_it_is)(source, _point_for(source, point))


def _point_for(source: Path, point: Path) -> Path:
    if source.is_dir():
        point.mkdir()
    else:
        point.touch()
    return point


def _make_node(node: Mapping[str, Any], path: Path, first: int) -> None:
    """Makes a device node with the container's ids. The machine's own would be closed to it, unless it is open to all."""
    os.mknod(path, NODE_TYPES[node["type"]], os.makedev(node["major"], node["minor"]))
    os.chown(path, *(first + min(node[owner], IDS - 1) for owner in ("uid", "gid")))
    path.chmod(node["fileMode"])


def _root(layers: Any, point: Path, first: int) -> Any:
    """A snapshot's mount with other ids: its lower layers are mapped, the upper one is the container's own."""
    if layers.type == "bind":
        _mount(Path(layers.source), point)
        return message("containerd.types.Mount")(type="bind", source=str(point), options=layers.options)
    options = dict(option.partition("=")[::2] for option in layers.options)
    lower = [Path(layer) for layer in options["lowerdir"].split(":")]
    common = Path(os.path.commonpath(lower))
    _mount(common, point)
    options["lowerdir"] = ":".join(str(point / layer.relative_to(common)) for layer in lower)
    if "upperdir" in options:
        _give(Path(options["upperdir"]), first)
    given = [f"{key}={value}" if value else key for key, value in options.items()]
    return message("containerd.types.Mount")(type=layers.type, source=layers.source, options=given)


def _give(upper: Path, first: int) -> None:
    """Its root belongs to whom the image says, in the container's ids. Done before = nothing to do."""
    found = upper.stat()
    ids = (found.st_uid, found.st_gid)
    if max(ids) < IDS:
        os.chown(upper, *(first + id for id in ids))
