"""Removes the listener from the specification of a container that 0.9.0 made."""

from typing import Any

from veil.host.runtime.containerd.isolation.seccomp import default_profile, guest_profile
from veil.host.runtime.containerd.isolation.views import needs_covers


def without_listener(spec: dict[str, Any]) -> dict[str, Any]:
    """Returns a specification by which runc traps no call. Those that 0.9.0 wrote ask it for a listener."""
    if "listenerPath" not in spec["linux"].get("seccomp", {}):
        return spec
    profile = guest_profile() if needs_covers(spec) else default_profile()
    return {**spec, "linux": {**spec["linux"], "seccomp": profile}}
