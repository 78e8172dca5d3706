"""The journal: what it said is so stays so, whatever ends the process."""

import os
import random
import signal
import sqlite3
import stat
import subprocess
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.disk_key import DISK_KEY
from tests.seeds import SEED
from veil.base.types import Digest, Epoch, Generation, ObjectId, PeerId, ReplicaKey, RoundId, Secret
from veil.errors import ConfigInvalid, StorageUnavailable
from veil.model.store.database import open_durable
from veil.model.store.journal import Binding, Journal, PendingTransaction, RestartRow, SpentRound, id_of
from veil.model.store.journal.restarts import RunEnd
from veil.model.store.journal.schema import MIGRATIONS

OBJECT = ObjectId(b"o" * 32)
REQUEST: dict[str, Any] = {
    "epoch": Epoch(1),
    "round": RoundId(b"r" * 16),
    "owner": "0xOwner",
    "object_id": OBJECT,
    "replicas": (0, 1),
    "circuit": "digc7-n4-r4",
    "quorum": (1, 2),
    "evaluation": b"e" * 32,
    "at_s": 100,
    "telemetry": {PeerId(b"a" * 32): Digest(b"1" * 32), PeerId(b"b" * 32): Digest(b"2" * 32)},
}
BINDING = Binding(
    object_id=OBJECT, generation=Generation(1), replica=0, state="reserved", expires_s=7, workload="hello", namespace="default"
)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "journal.db"


def test_bindings_that_are_put_together_share_one_sync(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    journal, synced = Journal(path, DISK_KEY), []
    monkeypatch.setattr(os, "fdatasync", lambda descriptor: synced.append(os.readlink(f"/proc/self/fd/{descriptor}")))
    with journal.bindings.together():
        for replica in range(3):
            journal.bindings.put(replace(BINDING, replica=replica))
        assert journal._database.execute("PRAGMA synchronous").fetchone() == (2,), "any other write is synced at once"
        assert not synced
    with journal.bindings.together():
        pass
    assert synced == [f"{path}-wal"]
    assert len(Journal(path, DISK_KEY).bindings.all()) == 3


def test_a_sync_that_fails_is_reported(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(_descriptor: int) -> None:
        raise OSError("Input/output error")

    journal = Journal(path, DISK_KEY)
    monkeypatch.setattr(os, "fdatasync", fail)
    with pytest.raises(StorageUnavailable), journal.bindings.together():
        journal.bindings.put(BINDING)


def test_counters(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    assert [journal.counters.next("a"), journal.counters.next("a"), journal.counters.next("b")] == [1, 2, 1]
    assert journal.counters.reserve("a", 10) == 3
    journal.counters.raise_to("a", 5)
    assert journal.counters.next("a") == 13
    journal.counters.raise_to("a", 20)
    journal.close()
    journal = Journal(path, DISK_KEY)
    assert journal.counters.next("a") == 21
    assert journal.counters.value("none") == 0
    journal.close()


def test_a_spent_round_stays_spent(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    assert journal.rounds.spend(SpentRound(**REQUEST))
    journal.close()
    journal = Journal(path, DISK_KEY)
    assert journal.rounds.spend(SpentRound(**REQUEST)), "the identical request may be repeated"
    assert journal.rounds.spend(SpentRound(**REQUEST | {"at_s": 999})), "at another time too"
    assert journal.rounds.count(Epoch(1)) == 1
    journal.close()


@pytest.mark.parametrize(
    "other",
    [
        {"epoch": 2},
        {"owner": "0xOther"},
        {"object_id": b"p" * 32},
        {"replicas": (0,)},
        {"circuit": "digc7-n16-r4"},
        {"quorum": (1, 3)},
        {"quorum": (2,)},
        {"quorum": (1, 2, 3, 4)},
        {"quorum": (1, 2, 3), "evaluation": b"f" * 32},
        {"evaluation": b"f" * 32},
    ],
)
def test_a_round_serves_one_purpose(path: Path, other: dict[str, Any]) -> None:
    journal = Journal(path, DISK_KEY)
    assert journal.rounds.spend(SpentRound(**REQUEST))
    assert not journal.rounds.spend(SpentRound(**REQUEST | other))
    assert journal.rounds.spend(SpentRound(**REQUEST)), "the refusal changed nothing"
    assert journal.rounds.count(Epoch(1)) == 1
    assert journal.rounds.count(Epoch(2)) == 0
    journal.close()


def test_a_quorum_is_enlarged_once_by_one_member(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    assert journal.rounds.spend(SpentRound(**REQUEST))
    assert journal.rounds.spend(SpentRound(**REQUEST | {"quorum": (1, 2, 3)}))
    assert journal.rounds.spend(SpentRound(**REQUEST | {"quorum": (1, 2, 3)})), "a lost answer may be asked for anew"
    assert not journal.rounds.spend(SpentRound(**REQUEST | {"quorum": (1, 2, 3, 4)}))
    assert not journal.rounds.spend(SpentRound(**REQUEST | {"quorum": (1, 2, 4)}))
    assert not journal.rounds.spend(SpentRound(**REQUEST)), "the first quorum is over"
    assert journal.rounds.count(Epoch(1)) == 1
    journal.close()


def test_rounds_are_counted_by_epoch_and_owner(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    for number in range(5):
        owner = "0xA" if number < 3 else "0xB"
        journal.rounds.spend(SpentRound(**REQUEST | {"round": RoundId(bytes([number]) * 16), "owner": owner}))
    assert [journal.rounds.count(Epoch(1), owner) for owner in (None, "0xA", "0xB", "0xC")] == [5, 3, 2, 0]
    journal.close()


def test_decisions_are_counted_by_candidate_and_epoch_once_a_round(path: Path) -> None:
    first, second = REQUEST["telemetry"]
    journal = Journal(path, DISK_KEY)
    assert not journal.rounds.is_spent(REQUEST["round"])
    journal.rounds.spend(SpentRound(**REQUEST))
    journal.rounds.spend(SpentRound(**REQUEST))
    journal.rounds.spend(SpentRound(**REQUEST | {"quorum": (1, 2, 3)}))
    journal.rounds.spend(SpentRound(**REQUEST | {"evaluation": b"f" * 32}))
    journal.rounds.spend(SpentRound(**REQUEST | {"round": RoundId(b"s" * 16), "telemetry": {second: Digest(b"1" * 32)}}))
    journal.rounds.spend(SpentRound(**REQUEST | {"round": RoundId(b"t" * 16), "epoch": Epoch(2)}))
    journal.close()
    journal = Journal(path, DISK_KEY)
    assert journal.rounds.is_spent(REQUEST["round"])
    assert [journal.rounds.decisions(Epoch(1), peer) for peer in (first, second, PeerId(b"c" * 32))] == [1, 2, 0]
    assert journal.rounds.decisions(Epoch(2), second) == 1
    assert journal.rounds.used_by(Digest(b"1" * 32)) == (first, REQUEST["round"]), "the first one's, whoever sent it again"
    assert journal.rounds.used_by(Digest(b"3" * 32)) is None
    journal.close()


def test_it_is_known_which_pad_was_in_which_round(path: Path) -> None:
    """Also after a restart: two differences under one pad tell the difference of two tables."""
    journal, candidate, pad = Journal(path, DISK_KEY), PeerId(b"a" * 32), Digest(b"p" * 32)
    assert journal.rounds.spend(SpentRound(**REQUEST, pads={candidate: pad}))
    journal.close()
    journal = Journal(path, DISK_KEY)
    assert journal.rounds.used_by(pad) == (candidate, REQUEST["round"])
    assert journal.rounds.used_by(Digest(b"1" * 32)) == (candidate, REQUEST["round"]), "its telemetry as well"
    assert journal.rounds.decisions(Epoch(1), candidate) == 1
    journal.close()


def test_bindings(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    journal.bindings.put(BINDING)
    journal.bindings.put(replace(BINDING, replica=1))
    journal.bindings.put(bound := replace(BINDING, state="bound", bound=b"B", leaf=b"L", resources=b"R", template=b"T"))
    journal.close()
    journal = Journal(path, DISK_KEY)
    assert journal.bindings.get(OBJECT, 1, 0) == bound
    assert journal.bindings.all() == [bound, replace(BINDING, replica=1)]
    journal.bindings.remove(OBJECT, 1, 0)
    journal.bindings.remove(OBJECT, 1, 0)
    assert journal.bindings.get(OBJECT, 1, 0) is None
    assert len(journal.bindings.all()) == 1
    journal.close()


def test_restarts(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    assert journal.restarts.get("i", "c") == RestartRow()
    journal.restarts.put("i", "c", RestartRow(3, 10.5, 40.0))
    journal.restarts.put("i", "d", RestartRow(1, 1.0, 10.0))
    journal.restarts.put("j", "c", RestartRow(1, 1.0, 10.0))
    assert journal.restarts.get("i", "c") == RestartRow(3, 10.5, 40.0)
    journal.restarts.forget("i")
    assert journal.restarts.get("i", "c") == journal.restarts.get("i", "d") == RestartRow()
    assert journal.restarts.get("j", "c").count == 1
    journal.close()


def test_shares(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    journal.shares.put(Epoch(2), Secret(b"two"))
    journal.shares.put(Epoch(1), Secret(b"one"))
    assert journal.shares.get(Epoch(1)) == Secret(b"one")
    assert journal.shares.epochs() == [1, 2]
    journal.shares.remove(Epoch(1))
    assert journal.shares.get(Epoch(1)) is None
    journal.close()


def test_pending(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    journal.pending.put(PendingTransaction("0x1", "append to shard 3", b"raw"))
    assert journal.pending.all() == [PendingTransaction("0x1", "append to shard 3", b"raw")]
    journal.pending.remove("0x1")
    assert journal.pending.all() == []
    journal.close()


def test_only_its_owner_reads_it(path: Path) -> None:
    old = os.umask(0)
    try:
        journal = Journal(path, DISK_KEY)
        journal.counters.next("a")
        for file in path.parent.iterdir():
            assert stat.S_IMODE(file.stat().st_mode) == 0o600, file
        journal.close()
    finally:
        os.umask(old)


def test_every_commit_is_on_disk(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    assert journal._database.execute("PRAGMA synchronous").fetchone()[0] == 2
    assert journal._database.execute("PRAGMA journal_mode").fetchone()[0] == "wal"
    journal.close()


def test_a_place_without_a_write_ahead_log_is_refused(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """SQLite says nothing there: it takes another mode, in which a commit can be lost."""
    real = sqlite3.connect
    monkeypatch.setattr(sqlite3, "connect", lambda path, **rest: real(f"{path.as_uri()}?vfs=unix-dotfile", uri=True, **rest))
    with pytest.raises(StorageUnavailable, match="journal_mode is delete"):
        Journal(path, DISK_KEY)


def test_a_damaged_journal_stops_the_node(path: Path) -> None:
    path.write_bytes(b"this was a journal once" * 1000)
    with pytest.raises(ConfigInvalid) as error:
        Journal(path, DISK_KEY)
    assert str(path) in error.value.message
    assert "Never restore an older copy" in error.value.hint, "it would forget the questions that were counted"
    assert path.read_bytes().startswith(b"this was"), "it is left as it is"


def test_a_newer_journal_is_left_alone(path: Path) -> None:
    database = sqlite3.connect(path)
    database.execute("PRAGMA user_version=99")
    database.close()
    with pytest.raises(ConfigInvalid, match="newer"):
        Journal(path, DISK_KEY)


def test_a_place_that_cannot_be_written(tmp_path: Path) -> None:
    with pytest.raises(StorageUnavailable):
        Journal(tmp_path / "missing" / "journal.db", DISK_KEY)


def test_a_full_disk_refuses_and_keeps_what_was(path: Path) -> None:
    journal = Journal(path, DISK_KEY)
    journal.counters.next("a")
    pages = journal._database.execute("PRAGMA page_count").fetchone()[0]
    journal._database.execute(f"PRAGMA max_page_count={pages}")
    with pytest.raises(StorageUnavailable) as error:
        journal.pending.put(PendingTransaction("0x1", "too large", bytes(100_000)))
    assert error.value.hint
    assert journal.pending.all() == []
    assert journal.counters.next("a") == 2, "what fits still works"
    journal.close()


WRITER = """
import sys
from pathlib import Path
from tests.doubles.disk_key import DISK_KEY
from veil.model.store.journal import Journal, SpentRound
from veil.model.store.journal.schema import MIGRATIONS
from veil.base.types import Epoch, ObjectId, RoundId
journal = Journal(Path(sys.argv[1]), DISK_KEY)
while True:
    number = journal.counters.next("n")
    spent = journal.rounds.spend(SpentRound(
        epoch=Epoch(1), round=RoundId(number.to_bytes(16, "big")), owner="0x", object_id=ObjectId(bytes(32)), replicas=(0,),
        circuit="c", quorum=(1, 2), evaluation=number.to_bytes(32, "big"), at_s=0, telemetry={}))
    sys.stdout.write(f"{number} {spent}\\n")
    sys.stdout.flush()
"""


@pytest.mark.parametrize("seed", range(SEED, SEED + 2))
def test_a_killed_writer_loses_nothing_it_acknowledged(path: Path, seed: int) -> None:
    lines_wanted = random.Random(seed).randrange(5, 60)
    writer = subprocess.Popen([sys.executable, "-c", WRITER, str(path)], stdout=subprocess.PIPE, text=True)
    assert writer.stdout is not None
    acknowledged = [writer.stdout.readline() for _ in range(lines_wanted)]
    writer.send_signal(signal.SIGKILL)
    acknowledged += writer.stdout.readlines()
    writer.stdout.close()
    writer.wait()
    numbers = [int(line.split()[0]) for line in acknowledged if line.endswith(" True\n")]
    assert len(numbers) >= lines_wanted
    assert numbers == sorted(set(numbers))

    journal = Journal(path, DISK_KEY)
    assert journal.counters.next("n") > numbers[-1]
    assert len(numbers) <= journal.rounds.count(Epoch(1)) <= len(numbers) + 1
    for number in numbers:
        round_id = RoundId(number.to_bytes(16, "big"))
        other = SpentRound(
            epoch=Epoch(1),
            round=round_id,
            owner="0x",
            object_id=OBJECT,
            replicas=(0,),
            circuit="c",
            quorum=(1, 2),
            evaluation=b"x" * 32,
            at_s=0,
            telemetry={},
        )
        assert not journal.rounds.spend(other), "spent before the kill, spent after it"
    journal.close()


def test_an_older_journal_is_migrated_and_its_rounds_stay_spent(path: Path) -> None:
    old = open_durable(path, MIGRATIONS[:1])
    row = (REQUEST["round"], 1, "0xOwner", OBJECT, 0, "digc7-n4-r4", b"\x92\x01\x02", b"e" * 32, 100)
    old.execute("INSERT INTO rounds VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", row)
    old.commit()
    old.close()
    journal = Journal(path, DISK_KEY)
    assert journal.rounds.count(Epoch(1)) == 1
    assert not journal.rounds.spend(SpentRound(**REQUEST))
    assert journal.rounds.decisions(Epoch(1), PeerId(b"a" * 32)) == 1, "whose rounds they were was not kept: everybody's"
    journal.close()


def test_its_id_is_read_beside_the_node_that_uses_it(tmp_path: Path) -> None:
    path = tmp_path / "a journal?.db"
    assert id_of(path) is None
    assert not path.exists()
    journal = Journal(path, DISK_KEY)
    assert id_of(path) == journal.id
    journal.close()
    assert id_of(path) == journal.id
    path.write_bytes(b"no database" * 100)
    with pytest.raises(StorageUnavailable, match="not a database"):
        id_of(path)


PAYER, OTHER_PAYER = b"a" * 16, b"b" * 16


def replicas(generation: int, count: int) -> list[ReplicaKey]:
    return [ReplicaKey(OBJECT, Generation(generation), index) for index in range(count)]


def test_a_payer_begins_with_the_allowance_of_a_day(path: Path) -> None:
    journal, hour_s = Journal(path, DISK_KEY), 3600
    asked, now_s = journal.question_counts, 10**9
    asked.take(PAYER, replicas(1, 8 * 24), 8, now_s)
    assert not asked.allows(PAYER, replicas(2, 1), 8, now_s)
    assert asked.allows(PAYER, replicas(1, 1), 8, now_s), "it was asked for before"
    journal.close()
    asked = Journal(path, DISK_KEY).question_counts
    assert not asked.allows(PAYER, replicas(2, 1), 8, now_s), "a restart forgets nothing"
    assert asked.allows(PAYER, replicas(2, 1), 8, now_s + hour_s)
    asked.take(PAYER, replicas(2, 8), 8, now_s + hour_s)
    assert not asked.allows(PAYER, replicas(3, 1), 8, now_s + hour_s)
    elsewhere = [ReplicaKey(ObjectId(b"p" * 32), Generation(1), 0)]
    assert not asked.allows(PAYER, elsewhere, 8, now_s), "another namespace brings no allowance"
    assert asked.allows(OTHER_PAYER, elsewhere, 8, now_s)


def test_what_a_payer_does_not_use_adds_up_for_a_week(path: Path) -> None:
    asked, later_s = Journal(path, DISK_KEY).question_counts, 10**9 + 30 * 24 * 3600
    asked.take(PAYER, replicas(1, 1), 1, 10**9)
    asked.take(PAYER, replicas(2, 7 * 24 - 2), 1, later_s)
    assert asked.allows(PAYER, replicas(3, 1), 1, later_s)
    asked.take(PAYER, replicas(3, 1), 1, later_s)
    assert not asked.allows(PAYER, replicas(4, 1), 1, later_s)


def test_what_waits_and_is_asked_for_again_and_again_does_not_hold_up_what_is_new(path: Path) -> None:
    asked, now_s = Journal(path, DISK_KEY).question_counts, 10**9
    for _ in range(24 + 1):
        asked.take(PAYER, replicas(1, 5), 1, now_s)
    assert not asked.allows(PAYER, replicas(1, 5), 1, now_s)
    assert asked.allows(PAYER, replicas(2, 5), 1, now_s)


def test_what_a_replica_was_leaves_the_disk_with_it(path: Path) -> None:
    journal, secret = Journal(path, DISK_KEY), b"s3cr3t-okapi" * 400
    journal.bindings.put(replace(BINDING, template=secret))
    journal.bindings.put(replace(BINDING, replica=1))
    (sealed,) = journal._database.execute("SELECT substr(template, 100, 32) FROM bindings WHERE replica=0").fetchone()
    assert any(sealed in file.read_bytes() for file in path.parent.iterdir())
    journal.bindings.remove(OBJECT, 1, 0)
    assert not any(sealed in file.read_bytes() for file in path.parent.iterdir())
    assert [one.replica for one in journal.bindings.all()] == [1]


def test_eight_workloads_take_twice_as_much_as_one_of_eight_replicas(path: Path) -> None:
    asked, now_s = Journal(path, DISK_KEY).question_counts, 10**9
    asked.take(PAYER, replicas(1, 23), 1, now_s)
    assert not asked.allows(PAYER, replicas(2, 1), 1, now_s)
    other = [[ReplicaKey(ObjectId(b"p" * 32), Generation(number), 0)] for number in range(12)]
    for one in other:
        assert asked.allows(OTHER_PAYER, one, 1, now_s)
        asked.take(OTHER_PAYER, one, 1, now_s)
    assert not asked.allows(OTHER_PAYER, [ReplicaKey(ObjectId(b"p" * 32), Generation(99), 0)], 1, now_s)


def test_restarts_of_0_7_0_keep_their_counts_and_get_ends(tmp_path: Path) -> None:
    with closing(open_durable(tmp_path / "old.db", MIGRATIONS[:9])) as old:
        old.execute("INSERT INTO restarts VALUES ('i', 'c', 3, 10.5, 40)")
    with closing(Journal(tmp_path / "old.db", DISK_KEY)) as journal:
        assert journal.restarts.get("i", "c") == RestartRow(3, 10.5, 40.0)
        journal.restarts.put("i", "c", row := RestartRow(3, 10.5, 40.0, RunEnd("OOMKilled", 137, 10.5, 11.25)))
        assert journal.restarts.get("i", "c") == row
