"""Formats the examples that end a command's help."""

from collections.abc import Mapping


def examples(commands: Mapping[str, str]) -> str:
    """Returns an epilog for click. ``commands`` maps what each example does to its command line."""
    lines = (f"  # {purpose}\n  {command}" for purpose, command in commands.items())
    return "\n".join(["\b", "Examples:", *lines])  # \b: click keeps the lines as they are
