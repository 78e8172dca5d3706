"""Checks for `veil doctor` whether the node's runtimes can hide the machine from guests."""

from collections.abc import Iterator
from itertools import dropwhile
from pathlib import Path

from veil.cli.diagnosis.node_checks import CheckResult, Level
from veil.runtime.classes import RUNC, RUNC_SHIM
from veil.runtime.containerd.isolation.answers import GUESTS_READ, why_unanswered
from veil.settings.node import NodeSettings

CHECK = "guests' view"

_PAGE = "see docs/concepts/your-machine.md"


def findings(settings: NodeSettings) -> Iterator[CheckResult]:
    """Yields a check for each runtime class that the node offers."""
    if settings.runtime != "containerd":
        message = f"with the runtime {settings.runtime}, guests read their machine's memory, load and disk"
        yield CheckResult(CHECK, Level.WARN, message, f"lend from a node with containerd to hide them: {_PAGE}")
        return
    # The classes are listed from the weakest on, and the node offers none before ``runtime_least``.
    offered_classes = dropwhile(lambda entry: settings.runtime_least not in ("", entry[0]), settings.runtimes or [(RUNC, "")])
    for name, program in offered_classes:
        check = CHECK if name == RUNC else f"{CHECK} in {name}"
        if program not in ("", RUNC_SHIM):
            yield CheckResult(check, Level.WARN, _what_guests_see(program), f"offer only runc if that matters: {_PAGE}")
        elif reason := why_unanswered():
            hint = "restart the node after that; it applies to each container from its next start"
            yield CheckResult(check, Level.WARN, f"{GUESTS_READ}: {reason}", hint)
        else:
            yield CheckResult(check, Level.OK, "new containers of guests read their own memory and load")


def _what_guests_see(program: str) -> str:
    if "runsc" in Path(program).name:
        return "gVisor can show guests this machine's processors, the size of its memory, and the disk below their files"
    if program.startswith("/"):
        return f"{GUESTS_READ}, which Veil answers only under runc"
    return "its shim decides what guests read, and `df` can show them this machine's disk"
