"""Shows a dataset to its operator, as JSON and as lines. Pure."""

import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from veil.datasets.approvals import Approval, WaitingProgram, command_words
from veil.datasets.judging import DatasetTerms
from veil.datasets.programs import DatasetProgram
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
        "connectTo": sorted(dataset.connect_to),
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
    return {**_program_fields(one.program), **asked}


def _program_fields(program: DatasetProgram) -> dict[str, Any]:
    return {"id": program.id, "image": program.image, "digest": program.digest, "sets": program.changes}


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
        said = {"Image": one["image"], "Digest": one["digest"], "Command": command_words(one["sets"]) or "the image's own"}
        sets = {f"Sets {name}": json.dumps(what, ensure_ascii=False) for name, what in one["sets"].items()}
        yield from _fields(said | sets, "    ")


def _fields(fields: Mapping[str, str], indent: str) -> list[str]:
    return [f"{indent}{name + ':':<15}{text}" for name, text in fields.items() if text]
