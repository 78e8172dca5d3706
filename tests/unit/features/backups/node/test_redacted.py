"""A viewer starts no restic, and reads nothing of the Secret that names the repository."""

import json
from pathlib import Path

from tests.doubles.api import FakeNode
from tests.unit.features.backups.node.home import BackupHome
from veil.api.access.redacted_backups import NOT_LISTED, WITHHELD, report_for_guests
from veil.base.types import Address
from veil.client import backups
from veil.client.api import ApiClient
from veil.client.blocking import unix_config
from veil.client.kinds import CLAIMS
from veil.model.manifest.kubernetes.volume_claims import KIND
from veil.model.store.backups.records import RECORD, BackupState, RestoreOrder, as_record, backed_claim, state_name
from veil.model.wire.claims import ListedCopy

PLACE = "sftp://ann@vault.example"


async def test_a_guest_gets_the_recorded_copies_and_no_words_of_a_failure(tmp_path: Path) -> None:
    home, node = BackupHome(), FakeNode(tmp_path)
    await home.claim()
    claim = backed_claim(home.store, "default", "files")
    assert claim is not None
    restore = RestoreOrder(id="1", copies={}, since_s=1, place="", moves=False, message=PLACE, notes=(PLACE,))
    copies = (ListedCopy(id="c0", at_s=1),)
    state = BackupState(claim="files", uid=claim.uid, copies=copies, failure=PLACE, failing=True, restore=restore)
    home.store.put(as_record("default", state_name("files"), state))
    await node.start()
    for kind in (KIND, RECORD, "Secret"):
        for obj in home.store.list(kind):
            node.store.put(obj)
    node.give(backups=home.backups)
    await node.server.listen_unix(tmp_path / "own")
    await node.server.listen_guest(tmp_path / "guest", Address("0x" + "1" * 40), lambda obj: obj["kind"] == KIND)
    try:
        async with ApiClient(unix_config(tmp_path / "own")) as owner, ApiClient(unix_config(tmp_path / "guest")) as guest:
            whole = [await owner.send(backups.report("default", "files")), await owner.list(CLAIMS, "default")]
            report = await guest.send(backups.report("default", "files", from_repository=True))
            (shown,) = (await guest.list(CLAIMS, "default"))["items"]
    finally:
        await home.close()
        await node.close()
    assert [json.dumps(said).count(PLACE) for said in (*whole, report, shown)] == [3, 4, 0, 0]
    assert (home.orders, [one["id"] for one in report["items"]], report["notes"]) == ([], ["c0"], [NOT_LISTED])
    assert [(one["reason"], one["message"]) for one in shown["status"]["conditions"]] == [("CopyFailed", WITHHELD)]


def test_nor_the_words_of_the_jobs_that_the_node_follows() -> None:
    report = {"copying": {"done": True, "step": "", "error": PLACE, "notes": [PLACE]}, "restoreStep": PLACE}
    assert report_for_guests(report) == {
        "copying": {"done": True, "step": "", "error": WITHHELD, "notes": []},
        "restoreStep": WITHHELD,
    }
