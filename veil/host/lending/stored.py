"""Keeps the terms in the node's directory.

A node without the file lends whatever is free. That reveals its load, so a file that cannot be read stops the node instead.
"""

from pathlib import Path
from typing import Literal

import msgspec

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.types import Figures
from veil.errors import ConfigInvalid, StorageUnavailable
from veil.host.lending.terms import WHATEVER_IS_FREE, Terms

FILE = "lending.json"


class _File(msgspec.Struct, forbid_unknown_fields=True):
    format: Literal["lending/1"]
    terms: Terms


class Lending:
    """Holds the current terms of the node in ``directory``. Raises ConfigInvalid if their file is damaged."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._terms = read_terms(directory)

    @property
    def terms(self) -> Terms:
        return self._terms

    @property
    def share(self) -> Figures | None:
        """What all guests together may hold; None if the node lends whatever is free."""
        return self._terms.share

    def change(self, terms: Terms) -> None:
        """Stores the terms, and then applies them. Blocks. Raises StorageUnavailable."""
        write_terms(self._directory, terms)
        self._terms = terms


def read_terms(directory: Path) -> Terms:
    """Returns the terms of the node in ``directory``. Raises ConfigInvalid."""
    path = directory / FILE
    try:
        return msgspec.json.decode(path.read_bytes(), type=_File).terms
    except (OSError, ValueError, msgspec.DecodeError) as error:
        if isinstance(error, FileNotFoundError) and not presence.is_symlink(path):
            return WHATEVER_IS_FREE
        raise ConfigInvalid(
            f"cannot read what this node lends from {path}: {error}",
            hint="restore the file from a backup. If you delete it, the node lends whatever is free until you run `veil lend`",
        ) from error


def write_terms(directory: Path, terms: Terms) -> None:
    """Stores terms for the node's next start. Blocks. Raises StorageUnavailable."""
    content = msgspec.json.format(msgspec.json.encode(_File("lending/1", terms), order="deterministic"))
    try:
        replace_file(directory / FILE, content + b"\n")
    except OSError as error:
        raise StorageUnavailable(f"cannot write {directory / FILE}: {error.strerror}", hint="make room on that disk") from error
