"""The manifests of the study with Flower are valid. `tests/uses/test_hospitals.py` runs them."""

from pathlib import Path

from veil.model.manifest.validation.validate import read

EXAMPLE = Path(__file__).parents[4] / "manifests" / "flower"


def test_the_census_and_the_supernodes_are_for_every_site() -> None:
    objects = [obj for file in sorted(EXAMPLE.glob("*.yaml")) for obj in read(file.read_text(), file.name)]
    assert [obj["metadata"]["name"] for obj in objects if obj["spec"].get("everyNode")] == ["census", "supernode"]
