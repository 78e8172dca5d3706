"""Checks for `veil doctor` how containers are isolated from the machine: runtime classes, user namespaces and AppArmor.

A node tries out user namespaces when it starts, and stores the result in containerd. The check here only reads that result.
"""

import asyncio
import os
import shutil
import subprocess
from collections.abc import Iterator
from itertools import starmap
from pathlib import Path

from veil.base import presence
from veil.base.processes import subprocesses
from veil.base.settings.loading import load_settings
from veil.cli.diagnosis.kernels import kernel_advice
from veil.client.command_line.check_results import CheckResult, Level
from veil.errors import ConfigInvalid, RuntimeUnavailable
from veil.host.runtime.classes import RUNC, only_own_kernels
from veil.host.runtime.containerd.isolation import apparmor
from veil.host.runtime.containerd.isolation.user_namespace_trial import remembered
from veil.host.runtime.machine.programs import search_path

TODO = "see docs/how-to/choose-a-runtime.md for the requirements, then restart the node; a service needs this release's unit file"

_AS_ROOT = "other organisations' containers may run as this machine's root"
_STRANGERS = {
    "no": CheckResult(
        "strangers",
        Level.OK,
        "this node accepts only its operator's workloads until it has user namespaces, or VEIL_STRANGERS_AS_ROOT=yes",
    ),
    "yes": CheckResult("strangers", Level.OK, f"{_AS_ROOT}, as VEIL_STRANGERS_AS_ROOT allows"),
    "": CheckResult(
        "strangers",
        Level.WARN,
        _AS_ROOT,
        "read docs/concepts/your-machine.md, set VEIL_STRANGERS_AS_ROOT to yes or no, and restart the node",
    ),
}
"""Maps each value of VEIL_STRANGERS_AS_ROOT to the result for a machine without user namespaces."""

ANSWER_S = 10.0
"""How long a runtime may take to print its version."""


def findings(directory: Path) -> Iterator[CheckResult]:
    """Yields the checks; none if the settings are wrong, the socket is missing or no node has started: other checks say so."""
    try:
        settings = load_settings(directory)
        if settings.runtime != "containerd":
            return
        yield from starmap(_check_runtime_class, settings.runtimes)
        userns_problem = asyncio.run(remembered(settings.containerd_socket, settings.containerd_namespace))
    except ConfigInvalid:
        return
    except RuntimeUnavailable as error:
        if presence.exists(settings.containerd_socket):
            yield CheckResult("containers", Level.WARN, f"not checked: {error.message}", "run this again when containerd answers")
        return
    if userns_problem is None:  # no node has tried user namespaces yet
        return
    if userns_problem:  # says why they do not work, and is empty if they do
        # "Held back": the container's other limits, such as its reduced capabilities, still apply to that root.
        message = f"root in a container is this machine's root, held back: {userns_problem}"
        yield CheckResult("containers", Level.WARN, message, kernel_advice() or TODO)
        if not only_own_kernels(settings.runtimes, settings.runtime_least):
            yield _STRANGERS[settings.strangers_as_root]
    else:
        yield CheckResult("containers", Level.OK, "root in a container is nobody on this machine")
    yield _check_apparmor(is_machines_root=bool(userns_problem))


def _check_apparmor(*, is_machines_root: bool) -> CheckResult:
    if not presence.exists(apparmor.LOADED):
        message = "containers start without a profile: this kernel runs no AppArmor"
        if is_machines_root:
            return CheckResult("apparmor", Level.WARN, message, "boot a kernel with AppArmor, or one that gives user namespaces")
        return CheckResult("apparmor", Level.OK, message)
    profile = apparmor.apparmor_profile(apparmor.LOADED)
    message = f"containers start with the profile {profile}" if profile else "containers start without a profile"
    if profile == apparmor.OWN:
        return CheckResult("apparmor", Level.OK, message)
    todo = "install the package apparmor, then restart the node; a service needs this release's unit file"
    return CheckResult("apparmor", Level.WARN, f"{message}: {apparmor.OWN} is not enforced", todo)


def _check_runtime_class(name: str, runtime: str) -> CheckResult:
    """Checks that the program of the runtime class ``name`` is installed.

    ``runtime`` is empty for runc, the path of a runtime like it, or the name of a containerd shim, as ``io.containerd.kata.v2``.
    A runtime has to print its version. A shim only has to be where containerd looks for it.
    """
    program = runtime or RUNC
    is_shim = bool(runtime) and not runtime.startswith("/")
    if is_shim:
        program = "containerd-shim-" + runtime.removeprefix("io.containerd.").replace(".", "-")
    path = shutil.which(program, path=search_path())
    check = f"runtime class {name}"
    if path is None:
        return CheckResult(check, Level.FAIL, f"{program} is not there", "install it, or remove the class from VEIL_RUNTIMES")
    if is_shim:
        return CheckResult(check, Level.OK, f"{program} is there")
    try:
        process = subprocesses.run(
            [path, "--version"], env=os.environ, capture_output=True, text=True, timeout=ANSWER_S, check=True
        )
    except (OSError, subprocess.SubprocessError) as error:
        return CheckResult(check, Level.FAIL, f"{program} does not say its version: {error}", "is it the right program?")
    return CheckResult(check, Level.OK, process.stdout.partition("\n")[0])
