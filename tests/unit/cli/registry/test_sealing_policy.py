"""`veil doctor` names the command that seals new Workloads, and `veil policy set` reports only what the policy holds."""

from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from veil.cli.diagnosis.sealing_checks import findings
from veil.cli.main import run
from veil.model.wire.policy import NEW_CLUSTER, ClusterPolicy, changed, policy_fields, read_policy, write_policy


@pytest.fixture
def after(tmp_path, monkeypatch):
    """Returns the policy that a command makes of another; None if the command fails."""

    def policy_after(policy, command):
        reading, writing = MagicMock(), MagicMock()
        reading().__aenter__.return_value = None, Mock(announced_policy=lambda: write_policy(policy))
        writing().__aenter__.return_value = chain = AsyncMock()
        for name, double in {"registry_read": reading, "registry": writing, "warn_of_notice": Mock()}.items():
            monkeypatch.setattr(f"veil.cli.registry.policy.{name}", double)
        code = run([*command.split()[1:], "--force", "--dir", str(tmp_path)])
        return None if code else read_policy(*chain.set_policy.call_args.args)

    return policy_after


def advice(policy):
    return [result.todo for result in findings(Mock(list=lambda _: {"items": [{"spec": policy_fields(policy)}]}))]


@pytest.mark.parametrize("policy", [ClusterPolicy(), changed(NEW_CLUSTER, {"sealed_by_default": False})])
def test_the_doctor_s_command_turns_it_on(after, policy):
    (todo,) = advice(policy)
    assert advice(after(policy, todo.split("`")[1])) == []


def test_it_needs_a_least_version_whose_nodes_know_it(after, capsys):
    older = after(NEW_CLUSTER, "veil policy set --least-version 0.8.0")
    assert "turns --sealed-by-default off" in capsys.readouterr().err
    assert after(older, "veil policy set --sealed-by-default yes") is None
    assert "--least-version 0.9.0" in capsys.readouterr().err
