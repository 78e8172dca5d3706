"""The image and the chart follow the checkout."""

import re
import tomllib
from pathlib import Path

import yaml

from veil import __version__

ROOT = Path(__file__).parents[2]


def test_the_chart_has_the_version_of_veil() -> None:
    chart = yaml.safe_load((ROOT / "packaging/helm/veil-member/Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == __version__


def test_the_image_leaves_out_what_only_tests_need() -> None:
    def names(requirements: list[str]) -> set[str]:
        return {re.split(r"[^\w.-]", one)[0] for one in requirements} - {""}

    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    left_out = names((ROOT / "packaging/image/left-out.txt").read_text().splitlines())
    needless = names(project["project"]["optional-dependencies"]["dev"])
    assert needless - left_out == {"types-protobuf"}, "libp2p asks for that one"
    assert left_out <= names((ROOT / "requirements.txt").read_text().splitlines())
    assert not left_out & names(project["project"]["dependencies"])
