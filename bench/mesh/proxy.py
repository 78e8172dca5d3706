"""What it costs to be behind a proxy: ``make bench-proxy``.

Two founded clusters with production keys run on this machine together, and take turns. In one, all machines reach each other
directly. The other is that of `make test-closed-sites`: lab and city reach only clinic's port 443, each through a Squid, and
city's Squid opens TLS. No line has a delay or a limit, so the figures show the processor's work. Each is a median.

- A download goes from one workload to another, by name, and is timed in the container.
- A placement is that of the page on founding, typed at city: three replicas on three machines, until they are available.
"""

import argparse
import asyncio
import json
import os
import statistics
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import redirect_stdout
from functools import partial

from bench.apply import in_turn
from bench.mesh.wires import wires
from tests.closed_sites.sites import Sites, closed_sites, open_sites
from tests.closed_sites.web_servers import run_at, start_web_servers
from tests.organisations.founders import PAGE
from tests.waiting import eventually

DOWNLOADS = (("lab", "clinic"), ("city", "clinic"), ("clinic", "city"), ("lab", "city"))
"""Each is the site that sends, and the site that receives."""


async def prepare(sites: Sites, size_mb: int) -> None:
    await sites.found()
    await sites.join(await sites.invite())
    await start_web_servers(sites)
    for site in sites.servers:
        await run_at(sites, site, f"truncate -s {size_mb * 10**6} /tmp/large")


def download_mb_per_s(sender: str, receiver: str, size_mb: int, sites: Sites) -> float:
    """Raises AssertionError if any byte is missing: wget compares with the announced length."""
    script = f"time -f %e wget -qO /dev/null http://at-{sender}:8080/large 2>&1"
    return size_mb / float(asyncio.run(run_at(sites, receiver, script)))


def placement_s(sites: Sites) -> float:
    def containers() -> list[list[str]]:
        return [server.containers() for server in sites.servers.values()]

    city, before = sites.servers["city"], containers()
    began_s = time.monotonic()
    asyncio.run(city.operator.follow(PAGE, "5. Use it"))
    took_s = time.monotonic() - began_s
    asyncio.run(city.run("veil delete workload/hello"))
    eventually(lambda: containers() == before, timeout_s=60, what="its replicas have ended", every_s=1)
    return took_s


def compare(name: str, measure: Callable[[Sites], float], clusters: Sequence[Sites], runs: int) -> dict[str, float]:
    """Returns a row's fields. A first pair is left out: it opens connections and loads keys."""
    direct, proxy = (figures[1:] for figures in in_turn(runs + 1, *(partial(measure, sites) for sites in clusters)))
    print(f"{name}: direct {direct}, proxy {proxy}")
    return {f"{name}_direct": round(statistics.median(direct), 1), f"{name}_proxy": round(statistics.median(proxy), 1)}


def measure(clusters: Sequence[Sites], options: argparse.Namespace) -> dict[str, float]:
    fields = {"runs": options.runs, "cores": len(os.sched_getaffinity(0)), "load_average": round(os.getloadavg()[0], 2)}
    for sender, receiver in DOWNLOADS:
        download = partial(download_mb_per_s, sender, receiver, options.mb)
        fields |= compare(f"{sender}_to_{receiver}_mb_per_s", download, clusters, options.runs)
    return fields | compare("placement_s", placement_s, clusters, options.runs)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mb", type=int, default=100, help="the size of a download")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    with redirect_stdout(sys.stderr), wires() as network, open_sites(network, "def") as direct, closed_sites(network) as closed:
        for sites in (direct, closed):
            asyncio.run(prepare(sites, options.mb))
        fields = measure((direct, closed), options)
    print(json.dumps(fields) if options.json else "\n".join(f"{name}: {value}" for name, value in fields.items()))


if __name__ == "__main__":
    main()
