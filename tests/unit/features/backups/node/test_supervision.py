"""A home node has claims copied on time, and says loudly why not."""

from typing import Any, cast

import pytest

from tests.unit.features.backups.node.home import KEY, NEW, OLD, BackupHome
from veil.errors import Conflict, ContainerFailed
from veil.features.backups.api import check_rules, record_rules
from veil.features.backups.metrics import backup_metrics
from veil.features.backups.node.choice import FIRST_COPY_AFTER_S, RETRY_S
from veil.features.backups.node.leftovers import LEFT_S
from veil.features.backups.node.supervision import COPIES_AT_ONCE
from veil.features.backups.restic.repositories import claim_password
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.released.sentences import CANNOT_RESTORE
from veil.model.store.backups.records import backed_claims
from veil.model.wire.codec import encode
from veil.secrecy.objects.claims.views import to_kubernetes

pytestmark = pytest.mark.looptime
DAY_S = 86400


def figures(home: BackupHome) -> dict[str, float]:
    return {one.name: one.value for family in backup_metrics(home.store, home.clock.now_s()) for one in family.samples}


async def test_a_claim_is_copied_once_a_period_and_its_node_never_gets_the_key() -> None:
    home = BackupHome()
    assert await home.claim() == ()
    await home.run(60)
    assert home.done("copy") == []
    await home.skip(FIRST_COPY_AFTER_S)
    home.restart()
    await home.skip(DAY_S - 100)
    assert home.done("copy") == ["old"]
    await home.skip(100)
    assert home.done("copy") == ["old", "old"]
    sent = encode(home.orders[0][1])
    assert KEY.encode() not in sent
    assert claim_password(KEY, "default", "files").encode() in sent


async def test_a_node_that_was_off_catches_up_and_status_and_age_outlive_it() -> None:
    home = BackupHome()
    await home.claim()
    await home.skip(FIRST_COPY_AFTER_S)
    newest = home.status()["newestCopyTime"]
    home.dead.add(OLD)
    await home.skip(3 * DAY_S)
    said = to_kubernetes(home.store.get(KIND, "default", "files"), home.store)["status"]["veilBackup"]
    assert (said["newestCopyTime"], said["failing"]) == (newest, True)
    assert said["lastFailure"]["message"] == "old does not answer: it is down"
    assert figures(home)["veil_backup_age_seconds"] > 2 * figures(home)["veil_backup_period_seconds"]
    assert len((await home.backups.listed("default", "files"))["items"]) == 1
    assert home.done("list") == ["home"]
    home.dead.clear()
    await home.skip(RETRY_S)
    assert (home.status()["copies"], figures(home)["veil_backup_failing"]) == (2, 0)


async def test_slow_copies_on_one_node_hold_up_no_others() -> None:
    home = BackupHome()
    home.lasts_s["copy"] = 3600
    for number in range(COPIES_AT_ONCE + 2):
        await home.claim(f"files-{number}")
    home.bind(f"files-{COPIES_AT_ONCE + 1}", NEW)
    await home.skip(FIRST_COPY_AFTER_S)
    assert sorted(home.done("copy")) == ["new", *["old"] * COPIES_AT_ONCE]
    await home.close()


async def test_the_same_failure_is_tried_again_and_written_once() -> None:
    home = BackupHome()
    await home.claim()
    home.faults["copy"] = ContainerFailed("the hook ended with 1")
    await home.skip(FIRST_COPY_AFTER_S)
    writes = home.writes
    await home.skip(RETRY_S)
    assert (home.done("copy"), home.writes, home.status()["copies"]) == (["old", "old"], writes, 0)
    assert home.status()["lastFailure"]["message"] == "old: the hook ended with 1"


async def test_a_copy_that_cannot_be_restored_raises_the_alarm_until_one_can() -> None:
    home = BackupHome()
    await home.claim()
    home.notes = (f"{CANNOT_RESTORE}: it is too large",)
    await home.skip(FIRST_COPY_AFTER_S)
    await home.skip(RETRY_S)
    assert (home.status()["copies"], figures(home)["veil_backup_failing"]) == (1, 1), "it stays, and is not made again at once"
    assert home.status()["lastFailure"]["message"] == home.notes[0]
    home.notes = ("older copies may still take room",)
    await home.skip(DAY_S)
    assert (home.status()["copies"], figures(home)["veil_backup_failing"]) == (2, 0)


@pytest.mark.parametrize(
    ("cause", "words"),
    [("secret", "no Secret veil-backup"), ("annotation", "hourly, daily or weekly")],
)
async def test_what_prevents_copies_is_said(cause: str, words: str) -> None:
    home = BackupHome()
    if cause == "secret":
        home.store.delete("Secret", "default", "veil-backup")
    warnings = await home.claim(every="nightly" if cause == "annotation" else "daily")
    await home.skip(FIRST_COPY_AFTER_S)
    assert warnings
    assert words in home.status()["lastFailure"]["message"]
    assert (home.orders, figures(home)["veil_backup_failing"]) == ([], 1)


async def test_only_a_change_of_the_annotations_changes_the_rule() -> None:
    home = BackupHome()
    await home.claim()
    daily = home.store.get(KIND, "default", "files")
    bare, hourly = (
        {**daily, "metadata": {**daily["metadata"], "annotations": said}} for said in ({}, {"veil.dev/backup": "hourly"})
    )

    async def after(live: Any, new: Any) -> list[str]:
        await record_rules(new, live, home.store, cast(Any, home), 0)
        return [claim.rule.every for claim in backed_claims(home.store)]

    assert await after(bare, hourly) == ["hourly"]
    assert await after(daily, daily) == ["hourly"], "a node with older annotations"
    assert await after(bare, bare) == ["hourly"], "a node that never had them"
    with pytest.raises(Conflict, match="a restore is running"):
        check_rules({**bare, "status": {"restoring": [0]}}, hourly)
    assert await after(hourly, bare) == []


async def test_the_records_go_some_time_after_their_claim() -> None:
    home = BackupHome()
    await home.claim()
    await home.skip(FIRST_COPY_AFTER_S)
    await home.run(LEFT_S + 20)
    home.store.delete(KIND, "default", "files")
    await home.run(20)
    await home.skip(DAY_S)
    assert len(home.store.list("ConfigMap")) == 2, "passes that were left out do not count"
    home.lags = True
    await home.run(LEFT_S)
    assert len(home.store.list("ConfigMap")) == 2, "the store may lack the claim"
    home.lags = False
    await home.run(20)
    assert not home.store.list("ConfigMap")


async def test_a_node_that_cannot_read_the_rule_writes_it_only_when_its_annotations_change() -> None:
    home = BackupHome()
    await home.claim()
    home.store.put({**home.store.list("ConfigMap")[0], "spec": {}})
    daily, writes = home.store.get(KIND, "default", "files"), home.writes
    await record_rules(daily, daily, home.store, cast(Any, home), 0)
    assert home.writes == writes
    await record_rules(daily, None, home.store, cast(Any, home), 0)
    assert home.writes == writes + 1
