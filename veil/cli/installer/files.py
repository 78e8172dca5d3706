"""Replaces the files of the installation. Other files in its folder, such as an operator's, stay. All of it raises OSError."""

import os
import shutil
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from veil.base import presence
from veil.base.durable import sync_folder
from veil.node.founding.units import ALL_UNITS, SHIPPED

COMPLETIONS = {
    "bash": Path("share/bash-completion/completions/veil"),
    "fish": Path("share/fish/vendor_completions.d/veil.fish"),
    "zsh": Path("share/zsh/vendor-completions/_veil"),
}
SYSTEM_FILES = (*(SHIPPED / unit for unit in ALL_UNITS), *COMPLETIONS.values())
"""The .deb has these below /usr too, and the tar file's installer copies them below /usr/local."""

ENTRIES = ("bin", "include", "lib", "lib64", "libexec", "pyvenv.cfg", "share", "ssl", "uninstall")
"""The package, or a virtual environment, has these in its folder."""

AUTHORITIES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem")
"""Debian, Red Hat and SUSE list the trusted certificate authorities in these files."""


@dataclass(frozen=True, slots=True)
class Installation:
    prefix: Path
    local: Path = Path("/usr/local")

    @property
    def version(self) -> str:
        """The installed version; empty if there is none."""
        folders = presence.glob(self.prefix, "lib/python3*/site-packages/veil-*.dist-info")
        return next((folder.stem.removeprefix("veil-") for folder in folders), "")

    def holds(self, path: Path) -> bool:
        """True if an update or a removal would delete ``path``."""
        return any(path.resolve().is_relative_to(self.prefix.resolve() / entry) for entry in ENTRIES)

    def stage(self, source: Path, *, may_link: bool) -> None:
        """Puts the release in ``source`` beside the installed one.

        ``may_link`` allows hard links. Pass it only if no user but root can change the files in ``source``.
        """
        self.clean()
        _copy(source, staging := self.prefix / ".new", may_link=may_link)
        (staging / "ssl").mkdir(exist_ok=True)
        (staging / "ssl/cert.pem").symlink_to(next(filter(os.path.exists, AUTHORITIES), AUTHORITIES[0]))
        os.sync()

    def switch(self) -> None:
        """Moves the staged release into place. After an interruption, call :meth:`stage` and this method again."""
        (old := self.prefix / ".old").mkdir()
        for entry in ENTRIES:
            for origin, target in ((self.prefix, old), (self.prefix / ".new", self.prefix)):
                with suppress(FileNotFoundError):
                    os.rename(origin / entry, target / entry)  # noqa: TID251 - folders of a release, synced below
        sync_folder(self.prefix)

    def clean(self) -> None:
        for name in (".new", ".old"):
            _delete(self.prefix / name)

    def add_local_files(self) -> None:
        """Installs the command, the units and the completions below ``local``, for an installation without the .deb."""
        for place in SYSTEM_FILES:
            self._local_path(place).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(self.prefix / place, self._local_path(place))
        (command := self.local / "bin/veil").parent.mkdir(exist_ok=True)
        command.unlink(missing_ok=True)
        command.symlink_to(self.prefix / "bin/veil")

    def remove_local_files(self) -> None:
        """Removes the units and the completions below ``local``.

        It leaves the command's link, which operators' scripts may name.
        """
        for place in SYSTEM_FILES:
            _delete(self._local_path(place))

    def remove(self) -> None:
        self.remove_local_files()
        if self.holds(command := self.local / "bin/veil"):
            command.unlink()
        self.clean()
        for entry in ENTRIES:
            _delete(self.prefix / entry)
        with suppress(OSError):  # it has other files, or is a mount point
            self.prefix.rmdir()

    def _local_path(self, place: Path) -> Path:
        return self.local / ("share/zsh/site-functions/_veil" if place == COMPLETIONS["zsh"] else place)


def _copy(source: Path, target: Path, *, may_link: bool) -> None:
    """Copies a tree, with hard links if ``may_link``.

    dpkg replaces a file by renaming a new one, so a hard link keeps the old bytes, and takes no room until then.
    """
    if presence.is_symlink(source):
        target.symlink_to(source.readlink())
    elif presence.is_dir(source):
        target.mkdir(parents=True)
        for child in source.iterdir():
            _copy(child, target / child.name, may_link=may_link)
    else:
        if may_link:
            with suppress(OSError):  # another file system
                target.hardlink_to(source)
                return
        shutil.copy2(source, target)
        target.chmod(0o755 if source.stat().st_mode & 0o100 else 0o644)  # tar may have applied its user's umask


def _delete(path: Path) -> None:
    if presence.is_dir(path) and not presence.is_symlink(path):
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
