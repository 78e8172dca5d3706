"""Loads Veil's AppArmor profile, and chooses the profile that containers get."""

import logging
import os
import shutil
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.processes import subprocesses
from veil.host.runtime.machine.programs import search_path

log = logging.getLogger(__name__)

LOADED = Path("/sys/kernel/security/apparmor/profiles")
"""This file lists one profile a line, with its mode: ``docker-default (enforce)``."""

OWN = "veil-container"
SOURCE = Path(__file__).with_name(f"{OWN}.apparmor")

PROFILES = (OWN, "docker-default", "cri-containerd.apparmor.d")
"""Each keeps a container from mounting, from writing to most of /proc and /sys, and from tracing what is outside."""

LOAD_DEADLINE_S = 60.0


def load_profile(loaded: Path = LOADED) -> None:
    """Loads or replaces Veil's profile where the kernel has AppArmor, and warns if it is missing afterwards. Blocks.

    Under the systemd unit the node lacks the capability for this, and the unit has loaded the profile.
    """
    if os.path.exists(loaded) and (problem := _run_parser("--replace")) and apparmor_profile(loaded) != OWN:
        log.warning("the AppArmor profile %s cannot be loaded: %s", OWN, problem)


def unload_unused_profile(loaded: Path = LOADED, processes: Path = Path("/proc")) -> None:
    """Unloads Veil's profile unless it confines a process, and warns if that fails. Blocks."""
    if apparmor_profile(loaded) != OWN:
        return
    for label in (*presence.glob(processes, "[0-9]*/attr/current"), *presence.glob(processes, "[0-9]*/attr/apparmor/current")):
        with suppress(OSError):  # it has ended
            if OWN in label.read_text():
                return
    if problem := _run_parser("--remove"):
        log.warning("the AppArmor profile %s stays until the next boot: %s", OWN, problem)


def _run_parser(action: str) -> str:
    """Returns what went wrong; empty for nothing."""
    if (parser := shutil.which("apparmor_parser", path=search_path())) is None:
        return "the package apparmor is not installed"
    try:
        command = [parser, action, "--skip-cache", str(SOURCE)]
        result = subprocesses.run(command, capture_output=True, text=True, timeout=LOAD_DEADLINE_S, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        return str(error)
    return f"exit code {result.returncode}: {result.stderr.strip()}" if result.returncode else ""


def apparmor_profile(loaded: Path = LOADED) -> str:
    """Returns the first of PROFILES that the kernel enforces, or nothing: runc refuses one that the kernel does not know."""
    try:
        lines = loaded.read_text().splitlines()
    except OSError:
        return ""
    return next((name for name in PROFILES if f"{name} (enforce)" in lines), "")


def with_todays_profile(spec: Mapping[str, Any], loaded: Path = LOADED) -> dict[str, Any] | None:
    """Returns the specification with another profile if the one to use has changed, as it can at a restart of the machine.

    Returns None when nothing has changed.
    """
    profile = apparmor_profile(loaded)
    if spec["process"].get("apparmorProfile", "") == profile:
        return None
    return {**spec, "process": {**spec["process"], "apparmorProfile": profile}}
