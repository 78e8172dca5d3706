"""Reads ``node.env`` as people save it, and gives each line a fate: honoured, ignored with a warning, or refused.

A node without one of its ``LIMITS`` accepts more than its operator wrote. So a line that may hold a limit is never ignored.
No message repeats a line that is not understood: it may be a key that was pasted by mistake.
"""

import codecs
import difflib
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from veil.base import presence
from veil.errors import ConfigInvalid

_CLOSING = ("VEIL_NODE_TAINTS", "VEIL_KUBERNETES_CLOSED")
"""Each entry of these lists closes something."""

LIMITS = (
    *("VEIL_ALLOWED_OWNERS", "VEIL_IMAGE_SIGNERS", "VEIL_ZAMA_PUBLICKEY_FILE", "VEIL_NODE_PEERID", "VEIL_ACME_AUTHORITIES"),
    *("VEIL_RUNTIMES", "VEIL_RUNTIME_LEAST", "VEIL_KUBERNETES_RUNTIME_CLASSES", "VEIL_DATASETS", "VEIL_SERVICES_LISTEN"),
    *("VEIL_NODE_QUOTA", "VEIL_NODE_INSTANCES", "VEIL_HOURS", "VEIL_CHAIN_FEE_MAX", "VEIL_STRANGERS_AS_ROOT"),
    *("VEIL_CAPACITY_SHARE", "VEIL_CAPACITY_CPUS", "VEIL_CAPACITY_MEMORY_GIB", "VEIL_CAPACITY_DISK_GIB"),
    "VEIL_SECRET_RESERVE_PERCENT",
    *_CLOSING,
)
"""The default of each of these settings sets no limit."""

_ASSIGNMENT = re.compile(r"(?:export\s+)?(?P<name>[^=]*?)\s*=(?P<value>.*)")
_QUOTED = re.compile(r"""\s*(["'])(?P<text>(?:(?!\1).)*)\1\s*(?:#.*)?""")
_COMMENT = re.compile(r"\s#(?:\s.*)?$")
"""A ``#`` with text right beside it is a part of the value, as in a signing server's URL#ADDRESS."""

_COMMENTED_OUT = re.compile(r"#\s*(VEIL_\w+)=")
_DECORATION = re.compile(r";.*|//.*|\[[A-Za-z ]+\]|\W+")
_LIKE_A_VALUE = re.compile(r"\S+|.*[0-9/].*")
_ACCOUNT = re.compile(r"\b0x[0-9a-fA-F]{40}\b")


@dataclass
class EnvFile:
    """Holds the values of a file, the ``places`` (file and line) that set them, and a sentence for each line that sets none."""

    values: dict[str, str] = field(default_factory=dict)
    places: dict[str, str] = field(default_factory=dict)
    refused: list[str] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)


def read(path: Path, known: Collection[str]) -> EnvFile:
    """Returns what ``path`` says, if it exists. ``known`` names all settings. Raises ConfigInvalid if it is unreadable."""
    return parse(_text(path), path, known)


def parse(text: str, path: Path, known: Collection[str]) -> EnvFile:
    """Returns what ``text`` says. Its sentences name ``path``."""
    found = EnvFile()
    above = ""
    for number, raw in enumerate(text.splitlines(), 1):
        line = raw.replace("\ufeff", "").strip()
        place = f"{path}:{number}"
        if not line or line.startswith("#"):
            above = name[1] if (name := _COMMENTED_OUT.match(line)) else above
        elif assignment := _ASSIGNMENT.fullmatch(line):
            above = assignment["name"]
            _assign(found, place, above, _value(assignment["value"]))
        elif setting := _at_stake(line, above, found, known):
            found.refused.append(f"{place}: this line has no =, and may be meant for {setting}: write {setting}=VALUE")
        else:
            found.ignored.append(f"{place}: this line has no =, and is ignored: write NAME=VALUE, or begin a comment with #")
    return found


def closest_setting(word: str, known: Collection[str]) -> str:
    """Returns the setting that ``word`` names, even with a typo; empty for none."""
    names = {name.removeprefix("VEIL_"): name for name in known}
    near = difflib.get_close_matches(word.upper().replace("-", "_").removeprefix("VEIL_"), names, 1, 0.85)
    return names[near[0]] if near else ""


def with_values(text: str, values: Mapping[str, str]) -> str:
    """Returns a file's ``text`` with these settings changed or added, and all other lines as they are."""
    lines = []
    missing = dict(values)
    for line in text.replace("\ufeff", "").splitlines():
        assignment = _ASSIGNMENT.fullmatch(line.strip())
        if assignment is None or (name := assignment["name"]) not in values:
            lines.append(line)
        elif name in missing:
            lines.append(f"{name}={missing.pop(name)}")
    return "\n".join([*lines, *(f"{name}={value}" for name, value in sorted(missing.items())), ""])


def decoded(content: bytes) -> str:
    """Raises UnicodeDecodeError."""
    return content.decode("utf-16" if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8")


def _text(path: Path) -> str:
    if not presence.exists(path) and not presence.is_symlink(path):
        return ""
    try:
        content = path.read_bytes()
        text = decoded(content)
    except OSError as error:
        raise ConfigInvalid(f"{path}: {error.strerror}", hint="make it a file that the node's user may read") from error
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        raise ConfigInvalid(f"{path}:{line}: this line is not UTF-8", hint="save the file as UTF-8") from error
    return text


def _value(text: str) -> str:
    quoted = _QUOTED.fullmatch(text)
    return (quoted["text"] if quoted else _COMMENT.sub("", text)).strip()


def _assign(found: EnvFile, place: str, name: str, value: str) -> None:
    before = found.values.get(name, "")
    if second := next((limit for limit in LIMITS if f"{limit}=" in value), ""):
        found.refused.append(f"{place}: {second} is a part of another setting's value: give it a line of its own")
    elif before and before != value:
        said = f"{place}: {name} replaces the value of {found.places[name]}"
        if _lifts(name, before, value):
            found.refused.append(f"{said}, and would lift that limit: keep one line, with all that you mean")
        else:
            found.ignored.append(f"{said}: remove one of the lines")
    found.values[name] = value
    found.places[name] = place


def _lifts(name: str, before: str, after: str) -> bool:
    if name in _CLOSING:
        return not _entries(before) <= _entries(after)
    return name in LIMITS and after in ("", "0") and before != "0"


def _entries(text: str) -> set[str]:
    return {entry.strip() for entry in text.split(",")} - {""}


def _at_stake(line: str, above: str, found: EnvFile, known: Collection[str]) -> str:
    """Returns the setting that a line without ``=`` may narrow; empty for none. ``above`` is the last setting before it."""
    words = re.findall(r"\w[\w-]*", line)
    if _DECORATION.fullmatch(line) or (words[0] == "export" and all(map(found.values.get, words[1:]))):
        return ""
    named = [name for word in words if re.search("[_-]", word) and (name := closest_setting(word, known))]
    if named:
        return next((name for name in named if name in LIMITS or found.values.get(name)), "")
    if above in LIMITS and _LIKE_A_VALUE.fullmatch(line):
        return above
    return "VEIL_ALLOWED_OWNERS" if _ACCOUNT.search(line) else ""
