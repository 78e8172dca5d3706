"""Asks NVIDIA's management library (NVML) what the machine's GPUs are, and which processes use them.

The library belongs to the driver and is loaded when the node looks, so that a driver that comes later is found.
Source: the NVML API reference, r535.
"""

import ctypes
import logging
from dataclasses import dataclass
from typing import Any

log = logging.getLogger(__name__)

LIBRARY = "libnvidia-ml.so.1"


@dataclass(frozen=True, slots=True, kw_only=True)
class NvidiaCard:
    """One card now. ``minor`` is the number of its device, ``pids`` are the processes that compute on it."""

    uuid: str
    name: str
    minor: int
    memory_bytes: int
    pids: tuple[int, ...] = ()


class NvmlAway(Exception):
    """The library is not there, or its driver is not."""


def read_nvml() -> list[NvidiaCard]:
    """Returns every GPU. Raises NvmlAway. Blocks for some milliseconds."""
    try:
        ctypes.CDLL(LIBRARY)  # first, because most machines have none, and the binding takes 2 MB
    except OSError as error:
        raise NvmlAway(f"{LIBRARY} is not there") from error
    nvml = _binding()
    try:
        nvml.nvmlInit()
        try:
            handles = [nvml.nvmlDeviceGetHandleByIndex(index) for index in range(nvml.nvmlDeviceGetCount())]
            return [gpu for gpu in map(_read_one, handles) if gpu is not None]
        finally:
            nvml.nvmlShutdown()
    except nvml.NVMLError as error:
        raise NvmlAway(f"NVML says: {error}") from error


def _read_one(handle: Any) -> NvidiaCard | None:
    """Returns one card; None if it has failed, because it has fallen off the bus or hangs."""
    nvml = _binding()
    try:
        memory = nvml.nvmlDeviceGetMemoryInfo(handle)
        return NvidiaCard(
            uuid=_text(nvml.nvmlDeviceGetUUID(handle)),
            name=_text(nvml.nvmlDeviceGetName(handle)),
            minor=int(nvml.nvmlDeviceGetMinorNumber(handle)),
            memory_bytes=int(memory.total),
            pids=_pids(handle),
        )
    except nvml.NVMLError as error:
        log.warning("a GPU does not answer and is not offered: %s", error)
        return None


def _pids(handle: Any) -> tuple[int, ...]:
    """Returns the processes that compute on a GPU. Older drivers have only the second version of this call."""
    nvml = _binding()
    try:
        processes = nvml.nvmlDeviceGetComputeRunningProcesses_v3(handle)
    except nvml.NVMLError_FunctionNotFound:
        processes = nvml.nvmlDeviceGetComputeRunningProcesses_v2(handle)
    return tuple(int(process.pid) for process in processes)


def _binding() -> Any:
    """Returns NVIDIA's module, which has no types. It loads the library only when it is initialised."""
    import pynvml

    return pynvml


def _text(value: str | bytes) -> str:
    return value.decode() if isinstance(value, bytes) else value
