"""Every function that a vote can call has words, and only exact bytes get them."""

from typing import Any

import pytest
from eth_abi.abi import encode
from eth_hash.auto import keccak
from eth_utils.abi import collapse_if_tuple

from veil.cluster.chain import artifacts
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.governance.call_text import decode_exactly
from veil.cluster.chain.organisations.vote_sentences import REGISTRY, SENTENCES, VOTERS, WEAKENS
from veil.errors import Untrusted


def writing_functions(contract: str) -> list[dict[str, Any]]:
    abi = artifacts.load(contract).abi
    return [item for item in abi if item["type"] == "function" and item["stateMutability"] not in ("view", "pure")]


def empty(part: dict[str, Any]) -> Any:
    if part["type"].endswith("]"):
        return []
    if part["type"] == "tuple":
        return tuple(map(empty, part["components"]))
    if part["type"].startswith("bytes"):
        return bytes(int(part["type"][5:] or 0))
    return {"address": "0x" + "00" * 20, "bool": False}.get(part["type"], 0)


@pytest.mark.parametrize("contract", ["VeilRegistry", "TimelockController"])
def test_every_function_that_writes_has_a_sentence(contract: str) -> None:
    assert set(SENTENCES[contract]) == {function["name"] for function in writing_functions(contract)}


@pytest.mark.parametrize("contract", SENTENCES)
def test_sentences_name_only_arguments_that_the_function_has(contract: str) -> None:
    functions = {function["name"]: function["inputs"] for function in writing_functions(contract)}
    for name, sentence in SENTENCES[contract].items():
        types = [collapse_if_tuple(part) for part in functions[name]]
        data = keccak(f"{name}({','.join(types)})".encode())[:4] + encode(types, list(map(empty, functions[name])))
        assert sentence.format(**decode_exactly(data, contract).texts)
    assert set(WEAKENS) <= {*REGISTRY, *VOTERS}


def test_what_takes_a_node_a_vote_or_keys_away_is_a_weakening() -> None:
    assert {"removeNode", "leaveCluster", "retireEpoch", "slash", "reassignNode", "setNodeLabels", "setVote"} <= set(WEAKENS)


POLICY = calldata("setClusterPolicy", b"policy")


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (b"", "no function"),
        (calldata("updateDelay", 1, artifact="TimelockController"), "no function"),
        (POLICY[:40], "cannot be decoded"),
        (POLICY + b"\0", "none of its arguments"),
        (POLICY[:4] + (64).to_bytes(32) + b"x" * 32 + POLICY[36:], "none of its arguments"),
    ],
    ids=["empty", "another contract's", "cut off", "trailing", "in a gap"],
)
def test_only_exact_bytes_are_decoded(data: bytes, problem: str) -> None:
    assert decode_exactly(POLICY, "VeilRegistry").values == {"policy": b"policy"}
    with pytest.raises(Untrusted, match=problem):
        decode_exactly(data, "VeilRegistry")
