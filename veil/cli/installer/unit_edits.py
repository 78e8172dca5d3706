"""Carries an operator's edits of a systemd unit over to the unit of a new release. Source: systemd.syntax(7)."""

import re
from collections import defaultdict
from typing import NamedTuple


class UnitLine(NamedTuple):
    section: str
    key: str
    """Empty for a comment, and "[" for a section's heading."""
    text: str


def carry_edits(old: str, edited: str, new: str) -> str:
    """Returns ``new`` with the changes that turned ``old`` into ``edited``. Added lines go to the end of their section.

    If the operator has changed or removed a line of a setting, only the operator's lines of that setting are kept.
    """
    old_lines, edited_lines, new_lines = map(_read, (old, edited, new))
    edited_settings = {(line.section, line.key) for line in old_lines if line.key not in ("", "[") and line not in edited_lines}
    if not edited_settings and set(edited_lines) <= {*old_lines, *new_lines}:
        return new
    sections = defaultdict[str, list[str]](list)
    for line in new_lines:
        if (line.section, line.key) not in edited_settings:
            sections[line.section].append(line.text)
    for line in edited_lines:
        if (line.section, line.key) in edited_settings or line not in (*old_lines, *new_lines):
            sections[line.section].append(line.text)
    return "\n\n".join("\n".join(lines) for lines in sections.values()) + "\n"


def _read(unit: str) -> list[UnitLine]:
    lines = []
    section = ""
    for text in filter(None, map(str.strip, re.split(r"(?<!\\)\n", unit))):
        if text.startswith("["):
            section = text
            key = "["
        else:
            key = "" if text.startswith(("#", ";")) else text.partition("=")[0].strip()
        lines.append(UnitLine(section, key, text))
    return lines
