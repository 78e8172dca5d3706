"""Makes and reads the record that containerd has of a container, together with the container's task.

The record also carries what containerd does not remember: where the logs go, when the task ran, how much CPU it may have.
"""

import json
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from veil.host.runtime.classes import RUNC_SHIM, RuntimeClass
from veil.host.runtime.containerd.schema import message
from veil.host.runtime.containerd.tasks import Task
from veil.host.runtime.machine.cgroups import CgroupLimits
from veil.host.runtime.ports import Container, ContainerState

_OWN = "veil.dev/runtime."
STARTED, STDOUT, STDERR, CHAIN, MANIFEST, EMPTY, CPU_MILLI, STOP_SIGNAL, CLASS = (
    _OWN + name for name in ("started", "stdout", "stderr", "chain", "manifest", "empty", "cpu-milli", "stop-signal", "class")
)
"""These labels on the record are the driver's own; its list leaves them out. ``EMPTY`` names the labels without a value:
containerd drops those.
"""

CPU_REQUEST_MILLI = _OWN + "cpu-request-milli"
"""This label has the weight of a container without a limit of CPU."""

MEMORY_REQUEST_BYTES = _OWN + "memory-request-bytes"
"""This label has the memory that is reserved for a container without a limit. Newer kernels keep no such figure in cgroup v1."""

LAYER = _OWN + "layer"
"""This label names the directory of a writable layer that is not in the container's snapshot."""

SHARES_IN, PROCESSES_OF, STDIN = (_OWN + name for name in ("shares-in", "processes-of", "stdin"))
"""These labels have the specification's fields of the same names."""

ENDED = _OWN + "ended"
"""This label says how a run ended whose task was released. It counts only for the start that it names."""

_RUNC_OPTIONS = "containerd.runc.v1.Options"


def record_of(**fields: Any) -> Any:
    return message("containerd.services.containers.v1.Container")(**fields)


def runtime_of(runs: RuntimeClass, runc_root: Path | None) -> Any:
    """Returns what containerd runs a container with. ``runc_root`` keeps instances on one machine apart."""
    options = None
    if runs.shim == RUNC_SHIM:
        options = runc_options(root=str(runc_root) if runc_root else "", binary_name=runs.program)
    return message("containerd.services.containers.v1.Container.Runtime")(name=runs.shim, options=options)


def runc_options(**fields: Any) -> Any:
    """Returns options as runc's shim takes them."""
    options = message(_RUNC_OPTIONS)(**fields)
    return message("google.protobuf.Any")(type_url=_RUNC_OPTIONS, value=options.SerializeToString())


def with_owner(runtime: Any, owner: int) -> Any:
    """Returns the shim's options for a task whose output belongs to ``owner``; None unless ``runtime`` names runc's shim.

    runc makes no keyring: the kernel allows a user other than root only 200, and still counts those of the last minutes.
    Containers cannot use any (:mod:`veil.host.runtime.containerd.isolation.seccomp`).
    """
    if runtime.name != RUNC_SHIM:
        return None
    options = message(_RUNC_OPTIONS).FromString(runtime.options.value)
    kept = {"root": options.root, "binary_name": options.binary_name}
    return runc_options(**kept, io_uid=owner, io_gid=owner, no_new_keyring=int(not options.binary_name))


def view(record: Any, task: Task | None) -> Container:
    """Returns what record and task say of a container. One that was started and has no task is UNKNOWN: its end was not seen."""
    started = record.labels.get(STARTED, "")
    if task is None and (end := json.loads(record.labels.get(ENDED, "{}")).get(started)):
        exit_code, finished_s, out_of_memory = end
        released = Task(id=record.id, state=ContainerState.EXITED, pid=0, exit_code=exit_code, finished_s=finished_s)
        return replace(view(record, released), out_of_memory=out_of_memory)
    state = task.state if task is not None else ContainerState.UNKNOWN if started else ContainerState.CREATED
    if state is ContainerState.EXITED and not started:  # its task was killed before anything of the image ran
        state = ContainerState.CREATED
    ended_task = task if task is not None and state is ContainerState.EXITED else None
    return Container(
        id=record.id,
        state=state,
        pid=task.pid if task is not None and state is ContainerState.RUNNING else 0,
        exit_code=ended_task.exit_code if ended_task is not None else None,
        started_s=float(started or 0),
        finished_s=ended_task.finished_s if ended_task is not None else 0.0,
        image=record.image,
        manifest=record.labels.get(MANIFEST, ""),
        labels=_labels(record.labels),
    )


def end_label(record: Any, ended: Container) -> dict[str, str]:
    """Returns the label from which :func:`view` reads the container's end once its task is gone."""
    return {ENDED: json.dumps({record.labels[STARTED]: (ended.exit_code, ended.finished_s, ended.out_of_memory)})}


def _labels(labels: Mapping[str, str]) -> dict[str, str]:
    empty = dict.fromkeys(filter(None, labels.get(EMPTY, "").split(",")), "")
    return empty | {key: value for key, value in labels.items() if not key.startswith(_OWN)}


def limits_of(record: Any) -> tuple[str, CgroupLimits]:
    """Returns a container's cgroup, and the limits that it should have."""
    linux = json.loads(record.spec.value).get("linux", {})
    memory_bytes, pids = (linux.get("resources", {}).get(kind, {}).get("limit", 0) for kind in ("memory", "pids"))
    cpu_milli = int(record.labels.get(CPU_MILLI, "") or 0)
    return linux.get("cgroupsPath", ""), CgroupLimits(memory_bytes=memory_bytes, pids=pids, cpu_milli=cpu_milli)
