"""Deletes what an abandoned ceremony has left in a node's directory: its posts, and above all its seeds."""

from pathlib import Path

from veil.base import presence
from veil.secrecy.ceremony.post.shelf import KEPT_S, PostShelf

STATE = "ceremony"
"""The folder in the node's directory in which the dealer's command keeps its state (:mod:`veil.secrecy.ceremony.joint.files`)."""


def clear_abandoned(node_directory: Path, now_s: float) -> list[str]:
    """Deletes what has not changed for KEPT_S, and returns the names of what it deleted. It blocks, and raises OSError."""
    deleted = ["messages"] if PostShelf(node_directory).clear_if_abandoned(now_s) else []
    if presence.exists(node_directory / STATE):
        from veil.secrecy.ceremony.joint.files import forget_abandoned  # most nodes are never dealers

        if forget_abandoned(node_directory / STATE, older_than_s=KEPT_S):
            deleted.append("seeds")
    return deleted
