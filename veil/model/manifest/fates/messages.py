"""Knows every field of Kubernetes' kinds. `make protobuf` writes ``messages.json`` from Kubernetes' Go types.

Kubernetes' OpenAPI description is made from the same types. A message is the type of an object, such as ``core/v1.PodSpec``.
"""

import json
from functools import cache
from pathlib import Path
from typing import Literal, NamedTuple

FieldPath = tuple[str | int, ...]


class MessageField(NamedTuple):
    """Describes one field of a message. ``type`` is the type of a single value, or the name of a message.

    Clients send a field of the form ``unless zero`` also when it is not set, with the zero of its type. The fields of an
    ``inline`` message stand among those around it.
    """

    name: str
    type: str
    form: Literal["one", "unless zero", "list", "map", "inline"] = "one"


class MessageTable(NamedTuple):
    kinds: dict[str, str]
    """Maps each "apiVersion kind" to its message."""
    messages: dict[str, dict[int, MessageField]]
    """Maps each message to its fields, by their numbers in protobuf."""


@cache
def table() -> MessageTable:
    """Returns the table. All callers share it, so none may change it."""
    document = json.loads(Path(__file__).with_suffix(".json").read_bytes())
    messages = {
        name: {int(number): MessageField(*entry) for number, entry in fields.items()}
        for name, fields in document["messages"].items()
    }
    return MessageTable(document["kinds"], messages)


def message_of(api_version: str, kind: str) -> str:
    """Returns the message of a kind; empty for a custom resource."""
    return table().kinds.get(f"{api_version} {kind}", "")


@cache
def fields_of(message: str) -> dict[str, MessageField]:
    """Returns the fields of a message by their names in JSON; none for the type of a single value."""
    fields: dict[str, MessageField] = {}
    for field in table().messages.get(message, {}).values():
        fields |= fields_of(field.type) if field.form == "inline" else {field.name: field}
    return fields


def short(message: str) -> str:
    """Returns the name of a message without its group and version."""
    return message.rpartition(".")[2]
