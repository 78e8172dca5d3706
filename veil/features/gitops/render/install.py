"""Pins kustomize, helm and sops, and installs conda-forge's builds beside Veil, where the members' chain has its programs."""

import os
import shutil
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from veil.base.durable import replacing
from veil.base.processes import subprocesses
from veil.base.processes.child import OUTSIDE, environment
from veil.errors import ConfigInvalid, Unavailable


class PinnedProgram(NamedTuple):
    """Names the build that Veil is tested with, and the oldest version that it accepts from the PATH."""

    package: str
    version: str
    least: tuple[int, int]
    asks_version: tuple[str, ...]


PINNED = {
    "kustomize": PinnedProgram("kustomize", "5.8.1", (5, 0), ("version",)),
    "helm": PinnedProgram("kubernetes-helm", "4.2.0", (3, 16), ("version", "--short")),
    "sops": PinnedProgram("go-sops", "3.13.1", (3, 8), ("--disable-version-check", "--version")),
}
"""Older versions lack fields of kustomizations, or options that Veil passes."""


def pinned_path(name: str) -> Path:
    """Returns where the program is once it is installed."""
    return Path(sys.prefix) / "libexec" / "veil" / f"{name}-{PINNED[name].version}" / name


def install_pinned(name: str) -> None:
    """Fetches one program with micromamba. Raises ConfigInvalid, Unavailable."""
    pinned = PINNED[name]
    target = pinned_path(name)
    if shutil.which("micromamba") is None:
        raise ConfigInvalid(
            f"micromamba is not installed, and it fetches {name}",
            hint=f"install micromamba, or put the makers' build of {name} {pinned.version} into the node's PATH",
        )
    settings = [variable for variable in os.environ if variable.startswith(("MAMBA", "CONDA", "XDG_"))]
    variables = environment(*OUTSIDE, "HOME", "TMPDIR", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", *settings)
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=target.parent) as scratch:
            command = ["micromamba", "create", "--quiet", "--yes", "--prefix", f"{scratch}/new", "--override-channels"]
            command += ["--channel", "conda-forge", f"{pinned.package}=={pinned.version}"]
            result = subprocesses.run(command, env=variables, capture_output=True, text=True)
            if result.returncode:
                raise Unavailable(
                    f"micromamba cannot fetch {name}: {(result.stderr or result.stdout).strip()[-1000:]}",
                    hint="check that this machine reaches conda-forge, and run the command again",
                )
            with replacing(target, mode=0o755) as file:
                file.write(Path(scratch, "new", "bin", name).read_bytes())
                file.flush()
                os.fsync(file.fileno())
    except OSError as error:
        raise ConfigInvalid(f"{name} cannot be installed: {error}", hint="run this as the user who installed Veil") from error
