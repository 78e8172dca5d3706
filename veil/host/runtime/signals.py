"""Reads an image's stop signal, which asks its program to end."""

import re
import signal

_NAME = re.compile(r"(?:SIG)?(RTMIN|RTMAX|[A-Z0-9]+?)([+-]\d+)?")


def stop_signal(text: str) -> int:
    """Returns the number of ``SIGINT``, ``int``, ``2`` or ``SIGRTMIN+3``; SIGTERM for none, and for an unknown one."""
    if text.isascii() and text.isdecimal():
        number = int(text)
    else:
        match = _NAME.fullmatch(text.upper())
        base = getattr(signal, f"SIG{match[1]}", 0) if match else 0
        number = int(base) + int(match[2] or 0) if match and base else 0
    return number if number in signal.valid_signals() else signal.SIGTERM
