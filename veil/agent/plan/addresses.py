"""What programs are told of addresses (``status.podIP``, ``status.hostIP``): known once an Instance has its network.

A plan has marks in their places, which are replaced when a container is made. One that was made with other addresses, before the
machine was restarted, is made anew.
"""

from dataclasses import replace
from typing import NamedTuple

from veil.runtime.ports import ContainerSpec

LABEL = "veil.dev/addresses"
"""Of a container that was told: what."""

_OWN, _NODE = "\0own\0", "\0node\0"
"""No variable and no argument can have such a sign."""

FIELDS = {"status.podIP": _OWN, "status.podIPs": _OWN, "status.hostIP": _NODE, "status.hostIPs": _NODE}
"""As the downward API calls them. There is one of each."""


class Addresses(NamedTuple):
    """``own`` is the Instance's. ``node`` is the one at which it sees its node, which says nothing of where that is."""

    own: str
    node: str


LOOPBACK = Addresses("127.0.0.1", "127.0.0.1")
"""Of an Instance that has no other."""


def has_marks(spec: ContainerSpec) -> bool:
    """Whether its programs want to know any."""
    return any(mark in text for text in (*spec.command, *spec.args, *spec.env.values()) for mark in (_OWN, _NODE))


def filled_in(spec: ContainerSpec, addresses: Addresses) -> ContainerSpec:
    """``spec`` with ``addresses`` in their places."""

    def filled(text: str) -> str:
        return text.replace(_OWN, addresses.own).replace(_NODE, addresses.node)

    return replace(
        spec,
        command=tuple(map(filled, spec.command)),
        args=tuple(map(filled, spec.args)),
        env={name: filled(value) for name, value in spec.env.items()},
        labels={**spec.labels, LABEL: " ".join(addresses)},
    )
