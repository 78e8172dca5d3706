"""`veil dataset` approves, withdraws, lists, and prints a record in which an owner's text stays text."""

import base64
import csv
import json
from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from click.testing import CliRunner

from tests.doubles.results import hold
from veil.cli.nodes.dataset import dataset
from veil.errors import ConfigInvalid, Conflict, DigestMismatch, InvalidInput, NotFound
from veil.host.datasets.approvals import WaitingProgram
from veil.host.datasets.judging import IMAGE_REFUSED
from veil.host.datasets.listing import SHOWN_MAX_BYTES
from veil.host.datasets.programs import DatasetProgram
from veil.host.datasets.record import RecordEntry, RecordEvent
from veil.host.datasets.result_files import ENTRIES_MAX, NAME_MAX_CHARS
from veil.host.datasets.results import REASON_MAX_CHARS
from veil.host.datasets.site import DatasetFiles

LISTED, DIGEST = "sha256:" + "1" * 64, "sha256:" + "2" * 64
OWNER = "0x" + "Ab" * 20


@pytest.fixture
def files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> DatasetFiles:
    monkeypatch.setattr(
        "veil.base.settings.loading.load_settings", lambda directory: SimpleNamespace(datasets=None, runtime="docker")
    )
    made = DatasetFiles(tmp_path, None)
    heart = {"path": str(tmp_path), "contact": "office", "owners": [], "images": [LISTED]}
    made.rules.write_text(json.dumps({"datasets": {"heart": heart}}))
    return made


def veil(files: DatasetFiles, *words: str) -> str:
    return CliRunner().invoke(dataset, [*words, "--dir", str(files.rules.parent)], catch_exceptions=False).stdout


def heart(files: DatasetFiles) -> Any:
    return json.loads(veil(files, "list", "-o", "json"))["datasets"][0]


def test_a_request_waits_is_approved_and_is_withdrawn(files: DatasetFiles) -> None:
    changes = {"command": {"command": ["count", "\nWaiting\x1b[2J"]}, "env": [["TOKEN", "hunter2"]]}
    program = DatasetProgram(image="app:1", digests=(DIGEST,), changes=changes)
    files.waiting.add("heart", WaitingProgram(program=program, workload="shop/w", owners=(OWNER,), why=IMAGE_REFUSED, at_s=1.0))
    shown = veil(files, "list")
    assert f"veil dataset approve heart --request {program.id}" in shown
    assert "\n      | Waiting\\x1b" in shown
    assert "only containerd" in shown

    assert veil(files, "approve", "heart", "--request", program.id, "--note", "vote 12").endswith(" approved\n")
    assert "already" in veil(files, "approve", "heart", "--request", program.id)
    assert (heart(files)["waiting"], [one["id"] for one in heart(files)["approvals"]]) == ([], [program.id])
    veil(files, "withdraw", "heart", f"app@{DIGEST}")
    assert not heart(files)["approvals"]

    assert [one["event"] for one in json.loads(veil(files, "record", "-o", "json"))["events"]] == ["approve", "withdraw"]
    record = veil(files, "record", "heart")
    assert "vote 12" in record
    assert "TOKEN" in record
    assert "hunter2" not in record


def test_an_owner_is_approved_and_withdrawn(files: DatasetFiles) -> None:
    veil(files, "approve", "heart", "--owner", OWNER)
    assert files.read()["heart"].serves([OWNER])
    assert OWNER.lower() in veil(files, "list")
    veil(files, "withdraw", "heart", OWNER)
    assert not files.read()["heart"].serves([OWNER])


@pytest.mark.parametrize(
    ("words", "error", "message"),
    [
        (("approve", "heart", "app:1"), ConfigInvalid, "names no digest"),
        (("approve", "heart"), ConfigInvalid, "name one of"),
        (("approve", "heart", "--owner", "0x12"), ConfigInvalid, "not an account"),
        (("approve", "heart", "--request", "../x"), NotFound, "no request"),
        (("approve", "lung", DIGEST), NotFound, "no dataset lung"),
        (("record", "lung"), NotFound, "no dataset lung"),
        (("withdraw", "heart", DIGEST), NotFound, "no approval"),
        (("withdraw", "heart", LISTED), ConfigInvalid, "still approves it"),
    ],
)
def test_no_success_that_did_not_happen(
    files: DatasetFiles, words: tuple[str, ...], error: type[Exception], message: str
) -> None:
    with pytest.raises(error, match=message):
        veil(files, *words)
    assert not files.approvals.all()


def test_an_owners_text_is_no_formula_and_no_row_and_a_torn_line_loses_no_other(files: DatasetFiles) -> None:
    entry = RecordEntry(event=RecordEvent.STARTED, dataset="heart", command='=SUM(A1)\n"x",y')
    files.record.add(entry, 0.0)
    with (files.folder / "record.jsonl").open("a") as file:
        file.write('{"kind": "Ev')
    files.record.add(entry, 1.0)
    first, torn, last = csv.DictReader(veil(files, "record", "heart", "-o", "csv").splitlines())
    assert first["Command"] == last["Command"] == '\'=SUM(A1)\\n"x",y'
    assert "damaged" in torn["What happened"]


def waiting_lines(files: DatasetFiles, changes: dict[str, Any], **more: Any) -> list[str]:
    program = DatasetProgram(image="app:1", digests=(DIGEST,), changes=changes)
    files.waiting.add("heart", WaitingProgram(program=program, workload="shop/w", owners=(), why=IMAGE_REFUSED, at_s=1.0, **more))
    lines = veil(files, "list").split("\n")
    assert all(line.isprintable() for line in lines)
    return lines


def test_code_is_shown_as_text_and_hides_no_line(files: DatasetFiles) -> None:
    code = 'if rows:\n\tprint("näh")  # \u202eharmless\rsend(rows)\n\n  Waiting\x1b[2J\n'
    binary = {"hook.sh": base64.b64encode(b"set -e\nls\n").decode(), "lib.so": base64.b64encode(b"\xff\x00").decode()}
    volume = {"secret": {"files": {"count.py": code}, "binary": binary, "defaultMode": 493}, "odd": {"files": ["x"]}}
    hook = {"lifecycle": {"postStart": {"exec": {"command": ["sh", "-c", "one\ntwo"]}}}}
    changes = {"files": [{"at": "/app", "from": volume}], "env": [["CODE", "a\nb"]], "probes": hook}
    shown = "\n".join(waiting_lines(files, changes))
    for text in (
        'File:          count.py\n    Its text:\n      | if rows:\n      |         print("näh")  # \\u202eharmless\\r\n'
        "      | send(rows)\n      | \n      |   Waiting\\x1b[2J\n",
        "hook.sh\n    Its text:\n      | set -e\n      | ls\n",
        "lib.so, which is NOT TEXT: 2 bytes with sha256:",
        '/app {"secret": {"defaultMode": 493}, "odd": {"files": ["x"]}}',
        "      | CODE=a\n      | b\n",
        "      | one\n      | two\n",
    ):
        assert text in shown


@pytest.mark.parametrize(("is_of_image", "words"), [(True, "not known yet"), (None, "not known yet"), (False, "the image's own")])
def test_the_command_is_unknown_until_the_node_has_the_template(
    files: DatasetFiles, is_of_image: bool | None, words: str
) -> None:
    (command,) = [line for line in waiting_lines(files, {}, is_of_image=is_of_image) if "Command:" in line]
    assert words in command


def test_a_reviewer_reads_text_as_text_and_is_told_of_other_files(files: DatasetFiles) -> None:
    contents = {"logs/main.log": b"one\r\x1b[2J\nresults/forged, 1 bytes\n", "results/plot.png": b"\x89PNG"}
    hold(files, "r1", contents | {"results/long.txt": b"x" * (SHOWN_MAX_BYTES + 1)})
    assert "To read:       veil dataset review heart r1" in veil(files, "list")
    shown = veil(files, "review", "heart", "r1")
    assert "\n  | one\\r\\x1b[2J\n  | results/forged, 1 bytes\n" in shown
    copies = [Path(line.split()[-1]).read_bytes()[:4] for line in shown.splitlines() if "NOT SHOWN" in line]
    assert copies == [b"\x89PNG", b"xxxx"]
    assert "main.log" not in veil(files, "review", "heart", "r1", "results/plot.png")


def test_the_record_has_the_reviewer_and_only_released_files(files: DatasetFiles, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SUDO_USER", "ada")
    many = {f"results/{number}".ljust(NAME_MAX_CHARS, "x"): b"%d" % number for number in range(ENTRIES_MAX)}
    hold(files, "r1", many | {"results/ann.csv": b"kept"})
    hold(files, "r2", {"results/bob.csv": b"refused"})
    assert f"{ENTRIES_MAX} of {ENTRIES_MAX + 1} files released" in veil(files, "review", "heart", "r1", "--release", *many)
    veil(files, "review", "heart", "r2", "--refuse", "it has names")
    record = veil(files, "record")
    assert all(f"{name} sha256:{sha256(content).hexdigest()}" in record for name, content in many.items())
    assert [entry.detail for entry in files.record.entries() if entry.run == "r2"] == ["Reason: it has names"]
    assert {(entry.who, entry.run) for entry in files.record.entries()} == {("ada", "r1"), ("ada", "r2")}
    assert ("ann.csv" in record, "bob.csv" in record, "Decided by:  ada" in record) == (False, False, True)
    with pytest.raises(Conflict, match="released already"):
        veil(files, "review", "heart", "r1", "--release", "results/ann.csv")


@pytest.mark.parametrize(
    ("words", "error"),
    [
        (("heart", "r1", "--release"), ConfigInvalid),
        (("heart", "r1", "--release", "results/a", "--refuse", "no"), ConfigInvalid),
        (("heart", "r1", "results/a", "--note", "forgot --release"), ConfigInvalid),
        (("heart", "r1", "--refuse", " "), InvalidInput),
        (("heart", "r1", "--refuse", "x" * (REASON_MAX_CHARS + 1)), InvalidInput),
        (("heart", "r1", "--release", "results/a", "../result.json"), NotFound),
        (("lung", "r1", "--release", "results/a"), NotFound),
        (("heart", "r1", "--release", "results/changed"), DigestMismatch),
    ],
)
def test_a_wrong_decision_changes_nothing(files: DatasetFiles, words: tuple[str, ...], error: type[Exception]) -> None:
    hold(files, "r1", {"results/a": b"a", "results/changed": b"b"})
    instance, before = files.results.find("heart", "r1")
    files.results.path(instance, before.files[1]).write_bytes(b"c")
    with pytest.raises(error):
        veil(files, "review", *words)
    assert (files.results.of(instance), list(files.record.entries())) == (before, [])


def test_nothing_is_released_that_the_record_lacks(files: DatasetFiles) -> None:
    hold(files, "r1", {"results/a": b"a"})
    (files.folder / "record.jsonl").mkdir(parents=True)
    with pytest.raises(ConfigInvalid):
        veil(files, "review", "heart", "r1", "--release", "results/a")
    assert files.results.find("heart", "r1")[1].state == "waiting"


def test_a_reviewer_sees_the_characters_that_show_as_nothing(files: DatasetFiles) -> None:
    hold(files, "r1", {"results/mean.txt": "größe 60\ufe0f\U000e0165\u034f\u3164\u200b".encode()})
    assert r"| größe 60\ufe0f\U000e0165\u034f\u3164\u200b" in veil(files, "review", "heart", "r1")
