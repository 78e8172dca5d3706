"""Gives a guest's Instance a folder on the guests' file system, and redirects there all that its containers write or mount."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from veil.host.agent.volumes.guest_disk import link
from veil.host.runtime.machine.disk_use import remove_tree


@dataclass(frozen=True, slots=True)
class GuestFolder:
    """Describes the folder of one Instance. The files of its network lie directly in it, and outlive a restart."""

    path: Path

    def container(self, name: str) -> Path:
        """Returns the directory with a container's writable layer and its termination log."""
        return self.path / "run" / "containers" / name

    def layer(self, container: str) -> Path:
        return self.container(container) / "layer"

    def lay(self, home: Path, containers: Iterable[str]) -> None:
        """Makes its directories, and the links from the volumes' ``home``. Blocks. Raises OSError."""
        for directory in (home, self.path / "run" / "disk", *map(self.container, containers)):
            directory.mkdir(parents=True, exist_ok=True)
        for name in ("disk", "hosts"):
            link(home / name, self.path / "run" / name)

    def clear(self) -> None:
        """Removes what the containers have written. Blocks."""
        remove_tree(self.path / "run")
