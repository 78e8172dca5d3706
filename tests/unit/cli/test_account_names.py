"""Names from a node stand beside accounts, and a node that does not answer costs only the names."""

from unittest.mock import Mock

from veil.cli.account_names import named_lines
from veil.errors import NodeUnavailable

LAB, UNNAMED = "0x" + "Ab" * 20, "0x" + "cd" * 20


def test_only_whole_accounts_get_names() -> None:
    client = Mock(send=lambda call: {"accounts": {LAB.lower(): "lab", UNNAMED: UNNAMED}})
    assert named_lines(client, [f"owner: {LAB}", UNNAMED, f"{LAB}00"]) == f"owner: {LAB} (lab)\n{UNNAMED}\n{LAB}00"


def test_a_node_that_is_off_adds_no_name() -> None:
    assert named_lines(Mock(send=Mock(side_effect=NodeUnavailable("off"))), [LAB]) == LAB
