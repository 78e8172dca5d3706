"""Finds geth and CometBFT, and builds them from Go modules with pinned checksums.

A module's checksum covers its go.sum, which pins every dependency. So neither a proxy nor a checksum database is trusted.
"""

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from veil.base import presence
from veil.base.durable import replacing
from veil.base.processes import subprocesses
from veil.base.processes.child import OUTSIDE, environment
from veil.errors import ConfigInvalid, DigestMismatch, Unavailable


class GoModule(NamedTuple):
    path: str
    version: str
    checksum: str


PINNED = {
    "geth": GoModule("github.com/ethereum/go-ethereum", "v1.17.12", "h1:qLnMdxy6Dp8IghNo8l+oF4wuA5nIIXB6w7BWuuKKx0w="),
    "cometbft": GoModule("github.com/cometbft/cometbft", "v0.40.1", "h1:mYA1p9Ud0nkh3cMdC9z+ruiGkpEB+dSjIZ/jegMnsz4="),
}

BUILD_FLAGS = ("-pgo=off", "-gcflags=all=-dwarf=false", "-ldflags=-s -w")

FOLDERS = "VEIL_CHAIN_PROGRAMS"
GO_HINT = f"install Go 1.27 or later (https://go.dev/doc/install), or name a folder with both programs in {FOLDERS}"


def pinned_path(name: str) -> Path:
    """Returns where the program is once it is installed."""
    return Path(sys.prefix) / "libexec" / "veil" / f"{name}-{PINNED[name].version}" / name


def _find(name: str) -> str | None:
    folders = [*filter(None, os.environ.get(FOLDERS, "").split(os.pathsep)), str(pinned_path(name).parent)]
    return shutil.which(name, path=os.pathsep.join(map(os.path.abspath, folders)))


def program(name: str) -> str:
    """Returns the path of geth or cometbft. Raises ConfigInvalid.

    After an update of Veil, the version that was installed last runs until the pinned one is built: a reboot may come first.
    """
    installed = map(str, presence.glob(pinned_path(name).parents[1], f"{name}-v*/{name}"))
    if (path := _find(name) or max(installed, key=os.path.getmtime, default=None)) is None:
        raise ConfigInvalid(f"{name} {PINNED[name].version} is not installed", hint="run `veil chain install`")
    return path


def missing_programs() -> list[str]:
    return [name for name in PINNED if _find(name) is None]


def install_programs(note: Callable[[str], None] = lambda text: None) -> None:
    """Builds the missing programs. Blocks for minutes. Raises ConfigInvalid, DigestMismatch, Unavailable."""
    for name in missing_programs():
        if shutil.which("go") is None:
            raise ConfigInvalid(f"Go is not installed, and it builds {name}", hint=GO_HINT)
        note(f"building {name} {PINNED[name].version}, which takes some minutes")
        try:
            _build(name, pinned_path(name))
        except OSError as error:
            raise ConfigInvalid(f"{name} cannot be installed: {error}", hint="run this as the user who installed Veil") from error


def _build(name: str, target: Path) -> None:
    module = PINNED[name]
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target.parent) as scratch:
        fetched = json.loads(_go(scratch, "mod", "download", "-json", f"{module.path}@{module.version}"))
        if fetched["Sum"] != module.checksum:
            raise DigestMismatch(
                f"{module.path} {module.version} has the checksum {fetched['Sum']}, and Veil expects {module.checksum}",
                hint="set GOPROXY to another proxy, and run `go clean -modcache`",
            )
        built = Path(scratch) / name
        _go(fetched["Dir"], "build", "-mod=readonly", "-buildvcs=false", *BUILD_FLAGS, "-o", str(built), f"./cmd/{name}")
        with replacing(target, mode=0o755) as file:
            file.write(built.read_bytes())
            file.flush()
            os.fsync(file.fileno())


def _go(folder: str, *arguments: str) -> str:
    variables = environment(*OUTSIDE, "HOME", "TMPDIR", *(name for name in os.environ if name.startswith(("GO", "CGO_", "XDG_"))))
    process = subprocesses.run(["go", *arguments], env=variables | {"GOWORK": "off"}, cwd=folder, capture_output=True, text=True)
    if process.returncode:
        raise Unavailable(f"`go {arguments[0]}` failed: {(process.stderr or process.stdout).strip()[-1000:]}", hint=GO_HINT)
    return str(process.stdout)
