"""Turns what a template changes into texts that an operator can read before approving it. Pure.

The texts are still the owner's: a terminal or a page has to escape them.
"""

import base64
import hashlib
import json
from collections.abc import Iterator, Mapping
from typing import Any

from veil.host.datasets.approvals import command_words
from veil.host.datasets.programs import Changes
from veil.host.datasets.rules import Permission

NOT_KNOWN = "not known yet. If the template sets one, it comes as a second request"

_CONTENTS = ("files", "binary")


def readable(changes: Changes, *, is_of_image: bool = False) -> Iterator[tuple[str, str]]:
    """Yields a label and a text for all of ``changes``. ``is_of_image`` is true if the node has not seen the template."""
    yield "Command", NOT_KNOWN if is_of_image else command_words(changes) or "the image's own"
    if folder := changes.get(Permission.COMMAND, {}).get("workingDir"):
        yield "In folder", str(folder)
    for name, value in changes.get(Permission.ENV, ()):
        yield "Variable", f"{name}={value}"
    for name, value in changes.items():
        if name not in (Permission.COMMAND, Permission.ARGS, Permission.ENV, Permission.FILES):
            yield f"Sets {name}", json.dumps(value, ensure_ascii=False)
            yield from (("With the text", text) for text in _scripts(value))
    for mount in changes.get(Permission.FILES, ()):
        yield from _volume(mount)


def _scripts(value: Any) -> Iterator[str]:
    """Yields the strings of several lines, such as a hook's script."""
    if isinstance(value, str) and "\n" in value:
        yield value
    elif isinstance(value, Mapping | list):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from _scripts(part)


def _volume(mount: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yields a mount without the contents of its files, and then each file. No schema has checked the volume on this node."""
    sources = dict(mount["from"])
    files = []
    for kind, source in mount["from"].items():
        if isinstance(source, Mapping):
            contents = {form: source[form] for form in _CONTENTS if isinstance(source.get(form), Mapping)}
            sources[kind] = {field: value for field, value in source.items() if field not in contents}
            files += [(name, form, str(content)) for form, by_name in contents.items() for name, content in by_name.items()]
    rest = {field: value for field, value in mount.items() if field not in ("at", "from")}
    rest |= {kind: source for kind, source in sources.items() if source}
    yield "Files at", f"{mount['at']} {json.dumps(rest, ensure_ascii=False)}" if rest else str(mount["at"])
    for name, form, content in files:
        text, remark = _decoded(content) if form == "binary" else (content, "")
        yield "File", f"{name}{remark}"
        yield "Its text", text


def _decoded(content: str) -> tuple[str, str]:
    """Returns the text of a file in base64, or else a remark on it."""
    try:
        data = base64.b64decode(content)
    except ValueError:
        return content, ", which is not base64"
    try:
        return data.decode(), ""
    except UnicodeDecodeError:
        return "", f", which is NOT TEXT: {len(data)} bytes with sha256:{hashlib.sha256(data).hexdigest()}"
