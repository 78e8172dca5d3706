"""The bench of GitSources: its figures have the names that are quoted, and its source is one that a cluster takes."""

from types import SimpleNamespace

import pytest

from bench.gitops import INTERVAL_S, Figure, show, source
from veil.model.manifest.validation.validate import validate_object

QUOTED = "first_sync_300_s, unchanged_sync_ms_cpu, change_to_running_s, objects_per_s"


def test_the_figures_have_their_names() -> None:
    assert set(QUOTED.split(", ")) <= set(Figure.__struct_fields__)


def test_the_interval_is_named_beside_them(capsys: pytest.CaptureFixture[str]) -> None:
    numbers = dict.fromkeys(Figure.__struct_fields__, 2)
    show(Figure(**numbers | {"interval_s": INTERVAL_S}))
    assert f"interval {INTERVAL_S} s" in capsys.readouterr().out


def test_the_source_is_valid() -> None:
    validate_object(source(SimpleNamespace(ca="PEM", url=lambda: "https://localhost:1/shop.git")), kinds=("GitSource",))
