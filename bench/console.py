"""The console with 5,000 instances of which 20 change each second: ``python -m bench.console [--visits 5] [--json]``.

The page, the console and the node's API are real; the instances, and what they use, are put into the node. Needs
``make .setup/browser``. Times end when a row or the filtered rows are drawn. The page's processor time is Chromium's own count
for its main thread: on a busy machine it says more than the times. Ends with 1 where a figure is over its limit.
"""

import argparse
import asyncio
import json
import statistics
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path
from shutil import which
from typing import Any

import msgspec

from tests.doubles.api import FakeNode, a_workload, an_instance
from veil.api.console.server import Console
from veil.base.types import Obj
from veil.client.blocking import unix_config
from veil.model.wire.peers.use import ContainerFigures, InstanceUse

INSTANCES = 5000
CHANGES_PER_S = 20

LIMITS = {"first_rows_ms": 1000.0, "filter_ms": 50.0, "page_cpu_percent": 10.0}
"""What people do not wait for."""

WATCHED_S = 6.0
SETTLED_S = 2.0

NOWHERE_ELSE = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"

FIRST_ROWS = """() => new Promise((done) => {
  const began = performance.now();
  location.hash = "workloads/default/big";
  const row = () => document.querySelector("[aria-label=Instances] tr.opens");
  const look = () => requestAnimationFrame(() => (row() ? setTimeout(() => done(performance.now() - began)) : look()));
  look();
})"""
"""What a frame finds is drawn by it; a task after it begins once it was."""

FILTERED = """() => new Promise((done) => {
  const field = document.querySelector("input[type=search]"), began = performance.now();
  field.value = "node-7 big-1-40";
  field.dispatchEvent(new Event("input", { bubbles: true }));
  const isFiltered = () => field.closest(".bar").textContent.includes(" of 5000");
  const look = () => requestAnimationFrame(() => (isFiltered() ? setTimeout(() => done(performance.now() - began)) : look()));
  look();
})"""


class Figure(msgspec.Struct, frozen=True, kw_only=True):
    """Medians of all visits of the page."""

    first_rows_ms: float
    filter_ms: float
    page_cpu_percent: float
    """Of one core, while instances change."""
    instances: int
    changes_per_s: float
    """That came to the page while it was watched."""
    visits: int


class _Use:
    """Implements the API's UseSource: pages ask for it every five seconds."""

    async def used(self, instances: Sequence[Obj]) -> dict[tuple[str, str], InstanceUse]:
        return {(one["metadata"]["namespace"], one["metadata"]["name"]): _used(one["spec"]["replica"]) for one in instances}

    def is_own(self, instance: Obj) -> bool:
        return True


def _used(replica: int) -> InstanceUse:
    main = ContainerFigures(name="main", cpu_milli=replica, cpu_ms=replica, memory_bytes=replica << 20)
    return InstanceUse(object_id=bytes(32), generation=1, replica=replica, disk_bytes=replica << 20, containers=(main,))


def _instance(number: int, restarts: int = 0) -> Obj:
    return an_instance(f"big-1-{number}", node=f"node-{number % 50}", restarts=restarts)


async def _change(node: FakeNode) -> None:
    """Another one each time, and on time also when one was late."""
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    for number in count(1):
        node.store.put(_instance(number * 7919 % INSTANCES, restarts=number))
        await asyncio.sleep(began_s + number / CHANGES_PER_S - loop.time())


async def _visit(page: Any, counts: Any, node: FakeNode) -> tuple[float, float, float, float]:
    await page.evaluate("() => { location.hash = 'members' }")
    await asyncio.sleep(SETTLED_S)
    first_rows_ms = await page.evaluate(FIRST_ROWS)
    await asyncio.sleep(SETTLED_S)
    before_s, began_s, version = await _busy_s(counts), time.monotonic(), node.store.resource_version
    await asyncio.sleep(WATCHED_S)
    took_s = time.monotonic() - began_s
    percent = 100 * (await _busy_s(counts) - before_s) / took_s
    return first_rows_ms, await page.evaluate(FILTERED), percent, (node.store.resource_version - version) / took_s


async def _busy_s(counts: Any) -> float:
    found = (await counts.send("Performance.getMetrics"))["metrics"]
    return next(float(one["value"]) for one in found if one["name"] == "TaskDuration")


async def measure(visits: int) -> Figure:
    from playwright.async_api import async_playwright

    with tempfile.TemporaryDirectory() as directory:
        node = FakeNode(Path(directory))
        node.give(use=_Use())
        await node.start()
        node.store.put(a_workload("big", replicas=INSTANCES))
        with node.store.batch():
            for number in range(INSTANCES):
                node.store.put(_instance(number))
        console = Console({})
        address = f"{await console.listen()}#ticket={console.ticket(unix_config(node.socket))}"
        changing = asyncio.create_task(_change(node))
        async with async_playwright() as started:
            browser = await started.chromium.launch(executable_path=which("chromium"), args=[NOWHERE_ELSE])
            page = await browser.new_page()
            counts = await page.context.new_cdp_session(page)
            await counts.send("Performance.enable", {"timeDomain": "threadTicks"})
            await page.goto(address)
            await page.wait_for_selector("nav")
            seen = [await _visit(page, counts, node) for _ in range(visits)]
            await browser.close()
        changing.cancel()
        with suppress(asyncio.CancelledError):
            await changing
        await console.close()
        await node.close()
    first_rows_ms, filter_ms, percent, changes_per_s = (round(statistics.median(column), 1) for column in zip(*seen, strict=True))
    return Figure(
        first_rows_ms=first_rows_ms,
        filter_ms=filter_ms,
        page_cpu_percent=percent,
        instances=INSTANCES,
        changes_per_s=changes_per_s,
        visits=visits,
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--visits", type=int, default=5)
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    found = msgspec.to_builtins(asyncio.run(measure(given.visits)))
    over = [name for name, limit in LIMITS.items() if found[name] > limit]
    if given.json:
        print(json.dumps(found, indent=2))
    else:
        limits = {name: f"   limit {limit:g}{', OVER' if name in over else ''}" for name, limit in LIMITS.items()}
        print("\n".join(f"{name:<18}{value}{limits.get(name, '')}" for name, value in found.items()))
    sys.exit(bool(over))


if __name__ == "__main__":
    main()
