"""Names how a workload leaves its places to another one. Manifests need this, and so it imports nothing."""

LABEL_NEXT_RUN = "veil.dev/next-run"
"""This label names the workload that gets the places of this one's replicas once they have succeeded."""

PLACE_KEPT_MAX_S = 15 * 60
"""How long a node keeps a place for that workload."""
