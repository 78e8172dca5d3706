"""Says which kernel to install where the running one is too old to give containers user namespaces."""

import platform
import re

LEAST = (6, 3)
"""From this version on, Linux maps the IDs of a tmpfs."""

_PACKAGES = {("debian", "12"): "linux-image-6.12-{processor}", ("ubuntu", "22.04"): "linux-generic-hwe-22.04"}


def kernel_advice() -> str:
    """Returns what the operator of this machine should install; empty if its kernel is new enough."""
    if tuple(map(int, re.findall(r"\d+", platform.release())[:2])) >= LEAST:
        return ""
    try:
        system = platform.freedesktop_os_release()
    except OSError:
        system = {}
    package = _PACKAGES.get((system.get("ID", ""), system.get("VERSION_ID", "")))
    processor = "arm64" if platform.machine() == "aarch64" else "amd64"
    install_hint = f" (`apt install {package.format(processor=processor)}`)" if package else ""
    return f"install Linux {LEAST[0]}.{LEAST[1]} or later{install_hint} and reboot"
