"""A run begins and ends, and which runs there are."""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from veil.host.runtime.machine.detached import ProcessId, identify

ROOT = Path(__file__).parents[2]

PYTESTS = "pytest"
"""A link in the run's folder to pytest's own, where tests have their ``tmp_path``."""

ENDED = "ended"
"""A file in the run's folder: pytest ended by itself, and its own folder is left to it, which keeps the last few."""

_NAME = re.compile(r"vt-(?P<pid>[0-9a-f]{6})\.(?P<ticks>[0-9a-f]{8,})")


@dataclass(frozen=True, slots=True)
class Run:
    """One pytest process, and the folder of its temporary files."""

    process: ProcessId
    folder: Path

    @property
    def ended(self) -> bool:
        """By itself, not by a signal."""
        return (self.folder / ENDED).exists()

    def folders(self) -> list[Path]:
        """Below them is all that is its."""
        link = self.folder / PYTESTS
        return [self.folder, *([link.readlink()] if link.is_symlink() else [])]

    def end(self) -> None:
        """What is left goes now, but for pytest's own folder."""
        (self.folder / ENDED).touch()


def folder_name(process: ProcessId) -> str:
    """Returns a short name of a fixed length: the path of a socket that fits on one machine then fits on all."""
    return f"vt-{process.pid:06x}.{process.start_ticks:08x}"


def begin(pytests: Path) -> Run:
    """This process is a run from now on, and has a guardian. ``pytests`` is pytest's own folder for it."""
    process = identify(os.getpid())
    assert process is not None
    run = Run(process, Path(tempfile.gettempdir(), folder_name(process)))
    run.folder.mkdir(mode=0o700)
    (run.folder / PYTESTS).symlink_to(pytests)
    command, quiet = [sys.executable, "-m", "tests.guardian", str(run.folder)], subprocess.DEVNULL
    guardian = subprocess.Popen(command, cwd=ROOT, stdin=quiet, stdout=quiet, stderr=quiet, start_new_session=True)
    guardian.returncode = 0  # it outlives this process, which is not to be told that it does
    os.environ["TMPDIR"] = str(run.folder)
    tempfile.tempdir = None  # it is read again
    return run


def runs_in(directory: Path) -> Iterator[Run]:
    """Those that have a folder there, whether they live or not."""
    for path in directory.iterdir():
        if (name := _NAME.fullmatch(path.name)) is not None:
            yield Run(ProcessId(int(name["pid"], 16), int(name["ticks"], 16)), path)
