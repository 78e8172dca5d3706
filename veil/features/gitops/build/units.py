"""Defines the parts of a commit that have phases and waves of their own: the folder, each Kustomization and each release."""

from typing import NamedTuple

ROOT = ""
"""This unit is the folder that the source follows."""

TIMEOUT_DEFAULT_S = 300.0
"""This is the default of Helm and of Flux's HelmRelease."""


class SyncUnit(NamedTuple):
    """Describes one unit. Its ``name`` is as messages have it, such as ``HelmRelease shop/db``."""

    name: str = ROOT
    parent: str = ROOT
    """This unit holds the file that describes it."""
    depends_on: tuple[str, ...] = ()
    revision: str = ""
    """Holds a digest of a chart and its values. Without one, the unit's objects say whether it has changed."""
    is_awaited: bool = False
    """True if the sync waits for its health although nothing depends on it."""
    timeout_s: float = TIMEOUT_DEFAULT_S
    is_suspended: bool = False
