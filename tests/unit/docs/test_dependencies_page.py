"""pyproject.toml gives a reason for every package of the product, as the page of dependencies says."""

import re
import tomllib

from tests.unit.docs.pages import ROOT

TEXT = (ROOT / "pyproject.toml").read_text()


def without_reason(text: str) -> set[str]:
    """Returns the requirements that have a comment neither beside nor above them."""
    project = tomllib.loads(text)
    groups = [project["project"]["dependencies"]]
    groups += [group for extra, group in project["project"]["optional-dependencies"].items() if extra != "dev"]
    explained = re.findall(r'^ +"(.+)", +# ', text, re.M) + re.findall(r'^ +# .*\n +"(.+)",$', text, re.M)
    return {requirement for group in groups for requirement in group} - set(explained)


def test_every_package_of_the_product_has_a_reason() -> None:
    assert not without_reason(TEXT)


def test_a_package_without_one_is_found() -> None:
    assert without_reason(TEXT.replace('    "base58', '    "left-pad",\n    "base58')) == {"left-pad"}
