"""What a node finds again after an update: the journal's steps, running containers, records of what was started, the registry's
storage, and the description of a key epoch's levels.

Messages that are stored are in tests/unit/model/wire/vectors/; a whole cluster is opened again by `make test-upgrade`.
"""

import hashlib
import json
from collections.abc import Sequence
from dataclasses import MISSING, fields
from pathlib import Path
from typing import Any

from tests.unit.surface.entries import Entries, Name, facts
from veil.base.types import Generation, ReplicaKey
from veil.cli.dev_cluster.layout import ClusterRecord, NodeRecord, ProcessRecord
from veil.cluster.channel import journal as channel
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.spec import LogPaths, Surroundings, plan_instance
from veil.model.store.journal import schema as journal
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources, object_id
from veil.secrecy.fhe.encoding import Encoding, ResourceScale, parse_encoding

LAYOUT = Path(__file__).parents[3] / "contracts" / "storage-layout.json"

TEMPLATE: dict[str, Any] = {
    "containers": [
        {"name": "main", "image": "app:1", "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}]},
        {"name": "other.one", "image": "app:1", "command": ["serve"], "env": [{"name": "A", "value": "b"}]},
    ],
    "volumes": [{"name": "scratch", "emptyDir": {"medium": "Disk"}}],
}


def stored() -> Entries:
    databases = _steps("journal.db", journal.MIGRATIONS) | _steps("channel.db", channel.MIGRATIONS)
    return databases | _containers() | _cluster() | _registry() | _encoding()


def _steps(file: str, migrations: Sequence[str]) -> Entries:
    """A step that was released is never edited: older files have done it already."""
    steps = (" ".join(step.split()) for step in migrations)
    digests = (hashlib.sha256(step.encode()).hexdigest() for step in steps)
    return {Name("stored", file, f"step {number}"): {"sha256": digest} for number, digest in enumerate(digests, 1)}


def _containers() -> Entries:
    """By its id and labels a container that runs is known again. With another one of these it is made anew."""
    key = ReplicaKey(object_id("default", "hello"), Generation(2), 1)
    limits = Resources(containers={"main": ContainerResources(cpu_milli=250, memory_bytes=64 << 20)})
    desired = DesiredInstance(key=key, namespace="default", workload="hello", spec=TEMPLATE, resources=limits)
    surroundings = Surroundings(
        node="node-1", log_paths=LogPaths(Path("/logs")), volumes_home=Path("/volumes"), network_home=Path("/networks")
    )
    found: Entries = {}
    for one in plan_instance(desired, surroundings).containers:
        known = {"id": one.spec.id, "stdout": str(one.spec.stdout), **one.spec.labels}
        known |= {f"mount {mount.destination}": str(mount.source) for mount in one.spec.mounts}
        found |= {Name("stored", f"container {one.name}", name): {"value": value} for name, value in known.items()}
    return found


def _cluster() -> Entries:
    """The record of `veil dev up`: what old ones do not have cannot be needed."""
    return {
        Name("stored", "cluster.json", f"{kind.__name__}.{field.name}"): facts(
            required=(field.default is MISSING and field.default_factory is MISSING) or None
        )
        for kind in (ClusterRecord, NodeRecord, ProcessRecord)
        for field in fields(kind)
    }


def _registry() -> Entries:
    """Each member of each type at its place, and the order of enums."""
    layout = json.loads(LAYOUT.read_text())
    found = {Name("stored", "registry", name): {"value": place["slot"]} for name, place in layout["namespaces"].items()}
    for owner, members in layout["types"].items():
        found |= {Name("stored", f"registry {owner}", member): {} for member in members}
    for owner, members in layout["enums"].items():
        found |= {Name("stored", f"registry enum {owner}", member): {"value": value} for value, member in enumerate(members)}
    return found


def _encoding() -> Entries:
    sizes = (0, 1000, 2000)
    resources = (ResourceScale("cpu_milli", sizes, sizes), ResourceScale("memory_bytes", sizes, sizes))
    text = Encoding(4, "tables", 4, resources, {"cpu_milli": 1000, "memory_bytes": 1000}).to_json()
    parse_encoding(text)
    return {Name("stored", "key epoch", "encoding 4"): {"value": text.decode()}}
