"""Explains a command that needs more than this installation or this system has."""

import sys
from importlib.util import find_spec

from veil.errors import ConfigInvalid


def require_node_parts() -> None:
    """Raises ConfigInvalid in a client's installation, before a command reads or writes a node's files."""
    if find_spec("libp2p") is None:
        raise explain_missing(ModuleNotFoundError(name="libp2p"))


def explain_missing(error: ModuleNotFoundError) -> ConfigInvalid:
    if sys.platform == "win32":
        return ConfigInvalid(f"this command needs the module {error.name}, which Windows lacks", hint="run Veil in WSL")
    if find_spec("libp2p") is None:
        return ConfigInvalid(
            "this command needs a node's libraries, and only Veil's client is installed",
            hint="on Linux, install the package or the wheel `veil` in place of `veil-client` (docs/how-to/install.md)",
        )
    return ConfigInvalid(f"this installation lacks the module {error.name}", hint="install Veil again")
