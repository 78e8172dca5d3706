"""Holds what a node can do without. A feature is one folder here, and its name in :data:`FEATURES`.

A cluster places and runs workloads with none of them, and no part below imports one. The command finds what a feature adds by
the names of its modules, and hands that to the node.
"""

from importlib import import_module
from importlib.util import find_spec
from types import ModuleType

FEATURES = (
    "guest_list",
    "usage",
    "gitops",
    "backups",
    "autoscaling",
    "web_sites",
    "place_pools",
    "task_pools",
    "overview",
    "kubernetes_member",
    "virtual_node",
)


def modules_named(name: str) -> list[ModuleType]:
    """Imports the module ``name`` of each feature that has one, in the order of :data:`FEATURES`."""
    candidates = (f"{__name__}.{feature}.{name}" for feature in FEATURES)
    return [import_module(candidate) for candidate in candidates if find_spec(candidate) is not None]
