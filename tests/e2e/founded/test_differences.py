"""Lists every difference between a plain development cluster and a founded one, as two running clusters show it.

What a test proves on a plain cluster holds for users only apart from these. Add a line only with a reason that they would accept.
"""

import asyncio
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import psutil
import pytest

from tests.e2e.cluster.dev_cluster import ROOT, Cluster, new_cluster
from veil.chain.contract import Contract
from veil.chain.endpoints.failover import Endpoints
from veil.config import load_settings, settings_by_variable
from veil.wire.policy import read_policy

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.timeout(300)]

DIFFERENCES = {}

OF_EACH_CLUSTER = {}
"""These differ between any two clusters."""


def test_a_plain_cluster_differs_only_by_these(cluster: Cluster) -> None:
    with new_cluster("--capture") as plain:
        of_plain, of_founded = dict(facts(plain)), dict(facts(cluster))
    pairs = {name: (of_plain.get(name), of_founded.get(name)) for name in sorted({*of_plain, *of_founded} - OF_EACH_CLUSTER)}
    different = {name: pair for name, pair in pairs.items() if pair[0] != pair[1]} | dict.fromkeys(branches())
    unlisted = [f"{name}: {pair}" for name, pair in different.items() if name not in DIFFERENCES]
    assert not unlisted, "\n".join(["these differ as (plain, founded), and have no reason here:", *unlisted])
    assert not DIFFERENCES.keys() - different.keys(), "these are the same now"


def facts(cluster: Cluster) -> Iterator[tuple[str, Any]]:
    """Yields what the first node runs with, and what it shows of its cluster."""
    node = cluster.status()["nodes"][0]
    directory = Path(node["directory"])

    def shown(*command: str) -> Any:
        return json.loads(cluster.veil(*command, "--dir", str(directory), "-o", "json").stdout)

    settings = load_settings(directory, psutil.Process(node["pids"]["node"]).environ())
    for variable, (group, field) in settings_by_variable().items():
        yield variable, str(getattr(getattr(settings, group) if group else settings, field.name)).replace(str(directory), "DIR")
    policy, is_restricted = asyncio.run(read_registry(cluster, "getClusterPolicy", "isRestricted"))
    own = cluster.get("node", node["name"])
    namespace = cluster.get("namespace", cluster.namespace or "default")
    parts = {
        "policy": msgspec.structs.asdict(read_policy(policy)),
        "keys": shown("key", "show"),
        "registry": shown("registry", "status") | {"isRestricted": is_restricted},
        "label": own["metadata"]["labels"],
        "node": own["spec"] | {"organisationName": own["status"].get("organisationName")},
        "renewal": {"reason": [entry["reason"] for entry in own["status"]["conditions"] if entry["type"] == "KeysRenewed"]},
        "namespace": namespace["spec"] | {"name": namespace["metadata"]["name"], "labels": namespace["metadata"].get("labels")},
        "chain": {"kind": cluster.chain["kind"]},
    }
    for part, fields in parts.items():
        yield from ((f"{part}.{name}", value) for name, value in fields.items())


async def read_registry(cluster: Cluster, *views: str) -> list[Any]:
    endpoints = Endpoints([cluster.chain["rpc"]], registry=cluster.chain["contract"])
    try:
        return [await Contract(endpoints, cluster.chain["contract"]).read_plain(view) for view in views]
    finally:
        await endpoints.close()


def branches() -> Iterator[str]:
    """Yields the files of a node that know the preset `dev`, and how often they name it."""
    for path in sorted([*ROOT.glob("veil/**/*.py"), *ROOT.glob("controllers/**/*.py")]):
        text = path.read_text()
        if re.search("preset", text, re.I) and (count := text.count('"dev"')):
            yield f"{path.relative_to(ROOT)} x{count}"
