"""Tells programs their addresses (``status.podIP``, ``status.hostIP``), which are known once an Instance has its network.

A plan has marks in their places, which are replaced when a container is made. A container that was made with other addresses,
before the machine was restarted, is made again.
"""

from dataclasses import replace
from typing import NamedTuple

from veil.host.runtime.ports import ContainerSpec

LABEL = "veil.dev/addresses"
"""This label of a container holds the addresses that it was made with."""

_OWN = "\0own\0"
_NODE = "\0node\0"
"""These marks stand for the addresses. No real variable or argument can contain a NUL."""

FIELDS = {"status.podIP": _OWN, "status.podIPs": _OWN, "status.hostIP": _NODE, "status.hostIPs": _NODE}
"""The downward API has these names for the addresses. There is one of each."""


class Addresses(NamedTuple):
    """Holds the Instance's ``own`` address, and the one at which it sees its ``node``, which hides the node's real one."""

    own: str
    node: str


LOOPBACK = Addresses("127.0.0.1", "127.0.0.1")
"""An Instance without a network has these addresses."""


def has_marks(spec: ContainerSpec) -> bool:
    """True if the container's command, arguments or variables ask for an address."""
    return any(mark in text for text in (*spec.command, *spec.args, *spec.env.values()) for mark in (_OWN, _NODE))


def filled_in(spec: ContainerSpec, addresses: Addresses) -> ContainerSpec:
    """Returns ``spec`` with ``addresses`` in their places."""

    def filled(text: str) -> str:
        return text.replace(_OWN, addresses.own).replace(_NODE, addresses.node)

    return replace(
        spec,
        command=tuple(map(filled, spec.command)),
        args=tuple(map(filled, spec.args)),
        env={name: filled(value) for name, value in spec.env.items()},
        labels={**spec.labels, LABEL: " ".join(addresses)},
    )
