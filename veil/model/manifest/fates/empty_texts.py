"""Drops the empty texts that Kubernetes cannot tell from missing fields. Charts print them for what a user has not set. Pure.

Those are the fields that are no pointers in Kubernetes' Go types. A pointer, such as ``storageClassName``, keeps its meaning.
"""

from typing import Any

from veil.model.manifest.fates.messages import MessageField, fields_of


def without_empty_texts(value: Any, message: str) -> Any:
    """Returns ``value``, of the type ``message``, without such fields. What is malformed or unknown stays."""
    fields = fields_of(message)
    if isinstance(value, list) and fields:
        return [without_empty_texts(item, message) for item in value]
    if not isinstance(value, dict) or not fields:
        return value
    rest = {}
    for name, below in value.items():
        if name not in fields:
            rest[name] = below
        elif below != "" or not _is_plain_text(fields[name]):
            rest[name] = without_empty_texts(below, fields[name].type)
    return rest


def _is_plain_text(field: MessageField) -> bool:
    return field.form == "unless zero" and field.type in ("text", "number or text")
