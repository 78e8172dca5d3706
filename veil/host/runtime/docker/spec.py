"""Turns a ContainerSpec into the body of a create request, and what is inspected into a Container."""

import contextlib
from collections.abc import Mapping
from typing import Any

from veil.errors import ContainerFailed
from veil.host.runtime.devices import Devices
from veil.host.runtime.docker.timestamps import NS_PER_S, nanoseconds
from veil.host.runtime.images.reference import parse_reference
from veil.host.runtime.isolation import (
    CAPABILITIES,
    CPU_PERIOD_US,
    MAX_HOSTNAME_CHARS,
    PIDS_DEFAULT,
    cpu_quota_us,
    cpu_shares,
    oom_score,
)
from veil.host.runtime.ports import BRIDGE, Container, ContainerSpec, ContainerState, PortMapping

OWN = "veil.dev/runtime."
NAMESPACE, ID, IMAGE, MANIFEST, STDOUT, STDERR = (
    OWN + name for name in ("namespace", "id", "image", "manifest", "stdout", "stderr")
)
"""These labels are the driver's own; its list leaves them out."""

_STATES = {
    "created": ContainerState.CREATED,
    "configured": ContainerState.CREATED,
    "initialized": ContainerState.CREATED,
    "running": ContainerState.RUNNING,
    "paused": ContainerState.RUNNING,
    "restarting": ContainerState.RUNNING,
    "stopping": ContainerState.RUNNING,
    "exited": ContainerState.EXITED,
    "stopped": ContainerState.EXITED,
}
"""This includes podman's states. Any other state (dead, removing) says nothing of how the process ended."""

_KEPT_BY_THE_DAEMON = {"Type": "json-file", "Config": {"max-size": "10m", "max-file": "2"}}
"""The daemon keeps little output: the node copies it at once, so it only has to last through a restart of the node."""


def create_body(spec: ContainerSpec, namespace: str, manifest: str = "", *, has_cdi: bool = False) -> dict[str, Any]:
    """Returns the body of a create request; ``manifest`` is what the image's name stands for now.

    Raises ContainerFailed for a network of an unknown kind.
    """
    if spec.network not in ("none", "host", BRIDGE):
        raise ContainerFailed(f"container {spec.id}: no network {spec.network!r}", hint="use none, host or bridge, or containerd")
    own_labels = {NAMESPACE: namespace, ID: spec.id, IMAGE: spec.image, MANIFEST: manifest}
    own_labels |= {STDOUT: str(spec.stdout), STDERR: str(spec.stderr)}
    body: dict[str, Any] = {
        "Image": str(parse_reference(spec.image)),
        "Hostname": (spec.hostname or spec.id)[:MAX_HOSTNAME_CHARS] if spec.network != "host" else "",
        "Env": [f"{key}={value}" for key, value in spec.env.items()],
        "Labels": {**spec.labels, **own_labels},
        "User": spec.user,
        "HostConfig": {
            "NetworkMode": spec.network,
            "PidMode": "host" if spec.host_pid else "",
            "IpcMode": "host" if spec.host_ipc else "",
            "ReadonlyRootfs": spec.read_only_root,
            "CapDrop": ["ALL"],
            "CapAdd": [name.removeprefix("CAP_") for name in (CAPABILITIES if spec.capabilities is None else spec.capabilities)],
            "GroupAdd": [str(group) for group in spec.groups],
            "SecurityOpt": ["no-new-privileges"],
            "OomScoreAdj": oom_score(spec.memory_bytes, spec.memory_request_bytes),
            "CpuShares": cpu_shares(spec.cpu_milli or spec.cpu_request_milli),
            "Ulimits": [{"Name": "core", "Soft": 0, "Hard": 0}],
            "RestartPolicy": {"Name": "no"},
            "LogConfig": _KEPT_BY_THE_DAEMON,
            "Mounts": [
                {"Type": "bind", "Source": str(mount.source), "Target": mount.destination, "ReadOnly": mount.read_only}
                | ({"BindOptions": {"Propagation": "rslave"}} if mount.follows else {})
                for mount in spec.all_mounts
            ],
            **_devices(spec.devices or Devices(), has_cdi=has_cdi),
            **limits(spec.cpu_milli, spec.memory_bytes, spec.pids or PIDS_DEFAULT),
        },
    }
    if spec.network == BRIDGE:
        body["HostConfig"]["PortBindings"] = {_port(port): [{"HostPort": str(port.host_port)}] for port in spec.ports}
        body["ExposedPorts"] = {_port(port): {} for port in spec.ports}
    if spec.sysctls:
        body["HostConfig"]["Sysctls"] = dict(spec.sysctls)
    if spec.command:
        body["Entrypoint"] = list(spec.command)
    if spec.args:
        body["Cmd"] = list(spec.args)
    if spec.workdir:
        body["WorkingDir"] = spec.workdir
    return body


def _devices(devices: Devices, *, has_cdi: bool) -> dict[str, Any]:
    """Returns the request's fields for devices.

    A daemon that reads CDI files applies them itself. Any other gets the device nodes alone, because it runs no hooks.
    """
    if has_cdi and devices.names:
        return {"DeviceRequests": [{"Driver": "cdi", "DeviceIDs": list(devices.names)}]}
    nodes = [
        {"PathOnHost": node.source, "PathInContainer": node.path, "CgroupPermissions": node.access} for node in devices.nodes
    ]
    return {"Devices": nodes}


def _port(port: PortMapping) -> str:
    return f"{port.container_port}/{port.protocol}"


def limits(cpu_milli: int, memory_bytes: int, pids: int) -> dict[str, int]:
    """Returns the API's fields for limits; 0 leaves a limit out.

    Swap is not limited, or no smaller memory limit could be set later.
    """
    fields: dict[str, int] = {}
    if cpu_milli:
        fields |= {"CpuPeriod": CPU_PERIOD_US, "CpuQuota": cpu_quota_us(cpu_milli), "CpuShares": cpu_shares(cpu_milli)}
    if memory_bytes:
        fields |= {"Memory": memory_bytes, "MemorySwap": -1}
    if pids:
        fields["PidsLimit"] = pids
    return fields


def view(inspected: Mapping[str, Any]) -> Container:
    """Returns what the daemon says of one container."""
    status = inspected["State"]
    labels = inspected["Config"].get("Labels") or {}
    state = _STATES.get(status["Status"], ContainerState.UNKNOWN)
    has_ended = state is ContainerState.EXITED
    return Container(
        id=labels[ID],
        state=state,
        pid=int(status.get("Pid") or 0) if state is ContainerState.RUNNING else 0,
        exit_code=int(status["ExitCode"]) if has_ended else None,
        out_of_memory=has_ended and bool(status["ExitCode"] and status.get("OOMKilled")),
        started_s=_seconds(status.get("StartedAt")),
        finished_s=_seconds(status.get("FinishedAt")) if has_ended else 0.0,
        image=labels.get(IMAGE, ""),
        manifest=labels.get(MANIFEST, ""),
        labels={key: value for key, value in labels.items() if not key.startswith(OWN)},
    )


def _seconds(text: str | None) -> float:
    with contextlib.suppress(ValueError, OverflowError):
        return nanoseconds(text or "") / NS_PER_S
    return 0.0
