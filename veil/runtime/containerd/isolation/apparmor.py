"""Chooses the AppArmor profile that containers get: Docker's or containerd's own, where the machine has it."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

LOADED = Path("/sys/kernel/security/apparmor/profiles")
"""This file lists one profile a line, with its mode: ``docker-default (enforce)``."""

PROFILES = ("docker-default", "cri-containerd.apparmor.d")
"""Both keep a container from mounting, from writing to most of /proc and /sys, and from tracing what is outside."""


def apparmor_profile(loaded: Path = LOADED) -> str:
    """Returns the profile to use; empty where none of PROFILES is loaded, or there is no AppArmor: runc refuses one that the
    kernel does not know.
    """
    try:
        names = {line.partition(" ")[0] for line in loaded.read_text().splitlines()}
    except OSError:
        return ""
    return next((name for name in PROFILES if name in names), "")


def with_todays_profile(spec: Mapping[str, Any], loaded: Path = LOADED) -> dict[str, Any] | None:
    """Returns a container's specification anew if another profile is due by now: after a restart of the machine, say.

    None when nothing has changed.
    """
    profile = apparmor_profile(loaded)
    if spec["process"].get("apparmorProfile", "") == profile:
        return None
    return {**spec, "process": {**spec["process"], "apparmorProfile": profile}}
