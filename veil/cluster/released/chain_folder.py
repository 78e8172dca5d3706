"""Converts the folder of the members' chain that 0.8.0 left, in which all programs ran as root."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file


def convert_folder(root: Path, programs: Path, acting_on: Callable[[Path], AbstractContextManager[Path]]) -> None:
    """Moves the record of what the validator has signed to ``programs``, and removes the copies of the peer key. Raises OSError.

    Within ``acting_on`` this process has only the rights of the programs' user.
    """
    for earlier in presence.glob(root, "signed-*.json"):
        signed = earlier.read_bytes()
        with acting_on(programs / earlier.name) as path:
            if not presence.exists(path):
                replace_file(path, signed)
        earlier.unlink()
    for copy in presence.glob(root, "data/consensus-*/config/node_key.json"):
        copy.unlink()
