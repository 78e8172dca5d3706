"""Tells a namespace apart from earlier ones of the same name, because any account can create a deleted namespace again.

A *life* lasts from a namespace's creation to its deletion; a hand-over to another owner does not end it. A *marked* life has a
name of its own. All that is sealed or stored in it is bound to that life, so that a later owner cannot read an earlier one's
data.

A name's first life needs no mark. A life that began while older nodes could take part has none either, because these would seal
and store without it. Once marks have begun, lowering the least version does not end them, or an administrator could reopen a
first life.
"""

from dataclasses import astuple, dataclass

from veil.base.types import namespace_of
from veil.model.store.rows import ObjectRow
from veil.model.store.tables import DELETED, LIFE_BLOCKS, LIVES, Row, Tables
from veil.model.wire import compatibility
from veil.model.wire.codec import sha256
from veil.model.wire.policy import least_version_in

_MARKS_BEGUN = b""
"""LIVES has a row with this key once a policy has allowed only nodes that know lives."""

_IN_NAMESPACE = "substr(object_id, 1, 16) = ?"


@dataclass(frozen=True, slots=True)
class NamespaceLife:
    """Holds one life of a namespace; the defaults are those of a life without a mark."""

    name: bytes = b""
    """Every sealed key begins with it.

    The generation makes it unique, and the Namespace's uid unforeseeable: a former owner cannot leave parts in the state channel
    that open in the next life.
    """
    generation: int = 0
    """The Namespace's generation at its creation."""
    line: str = ""
    """The suffix of the folders with its claims. An owner that creates its namespace again keeps it, and so its leftover data."""
    before: bytes | None = None
    """The name of the previous life, if this one has kept its ``line``."""


def life_from(row: Row | None) -> NamespaceLife:
    """Returns a row of the ``lives`` table as a value."""
    return NamespaceLife(*row[1:]) if row else NamespaceLife()


def _marks_lives(tables: Tables) -> bool:
    """True if a life that begins now gets a mark."""
    return tables.read(LIVES, _MARKS_BEGUN) is not None


def note_policy(tables: Tables, policy: bytes, block: int) -> None:
    """Marks all lives that begin from ``block`` on, if ``policy`` allows only nodes that know lives."""
    if compatibility.NAMESPACE_LIVES.is_in(least_version_in(policy)):
        tables.write(LIVES, (_MARKS_BEGUN, *astuple(NamespaceLife())), block=block)


def note_creation(tables: Tables, created: ObjectRow, block: int) -> None:
    """Begins a marked life for a Namespace that takes a deleted one's name.

    Data that another owner has left behind becomes unreachable: its rows in DELETED go, and the new life has other folders.
    """
    if created.generation == 1 or not _marks_lives(tables):
        return
    namespace = namespace_of(created.object_id)
    name = sha256(b"veil/life.1" + created.generation.to_bytes(8, "big") + created.envelope)
    last_life = life_from(tables.read(LIVES, namespace))
    leftovers = tables.scan(DELETED, _IN_NAMESPACE, namespace)
    if _last_owners(leftovers) == {created.owner}:
        life = NamespaceLife(name, created.generation, last_life.line, last_life.name)
    else:
        life = NamespaceLife(name, created.generation, f".{created.generation}")
        for kind, object_id, *_ in leftovers:
            tables.erase(DELETED, kind, object_id, block=block)
    tables.write(LIVES, (namespace, *astuple(life)), block=block)
    tables.write(LIFE_BLOCKS, (namespace, block), block=block)


def _last_owners(deleted: list[Row]) -> set[str]:
    """Returns who owned the namespace at the last deletion that left data behind, from its rows in DELETED."""
    last_s = max((at_s for *_, at_s, _ in deleted), default=0)
    return {owner for *_, at_s, owner in deleted if at_s == last_s}
