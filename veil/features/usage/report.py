"""Joins the records of an organisation's machines into one row for each side and partner. Pure.

The *side* is lent, borrowed or disputed, and the *partner* is the other organisation. A *meter* counts the hours of one side,
partner, machine and namespace.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import replace

from veil.base.types import Obj, PeerId
from veil.features.usage.messages import UsageSums
from veil.model.store.journal.amounts import NOTHING, Amounts
from veil.model.store.journal.usage import BORROWED, DISPUTED, LENT, UsageMeter

FIELDS = ("cpuHours", "memoryGiBHours", "gpuHours", "diskGiBHours")
DECIMALS = 12
"""A millicore for a millisecond still shows, and the noise of floating point does not."""

DISPUTED_LEAST = 1e-6
"""Smaller differences between two nodes' records are rounding."""

Record = dict[tuple[UsageMeter, int], Amounts]
"""One machine's hours, by meter and step."""


def read_record(sums: UsageSums) -> Record:
    """Returns the record that a machine has sent. Raises WireInvalid."""
    record = {}
    for entry in sums.meters:
        meter = UsageMeter(entry.side, PeerId(entry.machine), entry.namespace, entry.partner, entry.partner_name)
        for step, hours in entry.steps:
            record[meter, step] = Amounts.received(hours)
    return record


def rows_of(records: Iterable[Record], step_count: int, names: Mapping[str, str]) -> Obj:
    """Returns the rows by side. ``names`` has the present organisations."""
    steps: dict[tuple[str, str], dict[int, Amounts]] = defaultdict(lambda: defaultdict(Amounts))
    known_names = dict(names)
    for (meter, step), hours in _join_records(records).items():
        known_names.setdefault(meter.partner, meter.partner_name)
        steps[meter.side, meter.partner][step] = steps[meter.side, meter.partner][step].plus(hours)
    rows: Obj = {}
    for side in (LENT, BORROWED, DISPUTED):
        rows[side] = []
        for partner in sorted(known_names, key=known_names.__getitem__):
            if (side, partner) in steps:
                in_order = [steps[side, partner][step] for step in range(step_count)]
                row = {"organisation": known_names[partner], "id": partner, **_fields(Amounts.total(in_order))}
                rows[side].append(row | {"steps": list(map(_fields, in_order))})
    return rows


def _join_records(records: Iterable[Record]) -> Record:
    """Merges the machines' records into one.

    Several home nodes have copies of one meter. The fullest counts, and what one of them has accepted is not disputed.
    """
    joined: Record = defaultdict(Amounts)
    for record in records:
        for (meter, step), hours in record.items():
            accepted = record.get((replace(meter, side=BORROWED), step), NOTHING) if meter.side == DISPUTED else NOTHING
            joined[meter, step] = Amounts.largest((joined[meter, step], hours.plus(accepted)))
    for meter, step in [key for key in joined if key[0].side == DISPUTED]:
        excess = joined.pop((meter, step)).beyond(joined.get((replace(meter, side=BORROWED), step), NOTHING))
        if max(excess) > DISPUTED_LEAST:
            joined[meter, step] = excess
    return joined


def _fields(hours: Amounts) -> dict[str, float]:
    return {name: round(amount, DECIMALS) for name, amount in zip(FIELDS, hours, strict=True)}
