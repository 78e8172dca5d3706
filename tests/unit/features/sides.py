"""Tells what only the command line runs from the rest, for the tests that scan what a node says and reads."""

from pathlib import Path

_OF_FEATURES = {"commands", "explanations.py", "claim_notes.py", "room_notes.py", "checks.py", "runtime_checks.py"}


def is_for_command_line(path: Path) -> bool:
    """True if the file, whose path begins with ``veil``, is shared by commands, or is what a feature adds to them."""
    if path.is_relative_to("veil/features"):
        return bool(_OF_FEATURES.intersection(path.parts[3:4]))
    return path.is_relative_to("veil/client/command_line")
