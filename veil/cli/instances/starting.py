"""Lets `veil logs` wait for instances that are on their way to a first start."""

import time
from collections.abc import Callable

import click

from veil.base.types import Obj

START_WAIT_S = 120.0
"""How long the command waits: enough for a placement and an ordinary pull. After that it asks for the log all the same."""

POLL_S = 0.5

PASSING = (
    *("Placing", "Appending", "Listening", "CommitteeBusy", "WaitingForFinality", "WaitingForHolder", "WaitingForClaim"),
    *("WaitingForCoordinator", "WaitingForKey", "PullingImage", "ContainerCreating", "Initializing"),
)
"""An instance has these reasons in an ordinary start."""


def is_starting(instance: Obj, container: str) -> bool:
    """True if ``container``, or the main one, has not run yet, and no fault keeps it from that."""
    status = instance.get("status") or {}
    reports = (report for report in status.get("containers", ()) if report["name"] == container)
    if status.get("phase", "Pending") not in ("Pending", "Creating") or any(report.get("state") for report in reports):
        return False
    passes = not status.get("reason") or status["reason"] in PASSING
    return passes and not status.get("restarts")


def after_start(what: str, find: Callable[[], list[Obj]], container: str) -> list[Obj]:
    """Returns what ``find`` returns once one of these instances is past its start, or after START_WAIT_S."""
    deadline_s = time.monotonic() + START_WAIT_S
    has_said = False
    instances = find()
    while all(is_starting(instance, container) for instance in instances) and time.monotonic() < deadline_s:
        if not has_said:
            click.echo(f"waiting for {what} to start", err=True)
            has_said = True
        time.sleep(POLL_S)
        instances = find()
    return instances
