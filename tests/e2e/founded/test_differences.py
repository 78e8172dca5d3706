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
from tests.e2e.cluster.names import KIND
from veil.base.settings.loading import load_settings
from veil.base.settings.node import settings_by_variable
from veil.cluster.chain.contract import Contract
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.host.lending.stored import read_terms
from veil.model.wire.policy import read_policy

pytestmark = [pytest.mark.e2e, pytest.mark.founded, pytest.mark.timeout(300)]

REASONS = {
    "one dealer makes weak keys for few nodes, in seconds instead of minutes": """
        keys.parameters keys.floodingBits keys.class keys.circuits keys.maxDecryptions keys.decisionsAllowed keys.madeBy
        keys.trust keys.organisationsToDecrypt keys.dealers keys.runs keys.keptRun keys.block keys.blockHash""",
    "one person rotates the keys, and asks no node for consent": "VEIL_KEY_EPOCHS renewal.reason",
    "one administrator's key changes everything at once, without votes or delays": """
        registry.council registry.roles registry.timelock registry.timelockRoles registry.delaySeconds registry.codeOfThisRelease
        registry.founding registry.timelockCalls
        policy.notice_s""",
    "there are no organisations: any account may register, and all nodes write one namespace": """
        registry.isRestricted node.organisationName namespace.name VEIL_NODE_NAME label.kubernetes.io/hostname
        label.veil.dev/organisation namespace.labels""",
    "its chain needs no node, and it has no organisations to sign in its place": """
        policy.channel policy.channel_standby registry.channel""",
    "the nodes hide nothing from each other, so they lend whatever is free, unlimited": "lending.share veil/node/offers.py:1",
    "a person watches, so leases, pauses and an autoscaler's looks are short": """
        VEIL_PRESET veil/base/settings/node.py:1 veil/cli/dev_cluster/settings.py:1 veil/secrecy/placement/settings.py:1
        veil/node/parts/cluster_state.py:1
        veil/features/autoscaling/node/autoscalers.py:1""",
    "no owner keeps the rest of the processors, so containers may exceed their node's share": "veil/node/runtimes.py:1",
    "examples publish ports on whichever node they run": """
        VEIL_HOST_PORTS label.veil.dev/host-port.80 label.veil.dev/host-port.443 label.veil.dev/host-port.1024-65535""",
    "the user's own folders and servers are open": "VEIL_GIT_PATHS VEIL_GIT_HOSTS VEIL_REGISTRY_HOSTS VEIL_BACKUP_FOLDERS",
    "the demo also runs on kernels without user namespaces for containers": "VEIL_STRANGERS_AS_ROOT",
    "hundreds of nodes share one address, at free ports": "VEIL_LIBP2P_LISTEN VEIL_LIBP2P_ANNOUNCE VEIL_SERVICES_LISTEN",
    "a node refuses the key of one of its many neighbours": "VEIL_NODE_PEERID",
    "a report for a supporter may name the preset": "veil/cli/diagnosis/support_report.py:1",
    "anvil needs no Go, and goes on while a node is off": "chain.kind policy.finality VEIL_FINALITY" if KIND == "members" else "",
}
"""Says why a plain cluster differs, and in what. FILE:N is code that names the preset `dev` N times."""

OF_EACH_CLUSTER = """
    VEIL_CGROUP_PARENT VEIL_CHAIN_RPC VEIL_CONTRACT_ADDRESS VEIL_CONTRACT_BLOCK VEIL_NETWORK_SUBNET VEIL_POD_NETWORK
    keys.committee keys.digest keys.decisionsLeft keys.demands keys.workloads namespace.homePeers node.unschedulable
    registry.registry registry.implementation registry.extension registry.resourceVersion"""
"""These differ between any two clusters."""


def test_a_plain_cluster_differs_only_by_these(cluster: Cluster) -> None:
    with new_cluster("--capture") as plain:
        of_plain, of_founded = dict(facts(plain)), dict(facts(cluster))
    compared = sorted({*of_plain, *of_founded}.difference(OF_EACH_CLUSTER.split()))
    pairs = {name: (of_plain.get(name), of_founded.get(name)) for name in compared}
    different = {name: pair for name, pair in pairs.items() if pair[0] != pair[1]} | dict.fromkeys(branches())
    listed = set(" ".join(REASONS.values()).split())
    unlisted = [f"{name}: {pair}" for name, pair in different.items() if name not in listed]
    assert not unlisted, "\n".join(["these differ as (plain, founded), and have no reason here:", *unlisted])
    assert not listed - different.keys(), "these are the same now"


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
        "lending": msgspec.structs.asdict(read_terms(directory)),
        "chain": {"kind": cluster.chain["kind"]},
    }
    for part, fields in parts.items():
        yield from ((f"{part}.{name}", value) for name, value in fields.items())


async def read_registry(cluster: Cluster, *views: str) -> list[Any]:
    endpoints = Endpoints([cluster.chain["rpc"]], registry=cluster.chain["contract"])
    try:
        return [await Contract(endpoints, cluster.chain["contract"]).read(view) for view in views]
    finally:
        await endpoints.close()


def branches() -> Iterator[str]:
    """Yields the files of a node that know the preset `dev`, and how often they name it."""
    for path in sorted([*ROOT.glob("veil/**/*.py"), *ROOT.glob("controllers/**/*.py")]):
        text = path.read_text()
        if re.search("preset", text, re.I) and (count := text.count('"dev"')):
            yield f"{path.relative_to(ROOT)}:{count}"
