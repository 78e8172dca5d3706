"""Describes what a node offers to workloads, and the labels by which they select such a node."""

from veil.base.types import GIVEN
from veil.model.wire.codec import ExtensibleMessage
from veil.model.wire.datasets import DatasetOffer
from veil.model.wire.scalars import UInt

NETWORK_LABEL = "veil.dev/host-network"
PID_LABEL = "veil.dev/host-pid"
IPC_LABEL = "veil.dev/host-ipc"
NFS_LABEL = "veil.dev/nfs"

LEAVE_LABEL = "veil.dev/ask-freely"
"""Any account may ask a node with this label alone and without a limit.

Followed by a dot and an account, it allows that one account.
"""

PORTS_LABEL = "veil.dev/host-port."
"""This prefix comes before a port, or ``first-last``."""

RUNTIME_LABEL = "veil.dev/runtime."
"""This prefix comes before the name of a runtime class."""

HOSTNAME_LABEL = "kubernetes.io/hostname"
"""Every node has its own name as this label."""

ORGANISATION_LABEL = "veil.dev/organisation"
"""This label has the name of a node's organisation, or else its account. It comes from the registry, not the node."""

ARCH_LABEL = "kubernetes.io/arch"
"""This label names the processor that a node's containers run on, by the name that images have for it: amd64, arm64."""

OS_LABEL = "kubernetes.io/os"
OS = "linux"

FLAG_LABELS = {NETWORK_LABEL: "network", PID_LABEL: "pid", IPC_LABEL: "ipc", NFS_LABEL: "nfs", LEAVE_LABEL: "ask_freely"}
"""Maps each label to the boolean field of :class:`NodeOffers` that it stands for."""


class NodeOffers(ExtensibleMessage, frozen=True):
    """Holds what a node's operator gives to the workloads of every namespace. None of it counts among the operator's labels."""

    network: bool = False
    pid: bool = False
    ipc: bool = False
    nfs: bool = False
    ask_freely: bool = False
    share: bool = False
    """True if the node lends a fixed share. It then sets ``ask_freely`` too, which older members know."""
    ports: tuple[tuple[UInt, UInt], ...] = ()
    """The ranges of host ports, by their first and their last port."""
    runtime_classes: tuple[str, ...] = ()
    architecture: str = ""
    """The value of ARCH_LABEL. A node sets it from the least version 0.6.0 on: older members would judge rounds without it."""
    datasets: tuple[DatasetOffer, ...] = ()
    """A node publishes its datasets from the least version 0.6.0 on."""

    small: bool = False
    """True if the node is a small member. That counts from the least version 0.9.0 on."""

    def dataset(self, digest: bytes) -> DatasetOffer | None:
        """Returns the node's offer of the dataset with ``digest``."""
        return next((offer for offer in self.datasets if offer.digest == digest), None)

    @property
    def platform_labels(self) -> dict[str, str]:
        """Returns the labels that say which images the node runs. No administrator vouches for them, as for the host name."""
        return {ARCH_LABEL: self.architecture, OS_LABEL: OS} if self.architecture else {}

    @property
    def labels(self) -> dict[str, str]:
        """Returns the labels under which the API shows these offers, and by which workloads select them."""
        names = [label for label, name in FLAG_LABELS.items() if getattr(self, name)]
        names += [ports_label(first, last) for first, last in self.ports]
        return dict.fromkeys([*names, *(RUNTIME_LABEL + name for name in self.runtime_classes)], GIVEN)


def ports_label(first: int, last: int) -> str:
    """Returns the label of a node that gives these ports."""
    return PORTS_LABEL + (f"{first}" if first == last else f"{first}-{last}")


def runtime_labels(runtime_class: str) -> dict[str, str]:
    """Returns the label of nodes that offer ``runtime_class``; none for the empty name."""
    return {RUNTIME_LABEL + runtime_class: GIVEN} if runtime_class else {}
