"""`veil key ceremony --dealer` finds the nodes that the operator means, and refuses what no joint ceremony can be."""

import pytest

from veil.base.identity import Identity, peer_id_text
from veil.base.types import Address
from veil.cli.main import run
from veil.cli.registry.ceremony import TIMEOUT
from veil.cli.registry.dealer_names import chosen_dealers
from veil.client.command_line.connection import parse_duration
from veil.errors import ConfigInvalid
from veil.model.store.rows import NodeRow
from veil.secrecy.ceremony.joint.ports import PATIENCE_S
from veil.secrecy.fhe.evaluation import installed


def node(name: str, operator: str, origin: str = "") -> NodeRow:
    peer = Identity.generate().peer_id
    return NodeRow(peer=peer, operator=Address(operator), origin=Address(origin), status="Active", proven=True, name=name)


ANNA, BERT, CARL = node("anna", "0xA"), node("bert", "0xB"), node("carl", "0xC")
ANNA_2, STRANGER = node("anna-2", "0xD", origin="0xA"), node("stranger", "0xE")
IMPOSTORS = [node(peer_id_text(one.peer), "0xF") for one in (BERT, STRANGER)]
MEMBERS = {row.peer: row for row in (*IMPOSTORS, ANNA, BERT, CARL, ANNA_2)}


def test_dealers_are_found_by_name_or_peer_id() -> None:
    found = chosen_dealers(["carl", peer_id_text(BERT.peer), "anna"], MEMBERS, ANNA.peer)
    assert found == {row.peer: row for row in (ANNA, BERT, CARL)}


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["anna", "nobody"], "--dealer nobody: the registry has no"),
        (["anna", peer_id_text(STRANGER.peer)], "the registry has no"),
        (["anna", peer_id_text(ANNA.peer)], "names anna twice"),
        (["anna", "bert", "anna-2"], "anna and anna-2 belong to one organisation"),
        (["bert", "carl"], "this node, anna, is not among the dealers"),
    ],
    ids=["unknown", "no member", "twice", "one organisation", "without this node"],
)
def test_dealers_that_cannot_deal_together_are_refused(words: list[str], said: str) -> None:
    with pytest.raises(ConfigInvalid, match=said):
        chosen_dealers(words, MEMBERS, ANNA.peer)


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ("--dealer a", "this machine is the only dealer"),
        (" ".join(f"--dealer {name}" for name in "abcdef"), "2 to 5 dealers, and --dealer names 6"),
        ("--dealer a --dealer b --runs 1", "--runs"),
        ("--dealer a --dealer b --open-marks", "only epochs that seal their marks"),
        ("--dealer a --dealer b --timeout soon", "is not a duration"),
        ("--dealer a --dealer b --timeout 0", "not between 1s and 24h"),
        ("--dealer a --dealer b --timeout 2d", "not between 1s and 24h"),
        ("--runs 16", "are for a joint ceremony"),
        ("--timeout 5m", "are for a joint ceremony"),
    ],
)
def test_wrong_options_are_refused_before_the_node_is_asked(options: str, said: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["key", "ceremony", "--committee", "c.yaml", "--config", "small", "--dir", "nowhere", *options.split()]) == 1
    printed = capsys.readouterr()
    assert (printed.out, said in printed.err) == ("", True), printed.err


@pytest.mark.parametrize("options", ["--committee c.yaml --config small --dealer a --dealer b", "--give-up"])
def test_a_machine_without_the_evaluator_is_told_to_install_it(
    options: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(installed, "lacks_concrete", lambda: True)
    assert run(["key", "ceremony", "--dir", "nowhere", *options.split()]) == 2
    assert "the evaluator" in capsys.readouterr().err


def test_the_help_names_the_protocols_own_patience() -> None:
    assert parse_duration(TIMEOUT) == PATIENCE_S
