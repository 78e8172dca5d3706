"""Writes the record for a data officer who does not know Veil: as text, as CSV and as JSON. Pure.

Owners chose some of the words. So no field has a line break or a control sign, and no cell is a spreadsheet's formula.
"""

import csv
import io
from collections.abc import Iterable

import msgspec

from veil.base.output.printable import printable
from veil.host.datasets.record import RecordEntry, RecordEvent

_EVENT_SENTENCES = {
    RecordEvent.RULES: "The site set the rules",
    RecordEvent.APPROVED: "The site gave an approval",
    RecordEvent.WITHDRAWN: "The site withdrew an approval",
    RecordEvent.STARTED: "A program started on the data",
    RecordEvent.ENDED: "The program ended",
    RecordEvent.SESSION: "The owner asked for access to a program",
    RecordEvent.RELEASED: "The site released results",
    RecordEvent.REFUSED: "The site refused to release results",
    RecordEvent.DAMAGED: "A line of the record is damaged",
}
_DECISIONS = (RecordEvent.APPROVED, RecordEvent.WITHDRAWN, RecordEvent.RELEASED, RecordEvent.REFUSED)
_HEAD = ("Time (UTC)", "Dataset", "What happened")

_PREFACE = """\
Record of access to datasets

An owner is the account of the organisation that sent a program. An image is the packaged program, and its fingerprint changes
with every change to it. The start and the end of one run have the same run number. Times are in UTC.
"""


def entry_fields(entry: RecordEntry) -> dict[str, str]:
    """Returns an entry as JSON has it."""
    return {name: str(value) for name, value in msgspec.structs.asdict(entry).items()} | {"what": _EVENT_SENTENCES[entry.event]}


def as_text(entries: Iterable[RecordEntry]) -> str:
    """Returns a paragraph for each entry."""
    paragraphs = [
        printable(f"{_time(entry)}  {entry.dataset}: {_EVENT_SENTENCES[entry.event]}.")
        + "".join(f"\n    {name + ':':<13}{printable(text)}" for name, text in _details(entry).items() if text)
        + "\n"
        for entry in entries
    ]
    return "\n".join([_PREFACE, *(paragraphs or ["Nothing has been recorded.\n"])])


def as_csv(entries: Iterable[RecordEntry]) -> str:
    """Returns a row for each entry, as RFC 4180 has them."""
    text = io.StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_ALL)
    writer.writerow([*_HEAD, *_details(RecordEntry(event=RecordEvent.RULES, dataset=""))])
    for entry in entries:
        writer.writerow(map(_cell, (_time(entry), entry.dataset, _EVENT_SENTENCES[entry.event], *_details(entry).values())))
    return text.getvalue()


def _details(entry: RecordEntry) -> dict[str, str]:
    is_decision = entry.event in _DECISIONS
    return {
        "Decided by": entry.who if is_decision else "",
        "For owner": "" if is_decision else entry.who,
        "Workload": entry.workload,
        "Container": entry.container,
        "Image": entry.image,
        "Fingerprint": entry.digest,
        "Command": entry.command or ("the image's own" if entry.digest else ""),
        "Details": entry.detail,
        "Run": entry.run,
    }


def _time(entry: RecordEntry) -> str:
    return entry.time.replace("T", " ").removesuffix("Z")


def _cell(text: str) -> str:
    """Returns a cell's text, quoted if a spreadsheet would take it for a formula (OWASP, CSV injection)."""
    text = printable(text)
    return f"'{text}" if text.lstrip().startswith(("=", "+", "-", "@")) else text
