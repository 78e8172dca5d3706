"""Annotations ask for copies, and those that cannot be followed say why."""

import pytest

from veil.base.types import Obj
from veil.model.manifest.backups import BackupRule, backup_rules
from veil.model.manifest.kubernetes.statefulsets import statefulset_of, workload_of
from veil.model.manifest.kubernetes.volume_claims import asked_of


def rule_of(**more: str) -> BackupRule:
    annotations = {"veil.dev/backup": "hourly"} | {f"veil.dev/backup-{name}": text for name, text in more.items()}
    return backup_rules({"kind": "PersistentVolumeClaim", "metadata": {"annotations": annotations}})[""]


def test_a_hook_is_for_the_shell_unless_it_is_a_json_list() -> None:
    assert rule_of() == BackupRule(every="hourly", keep=7, secret="veil-backup")
    assert rule_of(hook='["dump", "a b"]').hook == ("dump", "a b")
    assert rule_of(hook="[ -f a ] && dump").hook == ("/bin/sh", "-ec", "[ -f a ] && dump")


@pytest.mark.parametrize(
    ("name", "text"), [("keep", "0"), ("keep", "201"), ("keep", "²"), ("hok", "dump"), ("hook", '["a", 1]'), ("hook", '["a"')]
)
def test_a_mistake_is_a_problem_that_names_its_annotation(name: str, text: str) -> None:
    assert rule_of(**{name: text}).problem.startswith(f"veil.dev/backup-{name} ")


def test_annotations_of_a_claim_template_leave_the_workload_alone() -> None:
    def stored(annotations: Obj) -> Obj:
        claims = [{"metadata": {"name": "data", "annotations": annotations}, "spec": asked_of("1Gi")}]
        template = {"spec": {"containers": [{"name": "db", "image": "db"}]}}
        return workload_of({"metadata": {"name": "db"}, "spec": {"template": template, "volumeClaimTemplates": claims}})

    bare, daily = stored({}), stored({"veil.dev/backup": "daily"})
    assert (backup_rules(bare), backup_rules(daily)) == ({}, {"data": BackupRule(every="daily")})
    assert bare["spec"] == daily["spec"]


def test_a_statefulset_shows_its_annotations_also_if_another_node_has_raised_the_size() -> None:
    """A patch, such as that of `kubectl rollout restart`, writes back what is shown."""
    claims = [{"metadata": {"name": "data", "annotations": {"veil.dev/backup": "daily"}}, "spec": asked_of("1Gi")}]
    template = {"spec": {"containers": [{"name": "db", "image": "db"}]}}
    db = workload_of({"metadata": {"name": "db"}, "spec": {"template": template, "volumeClaimTemplates": claims}})
    db["spec"]["template"]["volumes"][0]["claim"]["size"] = "2Gi"
    patched = workload_of(statefulset_of(db))
    assert backup_rules(patched) == {"data": BackupRule(every="daily")}
    assert patched["spec"]["template"]["volumes"] == db["spec"]["template"]["volumes"]
