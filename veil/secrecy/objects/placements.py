"""Shows the placement log as objects: one Placement for each leaf.

A leaf reveals nothing without its salt. Pure.
"""

from veil.base.types import Obj
from veil.model.store.rows import LogRow
from veil.model.wire.placement.rounds import LeafBatch
from veil.secrecy.objects.assemble import API_VERSION


def placements(row: LogRow, batch: LeafBatch | None) -> list[Obj]:
    """Returns the Placements of one append to the log.

    ``batch`` is the content ``row.data``. If it is None, the result is a single Placement without a leaf.
    """
    leaves: list[bytes] = list(batch.leaves) if batch else [b""]
    return [_placement(row, index, leaf, known=batch is not None) for index, leaf in enumerate(leaves)]


def _placement(row: LogRow, index: int, leaf: bytes, *, known: bool) -> Obj:
    name = f"{row.shard}-{row.sequence}" + (f"-{index}" if known else "")
    spec: Obj = {
        "shard": row.shard,
        "sequence": row.sequence,
        "root": row.root.hex(),
        "count": row.count,
        "sender": row.sender,
        "block": row.block,
    }
    return {
        "apiVersion": API_VERSION,
        "kind": "Placement",
        "metadata": {"name": name, "labels": {"veil.dev/shard": str(row.shard)}},
        "spec": spec | ({"index": index, "leaf": leaf.hex()} if known else {}),
    }
