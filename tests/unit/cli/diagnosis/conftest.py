"""A node's directory for `veil doctor` to examine."""

from pathlib import Path

import pytest

from tests.doubles.disk_key import DISK_KEY
from veil.base.identity import Identity
from veil.base.settings.loading import write_settings
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.store.journal import Journal


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    home = tmp_path / "node"
    home.mkdir()
    Identity.generate().save(home / "peer.key")
    LocalSigner.generate().save(home / "operator.key")
    Journal(home / "journal.db", DISK_KEY).close()
    values = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:1", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}
    write_settings(home, values | {"VEIL_CONTAINERD_SOCKET": str(home / "containerd.sock")})
    return home
