"""Defines the metrics that a node counts while it works. :mod:`veil.api.metrics.exposition` adds those of its objects.

One process is one node, so the metrics are global, as the log is: each component counts its own work here. No label names
another member: each decision reveals a little about which nodes have room, and counts by member would add that up for a reader.
docs/reference/metrics.md lists each metric with its alarm.
"""

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram, disable_created_metrics

from veil import __version__

disable_created_metrics()  # type: ignore[no-untyped-call]  # a second series for each counter, which nothing reads

REGISTRY = CollectorRegistry()

UNKNOWN = float("nan")
"""The value of a gauge before its first measurement. No comparison in an alarm is true for it."""

BUILD = Gauge("veil_build_info", "Always 1.", ["version"], registry=REGISTRY)
BUILD.labels(__version__).set(1)

# the chain

APPLIED_BLOCK = Gauge("veil_chain_applied_block_timestamp_seconds", "Timestamp of the newest block read.", registry=REGISTRY)
APPLIED_BLOCK.set(UNKNOWN)

REORGS = Counter("veil_chain_reorgs", "Times that the chain replaced blocks that had been read.", registry=REGISTRY)

TRANSACTIONS = Counter(
    "veil_chain_transactions",
    "Transactions to the registry: mined, or the error that they caused.",
    ["function", "result"],
    registry=REGISTRY,
)

BALANCE = Gauge("veil_operator_balance_wei", "Balance of the operator's account, which pays for transactions.", registry=REGISTRY)
BALANCE.set(UNKNOWN)

CHAIN_DISK_LEFT = Gauge("veil_chain_disk_left_seconds", "How long the disk of the members' chain lasts.", registry=REGISTRY)
CHAIN_DISK_LEFT.set(UNKNOWN)

# the mesh

CONNECTIONS = Gauge("veil_mesh_connections", "Members that this node has a connection with.", registry=REGISTRY)

# rounds

ROUNDS = Counter(
    "veil_rounds",
    "Placement rounds that ended for this node, as their coordinator or as a member of the committee.",
    ["role", "outcome"],
    registry=REGISTRY,
)

WITHHELD = Counter("veil_withheld", "Rounds in which this member withheld its part, by reason.", ["reason"], registry=REGISTRY)

ROUND_STEP = Histogram(
    "veil_round_step_seconds",
    "From a round's opening (for a member: from its request) to the end of a step.",
    ["step"],
    buckets=(0.1, 0.25, 0.5, 1, 1.5, 3, 6, 12),
    registry=REGISTRY,
)

DECISIONS_LEFT = Gauge(
    "veil_decisions_left", "Decisions until this member reaches a limit of the key epoch.", ["epoch"], registry=REGISTRY
)

# the process

API_REQUEST = Histogram(
    "veil_api_request_duration_seconds",
    "How long the API took to answer. Watches, logs and commands are left out.",
    ["verb", "resource"],
    buckets=(0.01, 0.1, 1, 10),
    registry=REGISTRY,
)

LOOP_LAG = Histogram(
    "veil_event_loop_lag_seconds",
    "How late a timer fired, measured once a second. All work of the node is delayed by this much.",
    buckets=(0.005, 0.02, 0.1, 0.5, 2),
    registry=REGISTRY,
)
