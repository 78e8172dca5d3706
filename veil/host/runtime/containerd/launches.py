"""Keeps a container's variables and arguments, which can hold Secrets, out of containerd's files.

containerd writes a container's record into ``meta.db``, and copies its specification into the task's bundle. So the record has
the variables and arguments only sealed, and the complete specification is kept in memory. A task names a launcher as its shim
(``runtime_path``, since containerd 1.6), which links the bundle to that specification and then becomes the real shim.
A guest's shim starts through :mod:`veil.host.runtime.containerd.isolation.trap`.
"""

import base64
import json
import shlex
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.durable import replacing
from veil.base.identity import DiskKey
from veil.errors import ContainerFailed, PreparationFailed
from veil.host.runtime.machine.mounts import mount, unmount

_SEALED = "veil.dev/process"
"""This annotation holds the sealed fields. The containers that 0.8.0 made have none."""

_LAUNCHER = """\
#!/bin/sh
shim=${0##*/} spec=${0%/*}/specs/${PWD##*/}
if [ -f "$spec" ] && [ -f config.json ]; then ln -sf "$spec" config.json || exit; fi
# containerd looks for a shim in its PATH, and then beside itself.
command -v "$shim" >/dev/null || shim=$(dirname "$(readlink /proc/$PPID/exe)")/$shim
# The shim writes the variables of each exec into a file there, or else in /tmp.
export XDG_RUNTIME_DIR=/run
# The last argument is the action. Cleaning up after a shim must work without an answerer.
for action; do :; done
if [ -f "$spec+trap" ] && [ "$action" != delete ]; then . "$spec+trap"; fi
exec "$shim" "$@"
"""

_UNLINK = '[ -L config.json ] && rm config.json && umask 022 && cat "$0" >config.json'
"""This script replaces the bundle's link with the sealed specification.

The hooks of a device's driver read the bundle as the container's root, which cannot follow the link.
"""


class Launches:
    """Keeps the specifications of one namespace's tasks below ``home``. Without a ``key`` it seals nothing. Its methods block."""

    def __init__(self, home: Path, key: DiskKey | None) -> None:
        self._home = home.absolute()
        self._specs = self._home / "specs"
        self._key = key
        self._lock = threading.Lock()

    def sealed(self, spec: dict[str, Any]) -> dict[str, Any]:
        """Returns a specification for the record. runc refuses it as it is, so nothing starts without its variables."""
        if self._key is None:
            return spec
        process = dict(spec["process"])
        hidden = json.dumps({field: process.pop(field) for field in ("args", "env")}).encode()
        annotations = {**spec.get("annotations", {}), _SEALED: base64.b64encode(self._key.seal(hidden)).decode()}
        return {**spec, "process": process, "annotations": annotations}

    def prepare(self, id: str, spec: Mapping[str, Any], shim: str, trap: Sequence[str]) -> str:
        """Unseals a record's specification for a new task, and returns its launcher; empty if it needs none.

        The launcher puts the command ``trap``, which may be empty, in front of the shim. Raises ContainerFailed, ConfigInvalid.
        """
        annotations = dict(spec.get("annotations", {}))
        if _SEALED not in annotations:
            assert not trap, "only a driver with the key makes guests"
            return ""
        assert self._key is not None, "only a driver with the key starts a sealed container"
        process = spec["process"] | json.loads(self._key.open(base64.b64decode(annotations.pop(_SEALED))))
        launcher = self._home / "-".join(["containerd-shim", *shim.split(".")[-2:]])
        try:
            with self._lock:
                if not presence.exists(self._specs):
                    self._home.mkdir(parents=True, exist_ok=True)
                    mount(self._home, "ramfs", "mode=0700")  # it is never swapped, and /run may forbid programs
                    self._specs.mkdir()
                if not presence.exists(launcher) or launcher.read_bytes() != _LAUNCHER.encode():
                    with replacing(launcher, mode=0o700) as file:  # containerd may be running the launcher of another version
                        file.write(_LAUNCHER.encode())
                (self._specs / f"{id}+trap").write_text(f'exec {shlex.join(trap)} "$shim" "$@"\n')
                opened = {**spec, "process": process, "annotations": annotations}
                (self._specs / id).write_text(json.dumps(opened | self._hooks(id, spec)))
        except OSError as error:
            raise PreparationFailed(
                f"its launcher cannot be written: {error.strerror}", hint="run `veil doctor` on the node"
            ) from error
        return str(launcher)

    def _hooks(self, id: str, sealed: Mapping[str, Any]) -> dict[str, Any]:
        """Returns the container's hooks behind one that runs _UNLINK in the bundle; nothing if it has none."""
        if not (hooks := sealed.get("hooks")):
            return {}
        (copy := self._specs / f"{id}+sealed").write_text(json.dumps(sealed))
        first = {"path": "/bin/sh", "args": ["sh", "-c", _UNLINK, str(copy)], "env": ["PATH=/usr/bin:/bin"]}
        return {"hooks": hooks | {"createRuntime": [first, *hooks.get("createRuntime", ())]}}

    def process_of(self, id: str, spec: Mapping[str, Any]) -> dict[str, Any]:
        """Returns the ``process`` of a running container, with its variables and arguments.

        It needs no key. Raises ContainerFailed.
        """
        if _SEALED in spec.get("annotations", {}):
            try:
                spec = json.loads((self._specs / id).read_bytes())
            except (OSError, ValueError) as error:
                raise ContainerFailed(f"the variables of container {id} are gone", hint="restart it") from error
        return dict(spec["process"])

    def forget(self, id: str) -> None:
        for name in (id, f"{id}+sealed", f"{id}+trap"):
            (self._specs / name).unlink(missing_ok=True)

    def close(self) -> None:
        """Unmounts the directory if no container is left. A driver without the key leaves that to the node's driver."""
        with self._lock:
            if self._key is not None and presence.exists(self._specs) and not any(self._specs.iterdir()):
                unmount(self._home)
