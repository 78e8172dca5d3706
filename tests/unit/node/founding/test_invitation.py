"""An invitation survives the mail, or is refused. The six words depend on all that both sides have to agree on."""

import textwrap
from pathlib import Path

import pytest
from msgspec.structs import asdict, replace

from tests.unit.node.founding.lines import CHARTER, LINE
from veil.cluster.members_chain.checkpoint import Checkpoint
from veil.errors import InvalidInput
from veil.node.founding.answers import OperatorAnswers, read_answers, write_answers
from veil.node.founding.invitation import KEPT_S, CheckpointLine, keep_line, kept_lines, parse_line
from veil.node.founding.words import parse_words, six_words


@pytest.mark.parametrize("joint", ["", "\r\n", "\n> ", "=\n", "\u00ad", "\u200b "])
def test_a_line_is_read_as_mail_programs_leave_it(joint: str) -> None:
    assert parse_line(f"\ufeff“veil join {joint.join(textwrap.wrap(LINE.text.capitalize(), 72))}”.\n") == LINE


def test_every_cut_and_every_wrong_character_is_refused() -> None:
    text = LINE.text
    for place in range(len(text) - 1):
        for wrong in (
            text[:place],
            text[:place] + "ab"[text[place] == "a"] + text[place + 1 :],
            f"{text[:place]}ü{text[place:]}x",
        ):
            with pytest.raises(InvalidInput, match="incomplete or changed"):
                parse_line(wrong)


@pytest.mark.parametrize("change", [{"name": "x\x1b[2J"}, {"host": "a/b"}, {"registry": LINE.registry + "\n"}])
def test_a_line_carries_no_free_text(change: dict[str, str]) -> None:
    with pytest.raises(InvalidInput, match="cannot read"):
        parse_line(replace(LINE, **change).text)


def test_a_line_outlasts_its_expiry_and_is_deleted_then(tmp_path: Path) -> None:
    keep_line(tmp_path, LINE)
    assert [list(kept_lines(tmp_path, now_s)) for now_s in (LINE.expiry_s, LINE.expiry_s + KEPT_S, 0)] == [[LINE], [], []]


@pytest.mark.long(in_ci=True)
def test_the_words_change_with_the_charter_the_chain_and_the_request() -> None:
    usual = {"charter": CHARTER, "genesis": b"g", "block": 7, "request": b"r"}
    changes = ({}, {"charter": replace(CHARTER, founders=2)}, {"genesis": b"G"}, {"block": 8}, {"request": b"R"})
    assert len({placed for change in changes for placed in enumerate(six_words(**usual | change))}) == 30


def test_words_are_read_as_people_type_them() -> None:
    assert parse_words("Zoo, able  ACID-act\tadd 6. age.") == ["zoo", "able", "acid", "act", "add", "age"]
    for typed, said in (("zoo able", "2 words"), ("zoo able acid act add aje", "'aje' is none")):
        with pytest.raises(InvalidInput, match=said):
            parse_words(typed)


def test_a_joiner_keeps_a_line_with_and_without_its_checkpoint(tmp_path: Path) -> None:
    for line in (LINE, CheckpointLine(**asdict(LINE), checkpoint=Checkpoint(9, b"h" * 32))):
        write_answers(tmp_path, OperatorAnswers(CHARTER, "lab", "192.0.2.1", 100, "", parse_line(line.text)))
        assert read_answers(tmp_path).line == line


def test_the_words_change_with_the_checkpoint() -> None:
    checkpoints = (None, Checkpoint(1, b"a" * 32), Checkpoint(2, b"a" * 32), Checkpoint(1, b"b" * 32))
    assert len({tuple(six_words(CHARTER, b"g", 7, b"r", checkpoint)) for checkpoint in checkpoints}) == 4
