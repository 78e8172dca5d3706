"""Says what a node's runtimes show guests of the machine, for `veil lend` and `veil doctor`."""

from itertools import dropwhile
from pathlib import Path

from veil.base.settings.node import NodeSettings
from veil.host.runtime.classes import RUNC, RUNC_SHIM
from veil.host.runtime.containerd.isolation.answers import GUESTS_READ

_PAGE = "docs/concepts/your-machine.md"


def exposures(settings: NodeSettings) -> dict[str, tuple[str, str] | None]:
    """Returns a warning and its next step for each runtime class that the node offers; None for a class that runc runs."""
    if settings.runtime != "containerd":
        message = f"with the runtime {settings.runtime}, guests read their machine's memory, load and disk"
        return {RUNC: (message, f"lend from a node with containerd to hide them: see {_PAGE}")}
    # The classes are listed from the weakest on, and the node offers none before ``runtime_least``.
    offered = dropwhile(lambda entry: settings.runtime_least not in ("", entry[0]), settings.runtimes or [(RUNC, "")])
    hint = f"offer only runc if that matters: see {_PAGE}"
    return {name: None if program in ("", RUNC_SHIM) else (_what_guests_see(name, program), hint) for name, program in offered}


def _what_guests_see(name: str, program: str) -> str:
    if "runsc" in Path(program).name:
        return "gVisor can show guests this machine's processors, the size of its memory, and the disk below their files"
    if program.startswith("/"):
        return f"in the class {name}, {GUESTS_READ}, which Veil answers only under runc"
    return f"in the class {name}, its shim decides what guests read, and `df` can show them this machine's disk"
