"""docs/reference/contract.md is what the artifact and the sources say; the slots of storage are what their names say."""

import re
from pathlib import Path

import pytest
from eth_hash.auto import keccak

from contracts import reference

pytestmark = pytest.mark.unit
ROOT = Path(__file__).parents[4]


def test_the_reference_is_current() -> None:
    assert reference.PAGE.read_text() == reference.page(), "run `make contracts`"


def test_slots_are_those_of_their_namespaces() -> None:
    """ERC-7201, which the compiler does not check."""
    source = (ROOT / "contracts" / "src" / "Storage.sol").read_text()
    slots = dict(re.findall(r"bytes32 constant (\w+)_SLOT = 0x([0-9a-f]{64});", source))
    assert len(slots) == 10
    for name, slot in slots.items():
        number = int.from_bytes(keccak(b"veil." + name.lower().encode()), "big") - 1
        assert int(slot, 16) == int.from_bytes(keccak(number.to_bytes(32, "big")), "big") & ~0xFF, name
