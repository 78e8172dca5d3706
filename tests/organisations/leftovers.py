"""What is left of a machine, or of a node on it: processes, mounts, files in the folders that the kernel has for containers."""

from pathlib import Path

import psutil

from veil.host.runtime.machine.detached import ProcessId, identify
from veil.host.runtime.machine.mounts import mounts


def left_behind(directory: Path, *, besides: ProcessId | None = None) -> list[str]:
    """Whatever names ``directory``. ``besides``: the machine's own containerd, which may go on."""
    processes = [
        f"process {process.pid}: {' '.join(process.info['cmdline'])}"
        for process in psutil.process_iter(["cmdline"])
        if f"{directory}/" in " ".join(process.info["cmdline"] or ()) and identify(process.pid) != besides
    ]
    mounted = [f"mount {point}" for point, _ in mounts() if directory in point.parents]
    return [*processes, *mounted]
