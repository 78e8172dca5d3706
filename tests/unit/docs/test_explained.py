"""`veil explain` knows every field that users write, and the manual's reference has the same."""

import re
from collections.abc import Iterator

import pytest
from click.testing import CliRunner

from tests.unit.docs.pages import DOCS, PAGES
from veil.cli.main import veil
from veil.cli.objects.described_kinds import fields_of, forms_of, kinds
from veil.model.manifest.schemas import APPLIED_KINDS, Schema


def undescribed(part: Schema, path: str) -> Iterator[str]:
    for name, below in part.get("items", part).get("properties", {}).items():
        if not below.get("description"):
            yield f"{path}.{name}"
        yield from undescribed(below, f"{path}.{name}")


@pytest.mark.parametrize("kind", kinds())
def test_every_field_has_a_description(kind: str) -> None:
    assert [path for form in forms_of(kind) for path in undescribed(form.schema, form.api_version)] == []


def test_every_kind_that_is_applied_is_described() -> None:
    assert set(APPLIED_KINDS) <= set(kinds())


def test_every_field_is_in_the_reference() -> None:
    def names(part: Schema) -> set[str]:
        return {name for field, below in fields_of(part).items() for name in (field, *names(below))}

    pages = "".join(page.read_text() for page in DOCS.glob("reference/kinds/*.md"))
    wanted = {name for kind in kinds() for form in forms_of(kind) for name in names(form.schema)} - {"apiVersion", "kind"}
    headings = "".join(re.findall(r"^##.*\n", pages, re.MULTILINE))
    assert {name for name in wanted if f".{name}\n" not in headings and f" {name}\n" not in headings} == set()


def test_what_pages_refer_to_is_there() -> None:
    named = {words for page in PAGES for words in re.findall(r"`veil ((?:explain|help) [\w. -]+)`", page.read_text())}
    without_gaps = sorted(words for words in named if not re.search(r"KIND|FIELD|COMMAND", words))
    assert without_gaps
    assert [words for words in without_gaps if CliRunner().invoke(veil, words.split()).exit_code] == []


def explained(path: str) -> str:
    result = CliRunner().invoke(veil, ["explain", path], catch_exceptions=False)
    return " ".join(result.output.split())


@pytest.mark.parametrize(
    ("path", "said"),
    [
        ("pod.spec.nodeName", "Refused: select the node by its label"),
        ("deployment.spec.template.spec", "nodeName Refused: select the node by its label"),
        ("pod.spec.hostUsers", "Refused unless it is true: a container gets a user namespace"),
        ("secret.stringData", "VERSION: v1 "),
        ("configmap.data", "VERSION: v1 "),
        ("secret.spec.data", "VERSION: veil.dev/v1alpha1"),
        ("cronjob.spec.jobTemplate", "VERSION: batch/v1"),
        ("rolebindings.subjects.kind", "One of User, Group, ServiceAccount."),
        ("pod.spec.priority", "Has no effect: Veil stops no pod"),
        ("pod.spec.tolerations.effect", "Some values have no effect: all taints"),
        ("pod.spec.securityContext.sysctls", "Refused without once: the kernel's settings"),
        ("pvc.spec.resources", "Has no effect"),
        ("job.spec.backoffLimit", "Default"),
        ("job.spec.parallelism", "Default: 1."),
        ("service.spec.loadBalancerSourceRanges", "Some values are refused: a LoadBalancer answers every client"),
        ("cronjob.spec.failedJobsHistoryLimit", "From 0 to 100. Default: 1."),
    ],
)
def test_a_field_has_its_values_and_its_fate_once(path: str, said: str) -> None:
    assert explained(path).count(said) == 1


def test_only_a_templates_owners_are_said_to_have_no_effect() -> None:
    assert "reach no object" in explained("deployment.spec.template.metadata")
    assert "reach no object" not in explained("deployment.metadata")


@pytest.mark.parametrize("path", ["initContainers.restartPolicy", "containers.livenessProbe.terminationGracePeriodSeconds"])
def test_a_field_is_not_called_refused_where_it_is_honoured(path: str) -> None:
    assert "Refused" not in explained(f"pod.spec.{path}")
