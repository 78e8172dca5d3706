"""Holds what all steps of a build share: its architecture, its folder of finished parts, and how it runs a tool."""

import hashlib
import os
import shutil
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from veil.base.processes import subprocesses

HERE = Path(__file__).parent
CHECKOUT = HERE.parents[1]
SITE_PACKAGES = Path("lib/python3.14/site-packages")

GLIBC_MINOR = 28
"""The package runs with glibc 2.28 and later, as Concrete's library does."""

_PASSED_ON = (
    *("PATH", "HOME", "XDG_CACHE_HOME", "SSL_CERT_FILE", "SSL_CERT_DIR", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"),
    *("PIP_CERT", "PIP_INDEX_URL", "CONDARC", "MAMBA_ROOT_PREFIX", "GOPROXY", "GOCACHE", "GOMODCACHE"),
)
"""These variables and the proxies say where downloads come from. Others, such as CFLAGS, would change the result."""


@dataclass(frozen=True, slots=True)
class Architecture:
    name: str
    """As Debian and Go call it."""
    machine: str
    """As `uname -m` calls it."""
    conda_platform: str


AMD64 = Architecture("amd64", "x86_64", "linux-64")
ARM64 = Architecture("arm64", "aarch64", "linux-aarch64")


@dataclass(frozen=True, slots=True)
class Build:
    architecture: Architecture
    cache: Path

    def part(self, name: str, make: Callable[[Path], None], *inputs: object) -> Path:
        """Returns the folder that ``make`` has filled. It is made again when ``inputs`` or the source of ``make`` change."""
        sources = [Path(make.__code__.co_filename), HERE / "build.py", HERE / "materials.py"]
        digest = hashlib.sha256(repr((inputs, [source.read_text() for source in sources])).encode()).hexdigest()
        folder, stamp = self.cache / name, self.cache / f"{name}.sha256"
        if not (stamp.exists() and stamp.read_text() == digest):
            print(f"==> {name}", flush=True)
            stamp.unlink(missing_ok=True)
            shutil.rmtree(folder, ignore_errors=True)
            make(folder)
            stamp.write_text(digest)
        return folder


def run(*command: str | Path, cwd: Path = CHECKOUT, env: dict[str, str] | None = None) -> str:
    """Returns what a tool prints. If the tool fails, the build ends with its words."""
    inherited = {name: value for name, value in os.environ.items() if name in _PASSED_ON or name.lower().endswith("_proxy")}
    fixed = {"LC_ALL": "C.UTF-8", "TZ": "UTC", "PYTHONHASHSEED": "0", "PYTHONDONTWRITEBYTECODE": "1", "PYTHONNOUSERSITE": "1"}
    try:
        process = subprocesses.run(
            list(map(str, command)), cwd=cwd, env=inherited | fixed | (env or {}), capture_output=True, text=True
        )
    except FileNotFoundError:
        sys.exit(f"{command[0]} is not installed, and the build needs it (docs/how-to/install.md#build-the-package)")
    if process.returncode:
        sys.exit(f"{process.stdout}{process.stderr}\n{command[0]} failed: see its output above")
    return str(process.stdout)


def link_into(source: Path, target: Path) -> None:
    """Adds a file, a symbolic link or a folder's contents at ``target``, without copying any bytes."""
    if source.is_dir() and not source.is_symlink():
        for child in source.iterdir():
            link_into(child, target / child.name)
    else:
        target.parent.mkdir(parents=True, exist_ok=True)
        target.unlink(missing_ok=True)
        os.link(source, target, follow_symlinks=False)


def delete(folder: Path, *patterns: str) -> None:
    for pattern in patterns:
        for path in list(folder.glob(pattern)):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()


def place_in_package(path: Path) -> Path:
    """Returns where the package keeps what this checkout's Veil looks for at ``path``."""
    return path.relative_to(sys.prefix)
