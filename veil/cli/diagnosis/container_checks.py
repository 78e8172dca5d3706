"""Checks for `veil doctor` what keeps containers from the machine, as the node found it when it was last started."""

import asyncio
import shutil
import subprocess
from collections.abc import Iterator
from itertools import starmap
from pathlib import Path

from veil.cli.diagnosis.node_checks import CheckResult, Level
from veil.config import load_settings
from veil.errors import ConfigInvalid, RuntimeUnavailable
from veil.runtime.classes import RUNC
from veil.runtime.containerd.isolation.user_namespace_trial import remembered
from veil.runtime.machine.programs import search_path

TODO = (
    "see docs/how-to/choose-a-runtime.md for the requirements, then restart the node; a service needs this release's unit file. "
    "If the machine cannot meet them, run only images that you trust"
)


ANSWER_S = 10.0


def findings(directory: Path) -> Iterator[CheckResult]:
    """Yields the checks, or none if the settings are wrong, the runtime is away or no node has started: other checks say so."""
    try:
        settings = load_settings(directory)
        if settings.runtime != "containerd":
            return
        yield from starmap(_of_class, settings.runtimes)
        found = asyncio.run(remembered(settings.containerd_socket, settings.containerd_namespace))
    except (ConfigInvalid, RuntimeUnavailable):
        return
    if found:
        yield CheckResult("containers", Level.WARN, f"root in a container is this machine's root, held back: {found}", TODO)
    elif found is not None:
        yield CheckResult("containers", Level.OK, "root in a container is nobody on this machine")


def _of_class(name: str, runs: str) -> CheckResult:
    """Checks whether what runs the runtime class ``name`` is there: a program by its answer, a shim where containerd looks for
    it.
    """
    program = runs or RUNC
    if runs and not runs.startswith("/"):
        program = "containerd-shim-" + runs.removeprefix("io.containerd.").replace(".", "-")
    found, check = shutil.which(program, path=search_path()), f"runtime class {name}"
    if found is None:
        return CheckResult(check, Level.FAIL, f"{program} is not there", "install it, or remove the class from VEIL_RUNTIMES")
    if program != (runs or RUNC):
        return CheckResult(check, Level.OK, f"{program} is there")
    try:
        done = subprocess.run([found, "--version"], capture_output=True, text=True, timeout=ANSWER_S, check=True)
    except (OSError, subprocess.SubprocessError) as error:
        return CheckResult(check, Level.FAIL, f"{program} does not say its version: {error}", "is it the right program?")
    return CheckResult(check, Level.OK, done.stdout.partition("\n")[0])
