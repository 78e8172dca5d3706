"""The page of dependencies gives a reason for every package that pyproject.toml asks for."""

import re
import tomllib
from pathlib import Path

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs" / "internals" / "dependencies.md").read_text()
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
EXTRAS = PROJECT["project"]["optional-dependencies"]


def names(requirements: list[str]) -> set[str]:
    return {re.split(r"[^\w.-]", requirement)[0] for requirement in requirements}


def words(text: str) -> set[str]:
    return set(re.findall(r"\w[\w-]*", text))


def test_every_package_of_the_product_has_a_row() -> None:
    groups = [PROJECT["project"]["dependencies"], *PROJECT["dependency-groups"].values()]
    groups += [requirements for extra, requirements in EXTRAS.items() if extra != "dev"]
    first_column = " ".join(re.findall(r"^\| ([^|]+) \|", PAGE, re.MULTILINE))
    assert not names([requirement for group in groups for requirement in group]) - words(first_column)


def test_every_package_for_development_is_named() -> None:
    assert not names(EXTRAS["dev"]) - words(PAGE)
