"""The first steps of "run a registry" and "run a node", and a backup, typed as the pages have them.

`make test-organisations` goes on from there.
"""

import re
import shutil
import sys
from pathlib import Path

import pytest

from tests.organisations.reader import Reader
from veil.base.types import Address
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.transactions.signer import LocalSigner

pytestmark = pytest.mark.chain


async def test_from_no_registry_to_an_approved_node_that_is_restored_and_leaves(tmp_path: Path) -> None:
    chain = DevChain(tmp_path / "chain")
    await chain.start()
    try:
        admin = LocalSigner.generate()
        admin.save(tmp_path / "admin.key")
        await chain.fund(admin.address)
        reader = Reader(tmp_path, Path(sys.executable).parent)
        reader.knows(RPC=chain.rpc_url, NAME="first", ADDRESS="127.0.0.1")
        await reader.follow("how-to/run-a-registry.md", "1. Deploy")
        made = await reader.follow("how-to/run-a-node.md", "1. Make its directory")
        await chain.fund(Address(re.findall(r"account: +(0x\w+)", made)[0]))
        registered = await reader.follow("how-to/run-a-node.md", "2. Register it")
        reader.knows(PEER=re.findall(r"12D3KooW\w+", registered)[0])
        await reader.follow("how-to/look-after-a-node.md", "Back it up")
        shutil.rmtree(tmp_path / "node")
        await reader.follow("how-to/look-after-a-node.md", "Restore it")
        assert "Active" in await reader.follow("how-to/run-a-registry.md", "2. Approve nodes")
        # only the node's own two keys can do this
        assert "Leaving" in await reader.follow("how-to/look-after-a-node.md", "Leave the cluster")
    finally:
        await chain.stop()
