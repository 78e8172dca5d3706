"""An image with Python and redis out of Debian's packages, for manifests that name those of a registry."""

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
    needed = [*_said(str(PYTHON), "-I", "-S", "-c", _LOADED), *_libraries(PYTHON), *_libraries(REDIS)]
    files |= {file: Path(file) for file in needed}
    config = {"Entrypoint": ["/bin/redis-server", "--protected-mode", "no", "--save", ""], "Env": ["PATH=/bin:/usr/bin"]}
    write_image(path, busybox_layer({name: file.read_bytes() for name, file in files.items()}), config)


def _libraries(program: Path) -> list[str]:
    """Where the program looks for them."""
    return [word for line in _said("ldd", str(program)) for word in line.split() if word.startswith("/")]


def _said(*command: str) -> list[str]:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()
