"""Checks for `veil doctor` whether the node's runtimes can hide the machine from guests."""

from collections.abc import Iterator

from veil.base.settings.node import NodeSettings
from veil.client.command_line.check_results import CheckResult, Level
from veil.host.runtime.classes import RUNC
from veil.host.runtime.containerd.isolation.answers import GUESTS_READ, why_unanswered
from veil.node.lending.exposure import exposures

CHECK = "guests' view"


def findings(settings: NodeSettings) -> Iterator[CheckResult]:
    """Yields a check for each runtime class that the node offers."""
    for name, exposure in exposures(settings).items():
        check = CHECK if name == RUNC else f"{CHECK} in {name}"
        if exposure:
            yield CheckResult(check, Level.WARN, *exposure)
        elif reason := why_unanswered():
            hint = "that applies to each container from its next start"
            yield CheckResult(check, Level.WARN, f"{GUESTS_READ}: {reason}", hint)
        else:
            yield CheckResult(check, Level.OK, "new containers of guests read their own memory and load")
