"""Gives geth and CometBFT a user of their own, because they read what other machines send.

That user owns the programs' databases and one more folder. It cannot enter the node's directory, or change what the service
relies on. The service writes in the user's folders only with the user's rights, so that a link there leads to no file of root.
"""

import ctypes
import os
import pwd
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from veil.base import presence
from veil.base.durable import make_folder
from veil.base.processes import subprocesses
from veil.cluster.members_chain.files import ChainFiles, short_path
from veil.cluster.released.chain_folder import convert_folder

NAME = "veil-chain"

UNNAMED_ID = 65521
"""This is the user and group on a machine without that account. Neither Debian nor systemd assigns this number."""

ROOT_WARNING = "geth and CometBFT run as root: install `setpriv` and this release's veil-chain.service, and restart that"

_PASSAGE_MODE = 0o711


@dataclass(frozen=True)
class ProgramsUser:
    """Stands for the user who runs both programs. Methods raise OSError."""

    uid: int
    gid: int

    def command(self, *words: str) -> list[str]:
        """Returns a command that runs ``words`` as this user. setpriv still opens the program with the service's rights."""
        if self.uid == os.geteuid():
            return list(words)
        options = [f"--reuid={self.uid}", f"--regid={self.gid}", "--clear-groups", "--inh-caps=-all", "--no-new-privs"]
        return ["setpriv", *options, "--pdeathsig=KILL", *words]

    def give(self, file: Path | int) -> None:
        """Makes the user the owner of a file in one of the service's folders, or of an open file descriptor."""
        os.chown(file, self.uid, self.gid)

    def give_folder(self, folder: Path) -> None:
        """Makes the user the owner of a folder and all in it. The folder comes last, because it marks the rest as done."""
        make_folder(folder)
        if folder.stat().st_uid == self.uid:
            return
        for _, folders, files, handle in os.fwalk(folder.resolve(), topdown=False):
            for name in (*folders, *files):
                os.chown(name, self.uid, self.gid, dir_fd=handle, follow_symlinks=False)
        self.give(folder)

    @contextmanager
    def acting_on(self, path: Path) -> Iterator[Path]:
        """Yields a name for ``path``, while this thread has only the user's rights to files. The body must not await."""
        libc = ctypes.CDLL(None)
        with short_path(path) as name:
            gid = libc.setfsgid(self.gid)
            uid = libc.setfsuid(self.uid)
            try:
                yield Path(name)
            finally:
                libc.setfsuid(uid)
                libc.setfsgid(gid)


def programs_user() -> ProgramsUser:
    """Returns the user for geth and CometBFT. That is the service's own if it cannot start programs as another."""
    user = ProgramsUser(UNNAMED_ID, UNNAMED_ID)
    with suppress(KeyError):
        account = pwd.getpwnam(NAME)
        user = ProgramsUser(account.pw_uid, account.pw_gid)
    with suppress(FileNotFoundError):
        if subprocesses.run(user.command("true"), capture_output=True).returncode == 0:
            return user
    return ProgramsUser(os.geteuid(), os.getegid())


def open_passage(*folders: Path) -> None:
    """Lets the programs pass through folders of the service, which they can neither list nor change. Raises OSError."""
    for folder in folders:
        make_folder(folder)
        folder.chmod(_PASSAGE_MODE)


def lay_out(files: ChainFiles, user: ProgramsUser) -> None:
    """Prepares the chain's folder before a program starts, including a folder of release 0.8.0 or from a backup.

    Raises OSError.
    """
    open_passage(files.root, files.geth.parent)
    user.give_folder(files.programs)
    convert_folder(files.root, files.programs, user.acting_on)
    for socket in (files.geth_socket, files.comet_socket):
        if not presence.is_symlink(socket):
            socket.unlink(missing_ok=True)
            socket.symlink_to(Path(files.programs.name, socket.name))


def runs_as_root(files: ChainFiles) -> bool:
    """True if root has opened geth's socket."""
    return presence.exists(files.geth_socket) and files.geth_socket.stat().st_uid == 0
