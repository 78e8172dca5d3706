"""Names the older Python in which released versions, Concrete's compiler and the programs of other projects run."""

import sys
from pathlib import Path

CHECKOUT = Path(__file__).parents[1]
RELEASED_PYTHON = CHECKOUT / ".setup/released/bin/python"


def released_python() -> str:
    """Returns the Python of the last release, with its libraries. Raises FileNotFoundError."""
    if not RELEASED_PYTHON.exists():
        raise FileNotFoundError(f"there is no {RELEASED_PYTHON}: run `make .setup/released`")
    return str(RELEASED_PYTHON)


def python_of(tree: Path | None) -> str:
    """Returns the Python for this checkout, which None also stands for, or for the tree of a release."""
    return sys.executable if tree in (None, CHECKOUT) else released_python()
