"""The node runs its controllers (``controllers/``) in a child process, and shows them the objects that it is in charge of."""

import asyncio
import contextlib
import logging
import sys
from collections.abc import Callable, Sequence
from importlib import resources
from pathlib import Path

from veil.base import presence
from veil.base.concurrency.loops import Backoff
from veil.base.processes import subprocesses
from veil.base.processes.child import OUTSIDE, environment
from veil.base.types import Address, Obj
from veil.errors import ConfigInvalid
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore
from veil.node.instances.replicas import Coordinates

log = logging.getLogger(__name__)

RESTART_FIRST_S = 0.5
RESTART_MAX_S = 30.0
STABLE_S = 30.0
STOP_GRACE_S = 5.0
NEEDED_LOOK_S = 2.0

CONTROLLED_KINDS = ("Workload", "GitSource", "CronJob")


def visible_to_controllers(obj: Obj, coordinates: Coordinates, acts: Callable[[Obj], bool] = lambda source: True) -> bool:
    """True for Workloads and Instances coordinated here, GitSources and CronJobs that this node ``acts`` for, and other kinds."""
    if obj["kind"] in ("GitSource", "CronJob"):
        return acts(obj)
    return obj["kind"] not in ("Workload", "Instance") or (not is_task(obj) and coordinates(object_of(obj)))


def has_work_for_controllers(store: ObjectStore, coordinates: Coordinates, acts: Callable[[Obj], bool]) -> bool:
    """True if the controllers would see an object that one of them looks after."""
    return any(visible_to_controllers(obj, coordinates, acts) for kind in CONTROLLED_KINDS for obj in store.list(kind))


def launcher_path() -> Path:
    """Returns where ``controllers/launch.py`` is: inside the wheel, or in the checkout."""
    package = Path(str(resources.files("veil")))
    for folder in (package / "controllers", package.parent / "controllers"):
        if presence.exists(folder / "launch.py"):
            return folder / "launch.py"
    raise ConfigInvalid("controllers/launch.py is missing from this installation", hint="reinstall Veil")


class ControllersChild:
    """Keeps the controllers' process running until it is cancelled.

    The child ends by itself when its standard input closes, so it never outlives the node.
    """

    def __init__(
        self,
        socket: Path,
        log_file: Path,
        *,
        everybody: Path,
        operator: Address,
        git_paths: Sequence[Path] = (),
        git_hosts: Sequence[str] = (),
        is_needed: Callable[[], bool] | None = None,
    ) -> None:
        """``everybody`` is the socket that shows all objects, and not only those that this node is in charge of.

        With ``is_needed``, the child starts only once that returns True. This saves memory on a small member.
        """
        self._is_needed = is_needed
        self.is_unneeded = is_needed is not None
        own = {
            "VEIL_CONTROLLERS_OPERATOR": operator,
            "VEIL_GIT_PATHS": ",".join(map(str, git_paths)),
            "VEIL_GIT_HOSTS": ",".join(git_hosts),
        }
        self._environment = environment("TMPDIR", *OUTSIDE) | own
        self._socket = socket
        self._everybody = everybody
        self._log_file = log_file
        self._process: asyncio.subprocess.Process | None = None

    @property
    def pid(self) -> int:
        """Returns the child's process ID, 0 while it is not running."""
        return self._process.pid if self._process and self._process.returncode is None else 0

    async def run(self) -> None:
        """Restarts the child after pauses that grow, and are short again once it has run for STABLE_S."""
        while self._is_needed is not None and not self._is_needed():  # noqa: ASYNC110 - it depends on terms and on other nodes too
            await asyncio.sleep(NEEDED_LOOK_S)
        self.is_unneeded = False
        backoff = Backoff(RESTART_FIRST_S, RESTART_MAX_S)
        loop = asyncio.get_running_loop()
        while True:
            began_s = loop.time()
            try:
                why = f"ended with code {await self._run_once()}"
            except OSError as error:
                why = f"cannot be started: {error.strerror}"
            if loop.time() - began_s > STABLE_S:
                backoff.reset()
            pause_s = backoff.failed()
            log.warning("controllers %s; starting again in %.1f s", why, pause_s)
            await asyncio.sleep(pause_s)

    async def _run_once(self) -> int:
        with self._log_file.open("ab") as output:
            process = await subprocesses.start(
                sys.executable,
                str(launcher_path()),
                "--socket",
                str(self._socket),
                "--everybody",
                str(self._everybody),
                env=self._environment,
                stdin=asyncio.subprocess.PIPE,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
            self._process = process
        try:
            return await process.wait()
        finally:
            await self._end(process)

    @staticmethod
    async def _end(process: asyncio.subprocess.Process) -> None:
        if process.returncode is not None:
            return
        if process.stdin is not None:
            process.stdin.close()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(STOP_GRACE_S):
                await process.wait()
        if process.returncode is None:
            process.kill()
            await process.wait()
