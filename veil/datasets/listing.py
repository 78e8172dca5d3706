"""Shows a dataset to its operator, as JSON and as lines. Pure."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from veil.datasets.approvals import Approval, WaitingProgram
from veil.datasets.judging import DatasetTerms
from veil.datasets.programs import DatasetProgram
from veil.datasets.readable import readable
from veil.output.printable import printable
from veil.types import rfc3339


def listed(terms: DatasetTerms, waiting: Iterable[WaitingProgram], problem: str) -> dict[str, Any]:
    """Returns a dataset with its approvals, and with the refused programs that its rules would still refuse."""
    dataset = terms.dataset
    return {
        "name": dataset.name,
        "path": str(dataset.path),
        "mountPath": str(dataset.mount_path),
        "problem": problem,
        "contact": dataset.contact,
        "owners": sorted(dataset.owners),
        "images": sorted(dataset.images),
        "signers": [signer.words for signer in dataset.signers],
        "connectTo": dataset.destinations,
        "allow": sorted(one.value for one in dataset.allow),
        "variables": sorted(dataset.variables),
        "approvals": [approval_fields(one) for one in terms.approvals],
        "waiting": [_waiting_fields(one) for one in waiting if terms.still_waits(one)],
    }


def approval_fields(approval: Approval) -> dict[str, Any]:
    """Returns an approval as JSON has it."""
    what = {"id": approval.id, "owner": approval.owner} if approval.owner else _program_fields(approval.program)
    return {**what, "by": approval.by, "time": rfc3339(approval.at_s)}


def _waiting_fields(one: WaitingProgram) -> dict[str, Any]:
    asked = {"workload": one.workload, "owners": list(one.owners), "why": one.why, "time": rfc3339(one.at_s)}
    return {**_program_fields(one.program, is_of_image=one.lacks_template), **asked}


def _program_fields(program: DatasetProgram, *, is_of_image: bool = False) -> dict[str, Any]:
    texts = [{"label": label, "text": text} for label, text in readable(program.changes, is_of_image=is_of_image) if text]
    return {"id": program.id, "image": program.image, "digest": program.digest, "sets": program.changes, "readable": texts}


def listing_lines(shown: Mapping[str, Any]) -> list[str]:
    """Returns the lines for what :func:`listed` returns. No text of an owner begins a line."""
    rules = {
        "NOT AVAILABLE": shown["problem"],
        "Folder": shown["path"],
        "Mounted at": shown["mountPath"],
        "Contact": shown["contact"],
        "Owners": ", ".join(shown["owners"]) or "none",
        "Images": ", ".join(shown["images"]),
        "Signers": ", ".join(shown["signers"]),
        "Connects to": ", ".join(shown["connectTo"]) or "nothing",
        "Allows": ", ".join([*shown["allow"], *(f"${name}" for name in shown["variables"])]),
    }
    lines = [f"Dataset {shown['name']}", *_fields(rules, "  ")]
    for one in shown["approvals"]:
        lines += ["", f"  Approved {one['id']}, by {one['by']} at {one['time']}", *_program_lines(one)]
    for one in shown["waiting"]:
        asked = {"Workload": one["workload"], "Owner": ", ".join(one["owners"]), "Refused": one["why"]}
        lines += ["", f"  Waiting {one['id']}, since {one['time']}", *_fields(asked, "    "), *_program_lines(one)]
        if one["digest"]:
            lines += _fields({"To approve": f"veil dataset approve {shown['name']} --request {one['id']}"}, "    ")
    return [printable(line) for line in lines]


def _program_lines(one: Mapping[str, Any]) -> Iterator[str]:
    if "image" in one:
        yield from _fields({"Image": one["image"], "Digest": one["digest"]}, "    ")
        for part in one["readable"]:
            yield from _text_lines(part["label"], part["text"])


def _text_lines(label: str, text: str) -> list[str]:
    """A bar begins each of several lines. One also ends after a carriage return, where it ends for Python's comments too."""
    lines = re.split(r"\n|(?<=\r)(?!\n)", text.removesuffix("\n"))
    if len(lines) == 1:
        return _fields({label: lines[0]}, "    ")
    return [f"    {label}:", *(f"      | {line.expandtabs()}" for line in lines)]


def _fields(fields: Mapping[str, str], indent: str) -> list[str]:
    return [f"{indent}{name + ':':<15}{text}" for name, text in fields.items() if text]
