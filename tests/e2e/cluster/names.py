"""Says which kind of cluster the end-to-end tests share, and what their tenant's things are called there."""

import os

from veil.cli.dev_cluster.layout import ORGANISATIONS

KIND = os.environ.get("VEIL_TEST_CLUSTER", "plain")
UP_OPTIONS = {"plain": (), "founded": ("--founded", "--chain", "anvil"), "members": ("--founded",)}[KIND]
IS_FOUNDED = KIND != "plain"

NODES = HOME, SECOND, THIRD = ORGANISATIONS if IS_FOUNDED else ("node-1", "node-2", "node-3")
"""The tenant's own node, and those of the two other organisations."""

NAMESPACE = HOME if IS_FOUNDED else "default"
