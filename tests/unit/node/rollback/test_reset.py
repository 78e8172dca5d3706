"""A node that starts from an older state has no token, no approval, and no journal that owns a key share."""

from contextlib import closing
from pathlib import Path

import pytest

from tests.doubles.clocks import HandClock
from veil.api.signin.sign_ins import SignIns
from veil.base.identity import Identity
from veil.base.settings.groups import OidcSettings
from veil.base.types import Epoch, Secret, SystemRandom
from veil.client.sign_in import TokenWish
from veil.host.datasets.approvals import Approval
from veil.host.datasets.programs import DatasetProgram
from veil.host.datasets.record import RecordEvent
from veil.host.datasets.site import DatasetFiles
from veil.model.store.journal import open_journal
from veil.node.rollback.reset import NOTICE, REQUEST, RESTORED, reset_if_requested
from veil.secrecy.access.users import Unauthenticated


@pytest.fixture(autouse=True)
def _peer_key(tmp_path: Path) -> None:
    Identity.generate().save(tmp_path / "peer.key")


def sign_ins_of(directory: Path) -> SignIns:
    return SignIns(OidcSettings(), directory / "api", HandClock(), SystemRandom())


async def new_token(directory: Path) -> str:
    token, _ = await sign_ins_of(directory).tokens.for_program(TokenWish(role="view", namespace="", expires_seconds=3600), "node")
    return token


@pytest.mark.parametrize("request_text", [b"", RESTORED])
async def test_tokens_and_approvals_are_void(tmp_path: Path, request_text: bytes) -> None:
    token = await new_token(tmp_path)
    files = DatasetFiles(tmp_path, None)
    files.approvals.add(Approval(dataset="heart", program=DatasetProgram(image="app", digests=("sha256:1",)), by="ada", at_s=1.0))
    files.approvals.add(Approval(dataset="lung", program=DatasetProgram(image="", digests=()), owner="0x1", by="ada", at_s=1.0))
    reset_if_requested(tmp_path, HandClock())
    assert sign_ins_of(tmp_path).credential(token)
    assert len(files.approvals.all()) == 2

    (tmp_path / REQUEST).write_bytes(request_text)
    reset_if_requested(tmp_path, HandClock())
    with pytest.raises(Unauthenticated):
        sign_ins_of(tmp_path).credential(token)
    assert files.approvals.all() == ()
    assert [entry.dataset for entry in files.record.entries() if entry.event == RecordEvent.WITHDRAWN] == ["heart", "lung"]
    assert ((tmp_path / NOTICE).exists(), (tmp_path / REQUEST).exists()) == (request_text != RESTORED, False)


def test_the_journal_is_a_new_one_with_the_old_counters(tmp_path: Path) -> None:
    with closing(open_journal(tmp_path)) as old:
        old.shares.put(Epoch(1), Secret(b"share"))
        old.counters.raise_to("versions", 7)
    for name in ("channel-1.db", "api/token", "ceremony/attempt/seeds", "ceremony/evidence/cheat"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / REQUEST).touch()
    reset_if_requested(tmp_path, HandClock())
    assert not [*tmp_path.glob("channel*"), *tmp_path.glob("api/*")]
    assert [path.name for path in tmp_path.glob("ceremony/*/*")] == ["cheat"]
    with closing(open_journal(tmp_path)) as new:
        assert (new.id != old.id, list(new.shares.epochs()), new.counters.value("versions")) == (True, [], 7)


def test_damaged_files_do_not_stop_the_reset(tmp_path: Path) -> None:
    files = DatasetFiles(tmp_path, None)
    files.folder.mkdir()
    for path in (files.folder / "approvals.json", tmp_path / "journal.db", tmp_path / REQUEST):
        path.write_text("damaged" * 100)
    reset_if_requested(tmp_path, HandClock())
    assert (files.approvals.all(), (tmp_path / REQUEST).exists()) == ((), False)


@pytest.mark.parametrize("table", ["identity", "counters"])
def test_a_damaged_page_does_not_stop_the_reset(tmp_path: Path, table: str) -> None:
    with closing(open_journal(tmp_path)) as journal:
        (page,) = journal._database.execute("SELECT rootpage FROM sqlite_master WHERE name=?", (table,)).fetchone()
    with (tmp_path / "journal.db").open("r+b") as file:
        file.seek((page - 1) * 4096)
        file.write(b"\xff" * 4096)
    (tmp_path / REQUEST).touch()
    reset_if_requested(tmp_path, HandClock())
    assert not (tmp_path / REQUEST).exists()
