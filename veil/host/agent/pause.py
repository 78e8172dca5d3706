"""Provides the first process of a shared process namespace, which reaps orphans and outlasts the containers' restarts.

The other containers see that process, so it runs in a container like theirs. It has the image of one of them, and runs the
machine's catatonit, a static program: no node has to fetch an image for it.
"""

import os
import shutil
from dataclasses import replace
from pathlib import Path

from veil.errors import ContainerFailed
from veil.host.agent.plan.keys import LABEL_CONTAINER, LABEL_EPHEMERAL, PAUSE
from veil.host.runtime.isolation import VISIBLE_GPUS
from veil.host.runtime.ports import ContainerSpec, JoiningRuntime, Mount, Runtime

PROGRAM = "catatonit"
MEMORY_BYTES = 32 << 20
"""runc needs some 10 MiB to start anything."""

_INSIDE = "/dev/pause"


def can_pause(runtime: Runtime) -> bool:
    """True if this machine can give an Instance a shared process namespace."""
    return isinstance(runtime, JoiningRuntime) and shutil.which(PROGRAM) is not None


def pause_for(joining: ContainerSpec, directory: Path, layer: Path | None) -> ContainerSpec:
    """Returns the container whose processes ``joining`` shares. Blocks. Raises ContainerFailed, OSError.

    It copies the program to ``directory``: a mount of the original would show a guest the machine's disk.
    """
    if (program := shutil.which(PROGRAM)) is None:
        raise ContainerFailed(
            f"this node lacks {PROGRAM}, which shareProcessNamespace needs", hint="ask its operator to install it"
        )
    directory.mkdir(parents=True, exist_ok=True)
    (copy := directory / PROGRAM).unlink(missing_ok=True)
    shutil.copy(program, copy)
    return replace(
        joining,
        id=joining.processes_of,
        processes_of="",
        command=(_INSIDE, "-P"),
        args=(),
        env={VISIBLE_GPUS: "void"},
        workdir="/",
        user="65535:65535",
        groups=(),
        capabilities=(),
        read_only_root=True,
        memory_bytes=MEMORY_BYTES,
        layer=layer,
        mounts=(Mount(source=copy, destination=_INSIDE, read_only=True),),
        stdin=False,
        tty=False,
        stdout=Path(os.devnull),
        stderr=Path(os.devnull),
        last_words=None,
        labels={name: value for name, value in joining.labels.items() if name != LABEL_EPHEMERAL} | {LABEL_CONTAINER: PAUSE},
    )
