"""A guide has its purpose, an example that a named test runs, and then its limits."""

import re
from pathlib import Path

import pytest

from tests.e2e.manual.guides import GUIDES
from tests.e2e.manual.sessions import Command, File, missing_lines, steps
from tests.unit.docs.pages import DOCS
from tests.unit.docs.proofs import missing

TEXTS = {page.stem: page.read_text() for page in sorted(DOCS.glob("how-to/*.md"))}

READ_BY = {
    "add-veil-to-your-kubernetes": "tests/virtual_node/test_how_to.py",
    "deploy-from-git": "tests/e2e/data/test_deploy_from_git.py",
    "found-a-cluster": "tests/organisations/test_founding.py",
    "govern-together": "tests/integration/cli/test_how_to_govern_together.py",
    "hold-a-ceremony": "tests/organisations/test_organisations.py",
    "install": "tests/package/test_lifetime.py",
    "join-from-behind-a-proxy": "tests/closed_sites/test_closed_sites.py",
    "join-with-a-kubernetes-cluster": "tests/kubernetes/founded/test_invitation.py",
    "keep-a-secret-reserve": "tests/e2e/test_consent.py",
    "look-after-a-node": "tests/integration/cli/test_how_to_first_steps.py",
    "pull-from-a-private-registry": "tests/e2e/manual/test_private_registry.py",
    "run-a-node": "tests/organisations/test_organisations.py",
    "run-a-node-as-a-service": "tests/package/test_lifetime.py",
    "run-a-node-at-the-edge": "tests/uses/test_edge.py",
    "run-a-pipeline": "tests/programs/test_nextflow.py",
    "run-a-registry": "tests/organisations/test_organisations.py",
    "run-a-study": "tests/uses/test_hospitals.py",
    "run-only-signed-images": "tests/e2e/data/test_signed_images.py",
    "run-the-members-chain": "tests/e2e/founded/test_machine_off.py",
    "run-without-a-registry": "tests/e2e/test_images.py",
    "stake-and-dispute": "tests/integration/cli/test_how_to_stake_and_dispute.py",
    "train-a-model": "tests/uses/test_training.py",
    "upgrade": "tests/year/test_year.py",
    "use-gpus": "tests/uses/test_gpus.py",
    "work-with-a-machine-off": "tests/e2e/founded/test_machine_off.py",
}
"""These tests take the example from the page, as `test_guides.py` does for GUIDES."""

CLICKED_IN = {"use-the-console": "tests/e2e/test_console.py::test_a_day_in_the_console"}
"""The page's steps are clicks, which the test does not read. Change both together."""

LIMITS_BESIDE_THE_STEPS = {
    "found-a-cluster",
    "install",
    "look-after-a-node",
    "pull-from-a-private-registry",
    "run-a-node",
    "run-a-node-as-a-service",
}


def test_each_guide_has_one_named_test() -> None:
    typed = [Path(page).stem for page in GUIDES if page.startswith("how-to/")]
    assert sorted([*typed, *READ_BY, *CLICKED_IN]) == sorted(TEXTS)
    assert not missing([*READ_BY.values(), *CLICKED_IN.values()])


@pytest.mark.parametrize("name", TEXTS)
def test_a_guide_has_its_purpose_an_example_and_then_its_limits(name: str) -> None:
    text = TEXTS[name]
    assert re.match(r"# .*\n\n[^#|\n]{40}", text), "say below the title what the page is for"
    assert "\n```" in text
    assert name in LIMITS_BESIDE_THE_STEPS or re.findall(r"^## (.*)", text, re.M)[-1] == "Limits"
    assert not re.findall(r"`veil (?:help|explain) .*?`", text), "state the fact, or link to the reference"


@pytest.mark.parametrize("page", [*GUIDES, "tutorial.md", "../README.md"])
def test_a_typed_example_shows_output(page: str) -> None:
    assert any(step.shown for step in steps((DOCS / page).read_text()) if isinstance(step, Command))


def test_a_page_is_split_into_files_and_commands() -> None:
    page = "```yaml\n# a.yaml\nb: c\n```\n```yaml\nd: e\n```\n```console\n$ one \\\n  two\nlab$ three\nout\n```\n"
    assert list(steps(page)) == [File("a.yaml", "b: c\n"), Command("", "one \\\n  two", ""), Command("lab", "three", "out\n")]


@pytest.mark.parametrize(
    ("shown", "is_printed"),
    [("web-1-0  Running  lab  7s", True), ("… lab …", True), ("web-1-0 Pending lab 7s", False), ("web-1-0 Run", False)],
)
def test_words_count_in_output_and_figures_do_not(shown: str, is_printed: bool) -> None:
    assert missing_lines(shown, "web-2-1 Running lab 12s\n") == ([] if is_printed else [shown])
