"""The table of rights, the chart's Role, and what `veil doctor` and the node say of a namespace."""

import itertools
import re
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from tests.unit.features.kubernetes_member.stored_namespace import StoredNamespace
from veil.base.settings.groups import KubernetesSettings
from veil.base.settings.loading import load_settings
from veil.base.types import Obj
from veil.cli.diagnosis.local_checks import runtime_findings
from veil.client.command_line.check_results import CheckResult, Level
from veil.client.kinds import Resource
from veil.errors import Forbidden
from veil.features.kubernetes_member import runtime_checks
from veil.features.kubernetes_member.installation import InstallationCheck
from veil.features.kubernetes_member.kinds import ACCESS_REVIEWS, CONFIG_MAPS, DEPLOYMENTS, QUOTAS, RULES_REVIEWS
from veil.features.kubernetes_member.marks import GUARD_NAME, LEASE_NAME, OWNER_NAME
from veil.features.kubernetes_member.rights import RIGHTS, missing_rights

TEMPLATES = Path(__file__).parents[4] / "packaging" / "helm" / "veil-member" / "templates"
SETTINGS = KubernetesSettings(image="veil:1")
ALL = [right.rule for right in RIGHTS]


def objects_of(template: str) -> list[Obj]:
    """Returns them without the lines that Helm fills in."""
    return list(yaml.safe_load_all(re.sub(r".*\{\{.*\n", "", (TEMPLATES / template).read_text())))


def singly(rules: Iterable[Obj]) -> set[tuple[str, ...]]:
    parts = ("apiGroups", "resources", "verbs", "resourceNames")
    return {one for rule in rules for one in itertools.product(*(rule.get(part, [""]) for part in parts))}


def without(path: str, verb: str) -> list[Obj]:
    return [rule | {"verbs": [one for one in rule["verbs"] if ([path], verb) != (rule["resources"], one)]} for rule in ALL]


class Reviewing(StoredNamespace):
    """Answers reviews from ``rules``, and dry runs from ``classes``."""

    def __init__(self, rules: list[Obj] = ALL) -> None:
        super().__init__()
        self.rules = rules
        self.unlisted_are_allowed = False
        self.classes: dict[str, Obj | str] = {"veil-instance": {"priority": 0}, "veil-placeholder": {"priority": -11}}
        self.put(CONFIG_MAPS, {"metadata": {"name": OWNER_NAME}})
        self.put(QUOTAS, {"metadata": {"name": "given"}, "spec": {"hard": {"cpu": "1", "memory": "1Gi"}}})
        self.put(DEPLOYMENTS, {"metadata": {"name": GUARD_NAME}, "status": {"readyReplicas": 1}})

    async def create(self, resource: Resource, obj: Obj, *, dry_run: bool = False) -> Obj:
        if resource == RULES_REVIEWS:
            return {"status": {"resourceRules": self.rules}}
        if resource == ACCESS_REVIEWS:
            return {"status": {"allowed": self.unlisted_are_allowed}}
        assert dry_run
        if not (name := obj["spec"].get("priorityClassName")):
            return obj
        answer = self.classes.get(name, f"no PriorityClass with name {name} was found")
        if isinstance(answer, str):
            raise Forbidden(answer)
        return {"spec": answer}

    async def doctor(self) -> list[CheckResult]:
        return [one async for one in runtime_checks.of_namespace(self, self.name, SETTINGS) if one.level is not Level.OK]


def test_the_charts_role_is_the_table() -> None:
    (role,) = (obj for obj in objects_of("role.yaml") if obj["kind"] == "Role")
    assert singly(role["rules"]) == singly(ALL)


def test_the_chart_has_the_names_that_the_node_looks_for() -> None:
    found = {obj["kind"]: obj for obj in objects_of("guard.yaml")}
    assert (found["ConfigMap"]["metadata"]["name"], found["Deployment"]["metadata"]["name"]) == (OWNER_NAME, GUARD_NAME)
    assert {name for *_, name in singly(found["Role"]["rules"])} == {"", LEASE_NAME}


async def test_wildcards_and_other_authorisers_give_rights_too() -> None:
    assert await missing_rights(Reviewing([{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]), "member") == []
    namespace = Reviewing([])
    assert await missing_rights(namespace, "member") == list(RIGHTS)
    namespace.unlisted_are_allowed = True
    assert await missing_rights(namespace, "member") == []


@pytest.mark.parametrize("change", [{"resourceNames": ["other"]}, {"apiGroups": ["other"]}, {"resources": ["other"]}])
async def test_a_rule_about_something_else_gives_nothing(change: Obj) -> None:
    assert await missing_rights(Reviewing([rule | change for rule in ALL]), "member") == list(RIGHTS)


async def test_the_node_and_the_doctor_name_the_missing_verb() -> None:
    namespace = Reviewing(without("jobs", "patch"))
    check = InstallationCheck(namespace, "member")
    await check.sync()
    assert (check.rights_problem, check.guard_problem) == ("the node may not patch jobs.batch", "")
    (result,) = await namespace.doctor()
    assert (result.level, result.message) == (Level.FAIL, "the node needs to patch jobs.batch, to run Instances whose work ends")
    assert "Role" in result.todo


async def test_an_optional_right_is_a_warning_and_no_condition() -> None:
    namespace = Reviewing([right.rule for right in RIGHTS if not right.optional])
    check = InstallationCheck(namespace, "member")
    await check.sync()
    assert (check.rights_problem, {one.level for one in await namespace.doctor()}) == ("", {Level.WARN})


@pytest.mark.parametrize(
    ("name", "answer", "level", "todo"),
    [
        ("veil-instance", None, Level.FAIL, "kubectl create priorityclass veil-instance --value=0"),
        ("veil-instance", {"priority": 0, "preemptionPolicy": "Never"}, Level.FAIL, "delete it"),
        ("veil-instance", {"priority": 1}, Level.WARN, "delete it"),
        ("veil-instance", {"priority": -11}, Level.WARN, "delete it"),
        ("veil-placeholder", None, Level.FAIL, "kubectl create priorityclass veil-placeholder --value=-"),
        ("veil-placeholder", {"priority": 0}, Level.FAIL, "delete it"),
        ("veil-placeholder", {"priority": -10}, Level.WARN, "delete it"),
        ("veil-placeholder", "a webhook says no", Level.FAIL, "administrators"),
    ],
)
async def test_a_priority_class_is_judged_by_a_dry_run(name: str, answer: Obj | str | None, level: Level, todo: str) -> None:
    namespace = Reviewing()
    del namespace.classes[name]
    namespace.classes |= {name: answer} if answer else {}
    (result,) = await namespace.doctor()
    assert (result.check, result.level, todo in result.todo) == (f"priority class {name}", level, True)


async def test_a_quota_that_is_used_up_is_no_failure() -> None:
    namespace = Reviewing()
    namespace.classes["veil-placeholder"] = "exceeded quota: veil-placeholders, requested: pods=1"
    assert await namespace.doctor() == []


async def test_what_is_missing_of_the_chart_is_named() -> None:
    namespace = Reviewing()
    namespace.drop(QUOTAS, "given")
    namespace.drop(CONFIG_MAPS, OWNER_NAME)
    namespace.put(DEPLOYMENTS, {"metadata": {"name": GUARD_NAME}, "status": {"readyReplicas": 0}})
    assert [one.check for one in await namespace.doctor() if one.level is Level.FAIL] == ["quota", "owner", "guard"]


def test_outside_of_a_pod_the_doctor_says_where_to_run_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    needed = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:0", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}
    (result,) = runtime_findings(replace(load_settings(tmp_path, needed), runtime="kubernetes"))
    assert (result.level, "kubectl exec" in result.todo) == (Level.FAIL, True)
