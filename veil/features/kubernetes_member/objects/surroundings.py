"""Holds what the node gives to the pod of one Instance."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Obj
from veil.host.agent.plan.addresses import LOOPBACK
from veil.host.agent.plan.spec import GRACE_MAX_S
from veil.host.runtime.images.reference import ImageReference

HOSTNAME_OVERRIDE_SINCE = (1, 34)
"""The first version that knows ``hostnameOverride``.

An older API server refuses the field. This one drops it unless its feature gate is set, which later ones have by default.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodSurroundings:
    """Holds what the node gives one Instance. Nothing of it comes from a template."""

    node: str
    """The name of the Veil node, never that of a machine."""
    settings: KubernetesSettings
    grace_max_s: float = GRACE_MAX_S
    registry_hosts: tuple[str, ...] = ()
    """The value of VEIL_REGISTRY_HOSTS."""
    pins: Mapping[ImageReference, str] = field(default_factory=dict)
    """The digests of the manifests that the node has read (:mod:`veil.features.kubernetes_member.instances.image_pins`)."""
    with_network: Callable[[Obj], Obj] = dict
    """Returns a pod's spec with the fields for its network. Without them the pod has no DNS server."""
    node_address: str = LOOPBACK.node
    """Programs are told this address as ``status.hostIP``."""
    version: str = ""
    """The API server's version, such as ``v1.34.2``; empty if it is unknown."""

    @property
    def knows_hostname_override(self) -> bool:
        return tuple(map(int, re.findall(r"[0-9]+", self.version)[:2])) >= HOSTNAME_OVERRIDE_SINCE
