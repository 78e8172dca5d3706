"""The page of settings has every setting that a node reads, and no other."""

import re
from pathlib import Path

from veil.base.settings.node import settings_by_variable

PAGE = (Path(__file__).parents[3] / "docs" / "reference" / "settings.md").read_text()


def test_every_setting_has_its_row() -> None:
    assert re.findall(r"^\| `(VEIL_\w+)`", PAGE, re.M) == list(settings_by_variable())
