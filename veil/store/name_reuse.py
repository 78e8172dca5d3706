"""Tells apart the namespaces that have had one name: any account can create a deleted namespace again.

A life lasts from a namespace's creation to its deletion, so a hand-over keeps it. What is sealed or stored in one life is bound
to it. A name's first life needs no mark, and neither do lives that began while older nodes could take part: those would seal
and store without it. Lowering the least version afterwards changes nothing, or an administrator could reopen a first life.
"""

from dataclasses import astuple, dataclass

from veil.store.rows import ObjectRow
from veil.store.tables import DELETED, LIFE_BLOCKS, LIVES, Row, Tables
from veil.types import namespace_of
from veil.wire import compatibility
from veil.wire.codec import sha256
from veil.wire.policy import least_version_in

_MARKS_BEGUN = b""
"""The key of the row that is there once a policy has allowed only nodes that know lives."""

_INSIDE = "substr(object_id, 1, 16) = ?"


@dataclass(frozen=True, slots=True)
class NamespaceLife:
    """Holds one life of a namespace; the defaults are those of a life without a mark."""

    name: bytes = b""
    """Every sealed key begins with it. The generation makes it unique, and the Namespace's uid unforeseeable: a former owner
    cannot leave parts in the state channel that open in the next life."""
    generation: int = 0
    """The Namespace's generation at its creation."""
    line: str = ""
    """Ends the names of the folders with its claims. An owner that creates its namespace again keeps it, and its held data."""
    before: bytes | None = None
    """The name of the life before, where the line was kept."""


def life_from(row: Row | None) -> NamespaceLife:
    """Returns a row of the ``lives`` table as a value."""
    return NamespaceLife(*row[1:]) if row else NamespaceLife()


def _marks_lives(tables: Tables) -> bool:
    """True if a life that begins now gets a mark."""
    return tables.read(LIVES, _MARKS_BEGUN) is not None


def note_policy(tables: Tables, policy: bytes, block: int) -> None:
    """Has lives marked from ``block`` on, if ``policy`` allows only nodes that know them."""
    if compatibility.NAMESPACE_LIVES.is_in(least_version_in(policy)):
        tables.write(LIVES, (_MARKS_BEGUN, *astuple(NamespaceLife())), block=block)


def note_creation(tables: Tables, created: ObjectRow, block: int) -> None:
    """Begins the life of a Namespace. Another owner's held data ends here: its folders are named by nothing."""
    if created.generation == 1 or not _marks_lives(tables):
        return
    namespace = namespace_of(created.object_id)
    name = sha256(b"veil/life.1" + created.generation.to_bytes(8, "big") + created.envelope)
    last, held = life_from(tables.read(LIVES, namespace)), tables.scan(DELETED, _INSIDE, namespace)
    if _last_owners(held) == {created.owner}:
        life = NamespaceLife(name, created.generation, last.line, last.name)
    else:
        life = NamespaceLife(name, created.generation, f".{created.generation}")
        for kind, object_id, *_ in held:
            tables.erase(DELETED, kind, object_id, block=block)
    tables.write(LIVES, (namespace, *astuple(life)), block=block)
    tables.write(LIFE_BLOCKS, (namespace, block), block=block)


def _last_owners(deleted: list[Row]) -> set[str]:
    """Returns whose namespace it was that left data behind last."""
    last_s = max((at_s for *_, at_s, _ in deleted), default=0)
    return {owner for *_, at_s, owner in deleted if at_s == last_s}
