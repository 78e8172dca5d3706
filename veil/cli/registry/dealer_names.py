"""Finds the nodes that ``--dealer`` names, and refuses those that cannot deal together."""

from collections.abc import Mapping, Sequence
from contextlib import suppress

from veil.base.identity import parse_peer_id, peer_id_text
from veil.base.types import PeerId
from veil.errors import ConfigInvalid, VeilError
from veil.model.store.rows import NodeRow


def chosen_dealers(words: Sequence[str], members: Mapping[PeerId, NodeRow], own: PeerId) -> dict[PeerId, NodeRow]:
    """Returns the members that ``words`` name. Raises ConfigInvalid unless ``own`` is one, and their organisations differ."""
    dealers: dict[PeerId, NodeRow] = {}
    for word in words:
        row = _member(word, members)
        if row.peer in dealers:
            raise ConfigInvalid(f"--dealer names {row.name} twice", hint="name each dealer once")
        if other := next((dealer for dealer in dealers.values() if dealer.organisation == row.organisation), None):
            raise ConfigInvalid(
                f"the dealers {other.name} and {row.name} belong to one organisation, {row.organisation}",
                hint="name one node of each organisation: the dealers together know the whole key",
            )
        dealers[row.peer] = row
    if own not in dealers:
        raise ConfigInvalid(
            f"this node, {members[own].name if own in members else peer_id_text(own)}, is not among the dealers",
            hint="every dealer runs the command with its own node's directory, and names all dealers, itself included",
        )
    return dealers


def _member(word: str, members: Mapping[PeerId, NodeRow]) -> NodeRow:
    """Returns the member that ``word`` names. Raises ConfigInvalid.

    A peer ID never counts as a name, because a node could take another node's ID as its name.
    """
    member = next((row for row in members.values() if row.name == word), None)
    with suppress(VeilError, ValueError):
        member = members.get(parse_peer_id(word))
    if member is None:
        raise ConfigInvalid(
            f"--dealer {word}: the registry has no Active or Cordoned node with this name or peer ID",
            hint="`veil get nodes` lists the nodes",
        )
    return member
