"""`veil policy set` reports no setting that the cluster's policy cannot hold."""

from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from veil.cli.main import run
from veil.model.wire.policy import NEW_CLUSTER, write_policy


@pytest.mark.parametrize(
    ("stored", "option", "code"),
    [(b"", "--own-nodes-first=yes", 1), (write_policy(NEW_CLUSTER), "--least-version=none", 0)],
    ids=["on", "lowered"],
)
def test_a_policy_without_a_least_version_never_says_own_nodes_first(stored, option, code, tmp_path, monkeypatch, capsys):
    reading, writing = MagicMock(), MagicMock()
    reading().__aenter__.return_value = None, Mock(announced_policy=lambda: stored)
    writing().__aenter__.return_value = chain = AsyncMock()
    for name, double in {"registry_read": reading, "registry": writing, "warn_of_notice": Mock()}.items():
        monkeypatch.setattr(f"veil.cli.registry.policy.{name}", double)
    assert run(["policy", "set", option, "--dir", str(tmp_path), "-o", "json"]) == code
    assert (chain.set_policy.called, "ownNodesFirst" in capsys.readouterr().out) == (code == 0, False)
