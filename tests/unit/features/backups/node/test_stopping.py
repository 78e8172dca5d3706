"""Copies that stop are seen in the claim's condition and in a metric, and a deleted rule comes back."""

import asyncio
from typing import Any, cast

import pytest

from tests.unit.features.backups.node.home import OLD, BackupHome
from veil.cli.diagnosis.claim_notes import condition_of
from veil.errors import ContainerFailed
from veil.features.backups.api import record_rules
from veil.features.backups.metrics import backup_metrics
from veil.features.backups.node.choice import FIRST_COPY_AFTER_S, RETRY_S
from veil.features.backups.node.renewal import renew_rules
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.store.backups.records import RECORD
from veil.model.wire.steering import place_of
from veil.secrecy.objects.claims.views import to_kubernetes

pytestmark = pytest.mark.looptime
DAY_S = 86400
WELL = [("True", "CopiesMade"), 0]


def seen(home: BackupHome, name: str = "files") -> list[object]:
    """Returns the claim's conditions, and then its metric."""
    conditions = to_kubernetes(home.store.get(KIND, "default", name), home.store, home.clock)["status"].get("conditions", [])
    samples = [one for family in backup_metrics(home.store, home.clock.now_s()) for one in family.samples]
    stopped = [one.value for one in samples if one.name == "veil_backup_stopped" and one.labels["claim"] == name]
    return [*((one["status"], one["reason"]) for one in conditions), *stopped]


async def test_the_condition_follows_the_copies() -> None:
    home = BackupHome()
    await home.claim()
    await home.claim("bare", every="")
    await home.claim("wrong", every="nightly")
    assert [seen(home), seen(home, "bare")] == [[("Unknown", "NoCopyYet"), 0], []]
    assert seen(home, "wrong") == [("False", "RuleInvalid"), 1]
    await home.skip(FIRST_COPY_AFTER_S)
    await asyncio.sleep(2 * DAY_S - 100)
    assert seen(home) == WELL
    await asyncio.sleep(100)
    assert seen(home) == [("False", "CopyOverdue"), 1], "no home node has recorded anything"
    home.faults["copy"] = ContainerFailed("the hook ended with 1")
    await home.run(10)
    assert seen(home) == [("False", "CopyFailed"), 1]
    home.faults.clear()
    await home.skip(RETRY_S)
    assert seen(home) == WELL
    home.store.delete("Secret", "default", "veil-backup")
    assert seen(home) == [("False", "SecretMissing"), 1], "before the next copy is due"


@pytest.mark.parametrize("name", ["files", "data-db-0"])
async def test_copies_go_on_after_all_config_maps_were_deleted(name: str) -> None:
    home = BackupHome()
    if name == "files":
        await home.claim()
    else:
        await home.adopt(await home.statefulset({"data": [place_of(OLD)]}))
    await renew_rules(home.store, home.clock, home.apply)  # the owners do not change after this pass
    for record in home.store.list(RECORD):
        await home.delete(record)
    assert seen(home, name) == [("False", "RuleMissing"), 1]
    writes = home.writes
    for _ in range(2):
        await renew_rules(home.store, home.clock, home.apply)
    assert home.writes == writes + 1
    await home.skip(FIRST_COPY_AFTER_S)
    assert (seen(home, name), home.done("copy")) == (WELL, ["old"])


async def test_a_node_with_older_annotations_does_not_renew_a_rule_that_was_removed() -> None:
    home = BackupHome()
    await home.claim()
    daily = home.store.get(KIND, "default", "files")
    await record_rules({**daily, "metadata": {**daily["metadata"], "annotations": {}}}, daily, home.store, cast(Any, home), 0)
    await renew_rules(home.store, home.clock, home.apply)
    assert seen(home) == [("False", "RuleRemoved"), 0]
    await record_rules(daily, daily, home.store, cast(Any, home), home.clock.now_s())
    assert seen(home) == [("Unknown", "NoCopyYet"), 0], "a write there asks for copies again"


async def test_veil_why_tells_the_wait_for_held_data_from_the_copies() -> None:
    home = BackupHome()
    await home.claim()
    unbound, held = {**home.store.get(KIND, "default", "files"), "status": {}}, {"type": "DataHeld", "reason": "DataHeld"}
    assert condition_of(to_kubernetes(unbound, home.store, home.clock))["reason"] == "ClaimUnused"
    waiting = to_kubernetes({**unbound, "status": {"held": held}}, home.store, home.clock)
    assert ([one["type"] for one in waiting["status"]["conditions"]], condition_of(waiting)) == (["DataHeld", "BackedUp"], held)
