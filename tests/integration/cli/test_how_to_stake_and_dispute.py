"""The examples of the page "stake and dispute" print what the page shows."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from tests.e2e.manual.sessions import Command, missing_lines, steps
from tests.integration.cli.registry_place import Place
from tests.organisations.reader import Reader
from tests.unit.docs.pages import DOCS
from veil.base.types import Digest, Shard
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.mesh.blobs import BlobStore
from veil.model.wire.codec import encode
from veil.model.wire.merkle import root_of
from veil.model.wire.placement.rounds import LeafBatch

pytestmark = [pytest.mark.chain, pytest.mark.timeout(300)]


async def test_a_node_stakes_and_loses_half_in_a_dispute(place: Place) -> None:
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    await _record_a_placement(place)
    reader = await _reader(place)

    for command in steps((DOCS / "how-to/stake-and-dispute.md").read_text()):
        assert isinstance(command, Command)
        if "$DISPUTE" in command.text:
            (opened,) = await place.node("dispute", "list")
            reader.knows(DISPUTE=opened["dispute"])
        typed = await reader.types(command.text)
        assert (typed.code, missing_lines(command.shown, typed.out)) == (0, []), typed

    decided = await place.node("dispute", "show", opened["dispute"])
    assert (decided["status"], decided["stakeEther"]) == ("Upheld", "0.25")


async def _record_a_placement(place: Place) -> None:
    leaves = [Digest(bytes([number]) * 32) for number in range(3)]
    batch = BlobStore(place.home / "blobs").put(encode(LeafBatch(shard=7, sequence=1, leaves=tuple(leaves))))
    async with place.chain_of_operator() as chain:
        await chain.append_placements(Shard(7), 1, root_of(leaves), 3, batch)


async def _reader(place: Place) -> Reader:
    """Returns a reader with the files and the variables that the page names."""
    reader, cold = Reader(place.root, Path(sys.executable).parent), LocalSigner.generate()
    await place.chain.fund(cold.address)
    cold.save(place.root / "cold.json")
    for name in ("admin.key", "arbiter.key"):
        shutil.copy(place.admin, place.root / name)
    for name in ("evidence.json", "why.txt"):
        (place.root / name).write_text("{}")
    reader.knows(VEIL_DIR=str(place.home), COLD=cold.address, PEER=place.peer)
    reader.knows(VEIL_KEYSTORE_PASSPHRASE_FILE=os.environ["VEIL_KEYSTORE_PASSPHRASE_FILE"])
    return reader
