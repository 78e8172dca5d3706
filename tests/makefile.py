"""Reads the Makefile for the tests that compare it with pages and folders."""

import re
from pathlib import Path

_ROOT = Path(__file__).parents[1]
_TOP = (_ROOT / "Makefile").read_text()

INCLUDED = " ".join(re.findall(r"^include (.*)", _TOP, re.MULTILINE)).split()
MAKEFILE = _TOP + "".join((_ROOT / name).read_text() for name in INCLUDED)
TARGETS = re.findall(r"^([a-z][a-z0-9-]*):", MAKEFILE, re.MULTILINE)
