"""Holds the warning and the advice for a key epoch that does not seal its marks."""

SHOWS_ORDER = "a decision for several replicas shows the committee the order of all nodes with room"
ROTATE = "when all nodes run 0.5.0 or later, rotate the keys to end that (docs/how-to/hold-a-ceremony.md)"
