"""An image with Python and redis out of Debian's packages, for manifests that name those of a registry."""

import platform
import subprocess
from pathlib import Path

from veil.host.runtime.images.busybox import busybox_layer, write_image

REDIS = Path("/usr/bin/redis-check-rdb")
"""What the package redis-tools calls it. By its other name it is the server."""

PYTHON = Path("/usr/bin/python3")

_LOADED = """
import http.server, socket, sys
socket.getaddrinfo("localhost", 1)
print(*sorted({module.__file__ for module in sys.modules.values() if getattr(module, "__file__", None)}), sep="\\n")
print(*sorted({line.split()[-1] for line in open("/proc/self/maps") if ".so" in line}), sep="\\n")
"""
"""Prints every file that a small web server needs."""


def build(path: Path) -> None:
    """Write the image to ``path``. It begins with redis where nobody says anything else."""
    files = {str(PYTHON): PYTHON, "/bin/redis-server": REDIS}
    needed = [*_said(str(PYTHON), "-I", "-S", "-c", _LOADED), *libraries_of(PYTHON, REDIS)]
    files |= {file: Path(file) for file in needed}
    config = {"Entrypoint": ["/bin/redis-server", "--protected-mode", "no", "--save", ""], "Env": ["PATH=/bin:/usr/bin"]}
    write_image(path, busybox_layer({name: file.read_bytes() for name, file in files.items()}), config)


def libraries_of(*programs: Path) -> list[str]:
    """Returns Debian's own libraries. This machine's loader may prefer others, in folders that an image's does not search."""
    debian = f"LD_LIBRARY_PATH=/lib/{platform.machine()}-linux-gnu"
    listed = subprocess.run(["env", debian, "ldd", *programs], capture_output=True, text=True, check=False).stdout.split()
    return [word for word in listed if word.startswith(("/lib", "/usr/lib")) and not word.endswith(":")]


def _said(*command: str) -> list[str]:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()
