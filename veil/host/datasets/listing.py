"""Shows a dataset to its operator, as JSON and as lines."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from veil.base.output.printable import visible
from veil.base.types import rfc3339
from veil.host.datasets.approvals import Approval, WaitingProgram
from veil.host.datasets.judging import DatasetTerms
from veil.host.datasets.programs import DatasetProgram
from veil.host.datasets.readable import readable
from veil.host.datasets.results import HeldResult, HeldResults, ResultFile, ResultState

SHOWN_MAX_BYTES = 1 << 20
"""A reviewer opens a larger file with another program."""


def listed(terms: DatasetTerms, waiting: Iterable[WaitingProgram], problem: str, results: Iterable[HeldResult]) -> dict[str, Any]:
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
        "allow": sorted(permission.value for permission in dataset.allow),
        "variables": sorted(dataset.variables),
        "approvals": [approval_fields(approval) for approval in terms.approvals],
        "waiting": [_waiting_fields(refused) for refused in waiting if terms.still_waits(refused)],
        "reviewed": dataset.is_reviewed,
        "results": [result_fields(result) for result in results],
    }


def result_fields(result: HeldResult) -> dict[str, Any]:
    """Returns a run's results as JSON has them, without the files' contents."""
    start = result.start
    return {
        "run": start.run,
        "state": result.state.value,
        "time": rfc3339(result.at_s),
        "workload": start.workload,
        "owners": start.who.split(", "),
        "image": start.image,
        "command": start.command,
        "files": [_file_fields(file) | {"released": file in result.released} for file in result.files],
        "leftOut": list(result.left_out),
        "reason": result.reason,
    }


def file_with_text(results: HeldResults, instance: str, file: ResultFile) -> dict[str, Any]:
    """Returns a frozen file as JSON has it. Its text is whole or None, never a part. Blocks. Raises OSError, DigestMismatch."""
    try:
        text = results.content(instance, file).decode() if file.size_bytes <= SHOWN_MAX_BYTES else None
    except UnicodeDecodeError:
        text = None
    return _file_fields(file) | {"path": str(results.path(instance, file)), "text": text}


def _file_fields(file: ResultFile) -> dict[str, Any]:
    return {"name": file.name, "sizeBytes": file.size_bytes, "sha256": file.sha256}


def approval_fields(approval: Approval) -> dict[str, Any]:
    """Returns an approval as JSON has it."""
    subject = {"id": approval.id, "owner": approval.owner} if approval.owner else _program_fields(approval.program)
    return {**subject, "by": approval.by, "time": rfc3339(approval.at_s)}


def _waiting_fields(waiting: WaitingProgram) -> dict[str, Any]:
    request = {"workload": waiting.workload, "owners": list(waiting.owners), "why": waiting.why, "time": rfc3339(waiting.at_s)}
    return {**_program_fields(waiting.program, is_of_image=waiting.lacks_template), **request}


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
        "Results": "reviewed" if shown["reviewed"] else "",
    }
    lines = [f"Dataset {shown['name']}", *_fields(rules, "  ")]
    for entry in shown["approvals"]:
        lines += ["", f"  Approved {entry['id']}, by {entry['by']} at {entry['time']}", *_program_lines(entry)]
    for entry in shown["waiting"]:
        request = {"Workload": entry["workload"], "Owner": ", ".join(entry["owners"]), "Refused": entry["why"]}
        lines += ["", f"  Waiting {entry['id']}, since {entry['time']}", *_fields(request, "    "), *_program_lines(entry)]
        if entry["digest"]:
            lines += _fields({"To approve": f"veil dataset approve {shown['name']} --request {entry['id']}"}, "    ")
    for entry in shown["results"]:
        lines += ["", *_result_lines(shown["name"], entry)]
    return [visible(line) for line in lines]


def _result_lines(dataset: str, entry: Mapping[str, Any]) -> Iterator[str]:
    yield f"  Results of run {entry['run']}, {entry['time']}: {entry['state']}"
    run = {"Workload": entry["workload"], "Owner": ", ".join(entry["owners"]), "Image": entry["image"]}
    yield from _fields(run | {"Command": entry["command"], "Reason": entry["reason"]}, "    ")
    for file in entry["files"]:
        yield from _fields({"Released" if file["released"] else "File": f"{file['name']}, {file['sizeBytes']} bytes"}, "    ")
    for words in entry["leftOut"]:
        yield from _fields({"Left out": words}, "    ")
    if entry["state"] == ResultState.WAITING:
        yield from _fields({"To read": f"veil dataset review {dataset} {entry['run']}"}, "    ")


def file_lines(shown: Mapping[str, Any]) -> list[str]:
    """Returns the lines for what :func:`file_with_text` returns. Each line of the program's text begins with a bar."""
    lines = [f"{shown['name']}, {shown['sizeBytes']} bytes, sha256:{shown['sha256']}"]
    if shown["text"] is None:
        lines.append(f"  NOT SHOWN: it is no text, or too long. Open a copy of {shown['path']}")
    elif shown["text"]:
        lines += [f"  | {line.expandtabs()}" for line in shown["text"].removesuffix("\n").split("\n")]
    return [visible(line) for line in lines]


def _program_lines(entry: Mapping[str, Any]) -> Iterator[str]:
    if "image" in entry:
        yield from _fields({"Image": entry["image"], "Digest": entry["digest"]}, "    ")
        for part in entry["readable"]:
            yield from _text_lines(part["label"], part["text"])


def _text_lines(label: str, text: str) -> list[str]:
    """Returns the lines for a labelled text. If there are several, each begins with a bar.

    A carriage return also ends a line, because it ends a comment in Python and so could hide code.
    """
    lines = re.split(r"\n|(?<=\r)(?!\n)", text.removesuffix("\n"))
    if len(lines) == 1:
        return _fields({label: lines[0]}, "    ")
    return [f"    {label}:", *(f"      | {line.expandtabs()}" for line in lines)]


def _fields(fields: Mapping[str, str], indent: str) -> list[str]:
    return [f"{indent}{name + ':':<15}{text}" for name, text in fields.items() if text]
