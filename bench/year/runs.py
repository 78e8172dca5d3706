"""Makes a CronJob's runs on a founded cluster one after the other, and measures what the first founder stores for them.

The CronJob is suspended, so that the node's controller starts nothing. The same controller runs in this process, with a clock
that skips the idle rest of each minute. It creates and deletes the runs through the node's API.
"""

import asyncio
import shutil
import sqlite3
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from pathlib import Path

from controllers.cronjob import CronJobController
from veil.cli.dev_cluster.layout import ORGANISATIONS, Layout
from veil.client.api import ApiClient
from veil.client.kinds import CRONJOBS, WORKLOADS, Obj, Resource
from veil.client.kubeconfig import KubeConfig
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.programs.geth import GethClient
from veil.errors import ChainUnavailable
from veil.model.manifest.ending import ended
from veil.model.rollout.runs import LABEL_CRONJOB, MINUTE_S, run_name

FOUNDER, _, JOINER = ORGANISATIONS
HISTORY = 3
"""How many finished runs a CronJob keeps by default."""
PATIENCE_S = 180.0
LOOK_S = 0.05


class _Unsuspended(ApiClient):
    """Shows the CronJob as a user would write it."""

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        cronjob = await super().find(resource, name, namespace)
        return cronjob and cronjob | {"spec": cronjob["spec"] | {"suspend": False}}


def _cronjob(name: str) -> Obj:
    requests = {"cpu": "10m", "memory": "16Mi"}
    container = {"name": "main", "image": "veil.dev/busybox:1", "command": ["date"], "resources": {"requests": requests}}
    template = {"restartPolicy": "Never", "containers": [container]}
    spec = {"schedule": "* * * * *", "suspend": True}
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "CronJob",
        "metadata": {"name": name, "namespace": FOUNDER},
        "spec": spec | {"workload": {"spec": {"template": template}}},
    }


async def _until(holds: Callable[[], Awaitable[bool]]) -> None:
    async with asyncio.timeout(PATIENCE_S):
        while not await holds():  # noqa: ASYNC110 - it waits for other processes
            await asyncio.sleep(LOOK_S)


class FastCronJob:
    """Runs the controller, with a clock that stands at a minute until its run is over."""

    def __init__(self, api: ApiClient, controllers_api: ApiClient) -> None:
        self._api = api
        self._now_s = int(time.time()) // MINUTE_S * MINUTE_S
        self.cronjob = _cronjob(f"year-{int(time.time())}")
        self.name: str = self.cronjob["metadata"]["name"]
        self.controller = CronJobController(controllers_api, api, now_s=lambda: self._now_s)

    async def begin(self) -> None:
        await self._api.create(CRONJOBS, self.cronjob, FOUNDER)
        self.controller.queue.start()
        self.controller.on_changed(self.cronjob)

    async def run_once(self) -> None:
        """Returns once the next run's end is on the chain, and the oldest run is deleted."""
        self._now_s += MINUTE_S
        self.controller.on_changed(self.cronjob)
        await _until(self._has_ended)
        await _until(self._is_pruned)

    async def _has_ended(self) -> bool:
        run = await self._api.find(WORKLOADS, run_name(self.name, self._now_s), FOUNDER)
        return run is not None and ended(run) is not None

    async def _is_pruned(self) -> bool:
        return len((await self._api.list(WORKLOADS, FOUNDER, labels=f"{LABEL_CRONJOB}={self.name}"))["items"]) <= HISTORY


def _query(path: Path, query: str) -> int:
    with closing(sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True)) as database:
        return int(database.execute(query).fetchone()[0] or 0)


def sizes(directory: Path) -> Counter[str]:
    """Returns the node's counts and bytes. They leave out what docs/internals/storage.md gives an end within a day."""
    store = directory / "store.db"
    growing = "SELECT sum(pgsize - unused) FROM dbstat WHERE name IN "
    with closing(sqlite3.connect(f"{store.as_uri()}?mode=ro", uri=True)) as database:
        leaves = [directory / "blobs" / digest.hex() for (digest,) in database.execute("SELECT data FROM log")]
    return Counter(
        blocks=_query(store, "SELECT max(number) FROM blocks"),
        events=_query(store, "SELECT max(rv) FROM blocks"),
        store=_query(store, growing + "('log', 'ended')"),
        journal=_query(directory / "journal.db", growing + "('rounds', 'rounds_by_epoch', 'telemetry', 'counters')"),
        blobs=sum(path.stat().st_blocks * 512 for path in leaves if path.exists()),
    )


async def _switch(layout: Layout, verb: str, *, check: bool = True) -> None:
    """Stops or starts the last founder's machine."""
    command = [sys.executable, "-m", "veil", "dev", verb, JOINER, "--dir", str(layout.root)]
    await asyncio.to_thread(subprocess.run, command, check=check, stdout=sys.stderr)


async def _chain_bytes(layout: Layout) -> int:
    """Returns a validator's bytes after a restart, at which the databases compact their logs. CometBFT's own log has a limit."""
    await _switch(layout, "stop")
    await _switch(layout, "start")
    files = (path for path in ChainFiles(layout.node(JOINER)).root.rglob("*") if path.is_file() and path.parent.name != "cs.wal")
    return sum(path.stat().st_size for path in files)


async def measure_runs(layout: Layout, runs: int) -> tuple[dict[str, float], range]:
    """Returns what one run adds after the history has filled, and the blocks of the measured runs."""
    directory = layout.node(FOUNDER)
    async with (
        ApiClient(KubeConfig(server=f"unix://{directory / 'api.sock'}")) as api,
        _Unsuspended(KubeConfig(server=f"unix://{directory / 'ctl.sock'}")) as controllers_api,
    ):
        cronjob = FastCronJob(api, controllers_api)
        await cronjob.begin()
        try:
            for _ in range(HISTORY + 1):
                await cronjob.run_once()
            chain_bytes = await _chain_bytes(layout)
            await cronjob.run_once()  # the restart's own transactions end meanwhile
            before = sizes(directory)
            for _ in range(runs):
                await cronjob.run_once()
            after = sizes(directory)
            chain_bytes = await _chain_bytes(layout) - chain_bytes
        finally:
            await cronjob.controller.queue.close()
            await api.delete(CRONJOBS, cronjob.name, FOUNDER)
    blocks = range(before["blocks"] + 1, after["blocks"] + 1)
    geth = GethClient(ChainFiles(directory).geth_socket)
    for number in blocks:
        after["transactions"] += int(await geth.call("eth_getBlockTransactionCountByNumber", hex(number)), 16)
    return {name: (after[name] - before[name]) / runs for name in after} | {"chain": chain_bytes / (runs + 1)}, blocks


async def catch_up_s(layout: Layout, blocks: range) -> float:
    """Removes the last founder's copy of the chain, and returns the seconds that a new copy takes for each of ``blocks``."""
    files = ChainFiles(layout.node(JOINER))
    geth = GethClient(files.geth_socket)
    reached = 0

    async def reach(wanted: int) -> tuple[int, float]:
        async def is_there() -> bool:
            nonlocal reached
            with suppress(ChainUnavailable):
                reached = (await geth.block()).number
            return reached >= wanted

        await _until(is_there)
        return reached, time.monotonic()

    await _switch(layout, "stop")
    shutil.rmtree(files.root / "data")
    starting = asyncio.create_task(_switch(layout, "start", check=False))  # on a slow machine it gives up waiting first
    first, began_s = await reach(blocks[0])
    last, ended_s = await reach(blocks[-1])
    await starting
    if last == first:
        raise ValueError("the new copy caught up between two looks: give more --runs")
    return (ended_s - began_s) / (last - first)
