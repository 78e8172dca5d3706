"""The tables of controllers/README.md say what the tree has."""

import re
from pathlib import Path

from controllers.launch import HANDLERS

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "controllers" / "README.md").read_text()


def test_each_controller_has_its_kinds_name_a_row_and_is_launched() -> None:
    rows = dict(re.findall(r"^\| (\w+)[^|]* \| `controllers/(\w+\.py)`", PAGE, re.MULTILINE))
    files = {path.name for path in (ROOT / "controllers").glob("*.py")} - {"launch.py"}
    assert files == set(HANDLERS) == {"connection.py", *rows.values()}
    assert rows == {kind: f"{kind.lower()}.py" for kind in rows}


def test_each_record_has_a_row() -> None:
    files = {path.name for path in (ROOT / "veil" / "node" / "records").glob("*.py")} - {"__init__.py", "batch.py"}
    assert set(re.findall(r"`veil/node/records/(\w+\.py)`", PAGE)) == files
