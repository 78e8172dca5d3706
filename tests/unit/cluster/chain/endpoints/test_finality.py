"""Which blocks a chain has, from what its clients answer."""

import json
from typing import Any

import msgspec
import pytest

from veil.cluster.chain.endpoints.finality import YOUNG_BLOCKS, block_of
from veil.cluster.chain.endpoints.rpc import RpcAnswer, _Response


def header(number: int) -> dict[str, Any]:
    return {"result": {"number": hex(number), "hash": "0x", "parentHash": "0x", "timestamp": "0x0"}}


@pytest.mark.parametrize(
    ("answer", "newest", "block"),
    [
        (header(90), 100, 90),
        (header(0), YOUNG_BLOCKS, 0),
        (header(0), YOUNG_BLOCKS + 1, None),
        ({"result": None}, 3, None),
        ({"error": {"code": -39001, "message": "Unknown block"}}, 3, None),
        ({"error": {"code": -32000, "message": "finalized block not found"}}, 300, None),
    ],
)
def test_a_level_that_a_chain_has_not_is_told_from_one_that_it_has_not_reached(
    answer: dict[str, Any], newest: int, block: int | None
) -> None:
    response = msgspec.json.decode(json.dumps(answer), type=_Response)
    assert block_of(RpcAnswer("http://chain", response, "eth_getBlockByNumber"), newest) == block
