"""Defines the node info of releases up to 0.3.0, which has the node's host name and its offers among its labels."""

import re
from typing import Annotated, Protocol

from msgspec import Meta
from msgspec.structs import asdict

from veil.base.types import GIVEN
from veil.errors import LimitExceeded
from veil.model.wire.codec import Fields, ReleasedForm
from veil.model.wire.offers import FLAG_LABELS, HOSTNAME_LABEL, PORTS_LABEL, RUNTIME_LABEL, NodeOffers, ports_label
from veil.model.wire.scalars import LABELS_MAX, Bytes16, Bytes32, Labels, Taints, UInt

_PORTS = re.compile(re.escape(PORTS_LABEL) + r"([0-9]{1,5})(?:-([0-9]{1,5}))?")


class _NodeInfo(Protocol):
    """Stands for :class:`veil.model.wire.nodes.NodeInfo`, which imports this form."""

    @property
    def all_labels(self) -> dict[str, str]: ...


class NodeInfoV3(ReleasedForm, frozen=True, tag="veil/node-info.3"):
    """The fields are those of :class:`veil.model.wire.nodes.NodeInfo`."""

    peer: Bytes32
    sequence: UInt
    name: Annotated[str, Meta(min_length=1, max_length=63)]
    addresses: Annotated[tuple[str, ...], Meta(max_length=8)]
    labels: Labels = {}
    taints: Taints = {}
    gateway: str = ""
    journals: Annotated[tuple[tuple[UInt, Bytes16], ...], Meta(max_length=8)] = ()

    def present_fields(self) -> Fields:
        """Returns fields whose ``all_labels`` are exactly these labels: administrators vouch for their digest."""
        set_labels = sorted(name for name, value in self.labels.items() if value == GIVEN)
        offers = NodeOffers(
            ports=tuple(sorted(ports for name in set_labels if (ports := _ports(name)))),
            runtime_classes=tuple(name.removeprefix(RUNTIME_LABEL) for name in set_labels if name.startswith(RUNTIME_LABEL)),
            **{field: label in set_labels for label, field in FLAG_LABELS.items()},  # type: ignore[arg-type]
        )
        hostname = self.labels.get(HOSTNAME_LABEL, "")
        derived = {*offers.labels, *([HOSTNAME_LABEL] if hostname else [])}
        labels = {name: value for name, value in self.labels.items() if name not in derived}
        return asdict(self) | {"labels": labels, "hostname": hostname, "offers": offers}

    @classmethod
    def of(cls, info: _NodeInfo) -> NodeInfoV3:
        """Returns ``info`` in this form. Raises LimitExceeded where this form has no room for it."""
        if len(labels := info.all_labels) > LABELS_MAX:
            raise LimitExceeded(f"{len(labels)} labels, with the host name and what the node offers, are more than {LABELS_MAX}")
        fields = {name: getattr(info, name) for name in cls.__struct_fields__}
        fields["labels"] = labels
        return cls(**fields)


def _ports(label: str) -> tuple[int, int] | None:
    match = _PORTS.fullmatch(label)
    ports = (int(match[1]), int(match[2] or match[1])) if match else None
    return ports if ports and ports_label(*ports) == label else None
