"""Holds what a node can do without. A feature is one folder here, and its name in :data:`FEATURES`.

A cluster places and runs workloads with none of them, and no part below and no other feature imports one. The command finds
what a feature adds by the names of its modules, and hands that to the node. Each of these modules is optional:

- ``capability``: its ``CAPABILITY`` is a class that is made from the node's ports (:mod:`veil.node.ports`), and describes the
  feature's loops, protocols and conditions. :mod:`veil.features.autoscaling.capability` is an example. To reach a Secret, a
  figure or a tenant's data, the feature also needs a line in :data:`veil.node.parts.feature_ports.GRANTS`.
- ``hosting``: ``open_runtime()`` takes the place of the container runtime where VEIL_RUNTIME is kubernetes. One feature has it.
- ``api``: its routes and its rules for writes, which its capability returns (:mod:`veil.api.extension`).
- ``messages``: what it sends to other nodes. Each request also needs its line in :mod:`veil.secrecy.access.table`.
- ``commands``: a package with a module for each of its ``COMMANDS``, which `veil --help` lists behind the command ``AFTER``.
- ``explanations``: its ``REASONS`` for `veil why` and the console, and their ``SUBJECT`` in the manual.
- ``claim_notes``: ``claim_notes(workload, replica, claims)`` adds to `veil why` if a replica waits for its data's node.
- ``room_notes``: ``room_notes(nodes)`` adds to `veil why` if a replica fits on no node.
- ``checks``: ``findings(settings)`` adds to `veil doctor --dir`.
- ``runtime_checks``: ``findings(settings)`` checks the runtime there, on a node whose runtime is its ``RUNTIME``.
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
