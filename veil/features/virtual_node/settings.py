"""The chart veil-virtual-node gives the virtual node its values as one JSON document."""

from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Literal

import msgspec

from veil.base.types import Obj
from veil.errors import ConfigInvalid

MOUNTED = Path("/etc/veil")
"""This directory has the chart's key, and the kubeconfig for Veil."""

EVERY = "*"


class _Values(msgspec.Struct, frozen=True, rename="camel"):
    """Reads fields by the names that they have in the chart."""


class OpenedNamespace(_Values, frozen=True):
    """Says which organisations may run the Pods of a namespace, and which service accounts may use the API from there."""

    hosts: Annotated[tuple[str, ...], msgspec.Meta(min_length=1)] | Literal["any"]
    api_accounts: tuple[str, ...] = ()

    @property
    def organisations(self) -> tuple[str, ...]:
        """Returns the trusted accounts; none if any member may be the host."""
        return () if isinstance(self.hosts, str) else tuple(sorted({host.lower() for host in self.hosts}))

    def allows_api(self, account: str) -> bool:
        return account in self.api_accounts or EVERY in self.api_accounts


class NetworkValues(_Values, frozen=True):
    """Describes the cluster's network: the ranges of its Pods and Services, and its resolver."""

    ranges: tuple[str, ...] = ()
    dns: str = ""
    domain: str = "cluster.local"


class CertificateValues(_Values, frozen=True):
    """Says who signs the kubelet port's certificate, and whether the virtual node approves its own request."""

    approve: bool = False
    signer: str = "kubernetes.io/kubelet-serving"


class PoolValues(_Values, frozen=True):
    """Describes the TaskPools for Pods that run to completion."""

    enabled: bool = False
    slot: Obj = {}
    min_slots: int = 0
    max_slots: int = 1


class VirtualNodeSettings(_Values, frozen=True):
    """Holds the chart's values, which its values.yaml explains, and what the pod knows of itself."""

    image: str = ""
    image_pull_policy: str = "IfNotPresent"
    image_pull_secrets: tuple[str, ...] = ()
    node_name: str = "veil"
    node_labels: dict[str, str] = {}
    provider_id: str = msgspec.field(default="", name="providerID")
    taint: bool = True
    budget: Obj = {}
    namespaces: dict[str, OpenedNamespace] = {}
    network: NetworkValues = NetworkValues()
    certificate: CertificateValues = CertificateValues()
    pool: PoolValues = msgspec.field(default_factory=PoolValues)
    tolerations: tuple[Obj, ...] = ()
    node_selector: dict[str, str] = {}
    extra_env: tuple[Obj, ...] = ()
    extra_volumes: tuple[Obj, ...] = ()
    extra_volume_mounts: tuple[Obj, ...] = ()

    namespace: str = "veil-system"
    """The namespace of the chart."""
    address: str = ""
    """The address of the virtual node's own pod."""
    link_host: str = ""
    """The address of the Service at which stand-ins reach the virtual node."""
    link_port: int = 10260
    key: bytes = b""
    """Random bytes that last as long as the installation."""

    def opened(self, namespace: str) -> OpenedNamespace | None:
        """Returns the rules for a namespace; None if its Pods may not run in Veil."""
        return self.namespaces.get(namespace) or self.namespaces.get(EVERY)


def read_settings(environment: Mapping[str, str], mounted: Path = MOUNTED) -> VirtualNodeSettings:
    """Returns the settings of the chart's pod. Raises ConfigInvalid."""
    try:
        return msgspec.structs.replace(
            msgspec.json.decode(environment["CHART_VALUES"], type=VirtualNodeSettings),
            namespace=environment["POD_NAMESPACE"],
            address=environment["POD_IP"],
            key=(mounted / "key").read_bytes(),
        )
    except (KeyError, OSError, msgspec.DecodeError) as error:
        raise ConfigInvalid(
            f"the virtual node's settings cannot be read: {error}", hint="install it with the chart veil-virtual-node"
        ) from error
