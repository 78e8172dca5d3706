"""A kubeconfig's `exec` entry gives `veil` its tokens."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.doubles.clocks import START_S, HandClock
from veil.base.types import rfc3339
from veil.client.credential_plugins import RENEW_BEFORE_S, CredentialPlugin
from veil.client.kubeconfig import KubeConfig, load, write
from veil.errors import ConfigInvalid

SCRIPT = """echo "$KUBERNETES_EXEC_INFO" >> "$RUNS"
echo '{"status": {"token": "run-'$(wc -l < "$RUNS")'", "expirationTimestamp": "'$0'"}}'"""


def plugin(folder: Path, clock: HandClock, **changes: object) -> CredentialPlugin:
    entry = {"apiVersion": "client.authentication.k8s.io/v1", "command": "sh", "args": ["-c", SCRIPT, rfc3339(START_S + 60)]}
    return CredentialPlugin(
        {**entry, "env": [{"name": "RUNS", "value": f"{folder}/runs"}], **changes}, folder / "config", {}, clock
    )


def test_threads_share_a_token_until_it_expires(tmp_path: Path) -> None:
    one = plugin(tmp_path, clock := HandClock())
    with ThreadPoolExecutor(4) as threads:
        assert set(threads.map(lambda _: one.token(), range(4))) == {"run-1"}
    assert json.loads((tmp_path / "runs").read_text())["kind"] == "ExecCredential"
    clock.time_s += 60 - RENEW_BEFORE_S
    assert one.token() == "run-2"


def test_the_entry_is_written_and_read(tmp_path: Path) -> None:
    write(tmp_path / "copy", {"a": KubeConfig(server="https://node.invalid", plugin=plugin(tmp_path, HandClock()))}, "a")
    assert load(tmp_path / "copy").authorization == {"Authorization": "Bearer run-1"}


def test_a_program_without_a_token_is_named(tmp_path: Path) -> None:
    for changes, why in (
        ({"command": "./absent"}, f"{tmp_path}/absent gave no token"),
        ({"command": "false"}, "exit code 1"),
        ({"command": "echo", "args": ["{}"]}, "missing required field `status`"),
        ({"args": 1}, "exec entry is wrong"),
    ):
        with pytest.raises(ConfigInvalid, match=why):
            plugin(tmp_path, HandClock(), **changes).token()
