"""Reports how a workload was placed: its entries on the chain, and what each party received.

The chain is read by a bare ``eth_getLogs``, not through the node's own view of it.
"""

import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from veil.base.output.terminal import BoxedTable, StyledText, TerminalWriter
from veil.base.types import NOTHING, Digest, public_name
from veil.cli.dev_cluster.layout import ClusterRecord, Layout
from veil.client.api import ApiClient
from veil.client.kinds import INSTANCES, WORKLOADS
from veil.client.kubeconfig import KubeConfig
from veil.cluster.chain.endpoints.rpc import LogEntry, Rpc
from veil.cluster.chain.events.logs import decode as decode_log
from veil.cluster.chain.events.logs import in_chain, parse
from veil.cluster.chain.ports import ChainEvent, EpochPublished, ObjectApplied, PlacementsAppended
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import NotFound
from veil.model.manifest.values.conditions import find_condition
from veil.model.wire.codec import decode
from veil.model.wire.dealers import decode_epoch
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import KINDS, DemandEnvelope, Envelope, demand_id, object_id
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.pads.difference import DIFFERENCE_BYTES


async def report(layout: Layout, namespace: str, name: str) -> None:
    """Prints the placement log, what was sent, and who saw it. Raises NotFound when there is no cluster or no such workload."""
    record = layout.existing()
    if not record.nodes:
        raise NotFound(f"no nodes in {layout.root}", hint=f"start a cluster with `{layout.command('up --replace')}`")
    namespace_nodes = [node for node in record.nodes if layout.is_founded and node.name == namespace]
    home = Path((namespace_nodes or record.nodes)[0].directory)
    async with ApiClient(KubeConfig(server=f"unix://{home / 'api.sock'}")) as api:
        instances = [
            instance for instance in (await api.list(INSTANCES, namespace))["items"] if instance["spec"]["workload"] == name
        ]
        workload = await api.find(WORKLOADS, name, namespace)
    events = await _events(record)
    blobs = BlobStore(home / "blobs")
    epoch = _epoch(layout, events, blobs)
    envelope, demand = _anchored(namespace, public_name(workload) if workload else name, events, epoch)
    winners = [node for instance in instances if (node := instance.get("status", {}).get("node"))]
    decoded_envelope = decode(envelope, Envelope)
    terminal = TerminalWriter(sys.stdout)
    terminal.table(_leaves(instances, events))
    is_at_home = decoded_envelope.unshared and not (demand and demand.shared_resources)
    if demand is None and not is_at_home:
        raise NotFound(f"the chain has no demand of {namespace}/{name} in epoch {epoch.epoch} yet", hint="try again in a moment")
    terminal.table(_parts(envelope, demand, epoch, blobs, is_blank=is_at_home))
    threshold = epoch.threshold
    committee = len(epoch.committee)
    terminal.table(
        parties(
            public_template=not decoded_envelope.template,
            hidden_names=bool(decoded_envelope.steering.sealed_name),
            winners=winners,
            threshold=threshold,
            committee=committee,
            sealed=epoch.seals_marks,
            is_founded=layout.is_founded,
            is_at_home=is_at_home,
            had_round=not instances or any(_had_round(instance) for instance in instances),
        )
    )


def _had_round(instance: dict[str, Any]) -> bool:
    return find_condition(instance, "DecryptionChecked").get("reason") != "NoDecision"


async def _events(record: ClusterRecord) -> list[tuple[int, ChainEvent]]:
    """Returns every event of the registry with its block."""
    rpc = Rpc(record.rpc_url)
    try:
        log_filter = {"address": record.contract, "fromBlock": "0x0", "toBlock": "latest"}
        logs = [parse(entry) for entry in await rpc.call(list[LogEntry], "eth_getLogs", log_filter)]
    finally:
        await rpc.close()
    return [(log.block, decode_log(log)) for log in logs if in_chain(log)]


def _leaves(instances: list[dict[str, Any]], events: list[tuple[int, ChainEvent]]) -> BoxedTable:
    """Returns a table of each instance's leaf, beside the append that the chain has at its place."""
    appends = {(event.shard, event.sequence): (block, event) for block, event in events if isinstance(event, PlacementsAppended)}
    table = BoxedTable(
        "The placement log, read from the chain", ("INSTANCE", "SHARD", "SEQ", "BLOCK", "LEAF", "ROOT", "ON CHAIN")
    )
    for instance in instances:
        placement = instance.get("status", {}).get("placement")
        if not placement or "sequence" not in placement:
            table.add_row(instance["metadata"]["name"], "", "", "", "", "", "not appended yet" if placement else "not placed")
            continue
        block, event = appends.get((placement["shard"], placement["sequence"]), (0, None))
        root = event.root.hex() if event else "none"
        matches = StyledText("yes", "green") if root == placement["root"] else StyledText("NO", "red")
        row = (
            str(placement["shard"]),
            str(placement["sequence"]),
            str(block),
            _short(placement["leaf"]),
            _short(placement["root"]),
        )
        table.add_row(instance["metadata"]["name"], *row, matches)
    return table


def _anchored(
    namespace: str, name: str, events: list[tuple[int, ChainEvent]], epoch: KeyEpoch
) -> tuple[bytes, DemandEnvelope | None]:
    """Returns the workload's newest envelope on the chain, and its demand in ``epoch`` if it has one."""
    workload_id = object_id(namespace, name)
    applied_events = [event for _, event in events if isinstance(event, ObjectApplied)]
    envelopes = [event for event in applied_events if event.object_id == workload_id and event.kind == KINDS["Workload"]]
    if not envelopes:
        raise NotFound(f"the chain has no Workload {namespace}/{name}", hint="`veil get workloads -A` lists the workloads")
    demands = [event for event in applied_events if event.object_id == demand_id(workload_id, epoch.epoch)]
    envelope = envelopes[-1].envelope
    demand = decode(demands[-1].envelope, DemandEnvelope) if demands else None
    return envelope, demand if demand and demand.resources == decode(envelope, Envelope).resources else None


def _parts(envelope: bytes, demand: DemandEnvelope | None, epoch: KeyEpoch, blobs: BlobStore, *, is_blank: bool) -> BoxedTable:
    """Lists the form and the size in which each part travelled."""
    workload = decode(envelope, Envelope)
    table = BoxedTable("What was sent", ("PART", "FORM", "SIZE", "SHA-256"))
    table.add_row(
        "alias, replicas" if workload.steering.sealed_name else "name, labels, replicas", "in clear", f"{len(envelope):,} B", ""
    )
    for part, form, digest in (
        ("image and command", "sealed" if workload.template else "in clear", workload.template or workload.body),
        ("exact resources", "sealed", workload.resources),
        ("a blank demand" if is_blank else "what a replica needs", "ciphertext", demand.demand if demand else b""),
    ):
        if digest:
            table.add_row(part, form, f"{len(blobs.read(Digest(digest))):,} B", _short(digest.hex()))
    if demand is None:
        return table
    key = PublicKeyEncryptor(blobs.read(Digest(epoch.public_key)), blobs.read(Digest(epoch.encoding)))
    free_bytes = DIFFERENCE_BYTES if key.uses_pads else len(key.telemetry(NOTHING, 0.0))
    table.add_row("what a node has free", "ciphertext", f"{free_bytes:,} B", "new in each round")
    return table


# Many arguments: each is one fact of the placement that changes a row.
def parties(
    *,
    public_template: bool,
    winners: Iterable[str],
    threshold: int,
    committee: int,
    sealed: bool,
    is_founded: bool = False,
    hidden_names: bool = False,
    is_at_home: bool = False,
    had_round: bool = True,
) -> BoxedTable:
    """Lists what each role saw, as ``veil.secrecy.access.table`` allows it. Each row adds to that of the members.

    ``sealed`` is true in a key epoch that seals its marks. ``is_at_home`` is true if only home nodes have the workload's keys.
    """
    template = "image and command"
    whole_decision = "the decision: which nodes are best or, for several replicas, the order of all that have room"
    committee_sees = "which nodes got an offer; where each replica runs" if sealed else whole_decision
    coordinator_sees = "whether any node fits; all marked nodes (the best, in no order)" if sealed else "the decision"
    if not had_round:
        committee_sees = "at most which nodes got an offer, and where each replica runs"
        coordinator_sees = "which nodes accepted an offer"
    needs = "the exact resources" if is_at_home else "what a replica needs"
    table = BoxedTable("What each party saw", ("PARTY", "IN CLEAR", "ENCRYPTED OR HASHED"), lines=True)
    names = "an alias" if hidden_names else "name, labels"
    table.add_row("readers of the chain", f"{names}, selectors, policy, number of replicas", "hashes of the rest")
    table.add_row(
        "all members",
        "the same; " + (f"{template}; " if public_template else "") + "which nodes won lately",
        needs + ("" if public_template else f"; {template}"),
    )
    table.add_row(
        f"the committee ({threshold} of {committee} decrypt)", committee_sees, "what each node has free" if had_round else ""
    )
    table.add_row("the coordinator and its stand-ins", f"{coordinator_sees}; where each replica runs", "the exact resources")
    if sealed and had_round:
        table.add_row("each candidate", "whether it is marked itself; whether any node fits", "")
    table.add_row("nodes with an offer", "the exact resources", "")
    table.add_row(f"winners: {', '.join(sorted(set(winners))) or 'none yet'}", "everything of the replicas that they run", "")
    table.add_row("home nodes, viewers", "the whole workload, with its logs", "")
    table.caption = (
        "No party saw what another node has free. A node can have several roles: each node of a new development cluster "
        f"is in the committee, and {threshold} of them together could decrypt every figure."
        + ("" if is_founded else " So could the one dealer that made its keys.")
    )
    if is_at_home:
        table.caption = "Only home nodes have this workload's keys. The committee has no shares of them, and no true demand."
    return table


def _short(digest: str) -> str:
    return f"{digest[:10]}…"


def _epoch(layout: Layout, events: list[tuple[int, ChainEvent]], blobs: BlobStore) -> KeyEpoch:
    digests = [event.digest for _, event in events if isinstance(event, EpochPublished)]
    if not digests:
        raise NotFound("the chain has no active key epoch", hint=f"see `{layout.command('status')}`")
    return decode_epoch(blobs.read(digests[-1]))
