"""Each line of node.env is honoured, warned of or refused, and no limit is lost."""

from pathlib import Path

import pytest

from veil.base.settings.env_file import LIMITS
from veil.base.settings.loading import ENV_FILE, env_lines, load_settings
from veil.base.settings.node import settings_by_variable
from veil.errors import ConfigInvalid

ONE, OTHER = "0x" + "1" * 40, "0x" + "2" * 40
NEEDED = "VEIL_NODE_NAME=n\nVEIL_CHAIN_RPC=http://127.0.0.1:1\nVEIL_CONTRACT_ADDRESS=0x0\n"


def saved(directory: Path, lines: str) -> Path:
    """Writes ``lines`` from line 4 on."""
    (directory / ENV_FILE).write_text(f"{NEEDED}{lines}\n")
    return directory


def test_every_limit_is_a_setting() -> None:
    assert set(LIMITS) <= settings_by_variable().keys()


@pytest.mark.parametrize(
    "lines",
    [
        f"export VEIL_ALLOWED_OWNERS={ONE}",
        f'VEIL_ALLOWED_OWNERS="{ONE}"',
        f"VEIL_ALLOWED_OWNERS='{ONE}'  #ours",
        f"\tVEIL_ALLOWED_OWNERS = {ONE} # ours",
        f"\ufeffVEIL_ALLOWED_OWNERS={ONE}",
        f"VEIL_ALLOWED_OWNERS=\nVEIL_ALLOWED_OWNERS={ONE}\nVEIL_ALLOWED_OWNERS={ONE}",
    ],
)
def test_a_line_as_a_shell_reads_it_is_honoured(tmp_path: Path, lines: str) -> None:
    assert load_settings(saved(tmp_path, lines), {}).owners == (ONE,)
    assert env_lines(tmp_path / ENV_FILE).ignored == []


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("end", ["\r\n", "\r"])
def test_a_file_of_another_system_is_honoured(tmp_path: Path, encoding: str, end: str) -> None:
    (tmp_path / ENV_FILE).write_bytes(f"VEIL_ALLOWED_OWNERS={ONE}\n{NEEDED}".replace("\n", end).encode(encoding))
    assert load_settings(tmp_path, {}).owners == (ONE,)


def test_a_hash_inside_of_a_value_stays(tmp_path: Path) -> None:
    settings = load_settings(saved(tmp_path, f"VEIL_OPERATOR_KEYSTORE=http://a#{ONE}\nVEIL_HOST_PATHS=/disk #2"), {})
    assert (settings.operator_keystore, settings.host_paths) == (f"http://a#{ONE}", (Path("/disk #2"),))


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        (f"VEIL_ALLOWED_OWNERS: {ONE}", ":4: .* write VEIL_ALLOWED_OWNERS=VALUE"),
        ("veil_image_signer /etc/cosign.pub", ":4: .* write VEIL_IMAGE_SIGNERS=VALUE"),
        ("export VEIL_RUNTIME_LEAST gvisor", ":4: .*VEIL_RUNTIME_LEAST"),
        (f"VEIL_ALLOWED_OWNERS=\n  {ONE}", ":5: .*VEIL_ALLOWED_OWNERS"),
        ("VEIL_IMAGE_SIGNERS=\n\n# ours\n- /etc/cosign.pub", ":7: .*VEIL_IMAGE_SIGNERS"),
        ("# VEIL_IMAGE_SIGNERS=\n/etc/cosign.pub", ":5: .*VEIL_IMAGE_SIGNERS"),
        ("VEIL_KUBERNETES_CLOSED=192.0.2.0/24,\n198.51.100.0/24", ":5: .*VEIL_KUBERNETES_CLOSED"),
        (f"owners {ONE}", ":4: .*VEIL_ALLOWED_OWNERS"),
        ("VEIL_HOST_PID=yes\nVEIL_HOST_PID: no", ":5: .*VEIL_HOST_PID"),
        (f"VEIL_ALLOWED_OWNERS={ONE}\nVEIL_ALLOWED_OWNERS=", ":5: .*node.env:4, and would lift"),
        (f'VEIL_ALLOWED_OWNERS={ONE}\nVEIL_ALLOWED_OWNERS=""', ":5: .*would lift"),
        ("VEIL_NODE_QUOTA=3\nVEIL_NODE_QUOTA=0", ":5: .*would lift"),
        ("VEIL_NODE_TAINTS=a=b\nVEIL_NODE_TAINTS=c=d", ":5: .*would lift"),
        ("VEIL_ALLOWED_OWNERS=,", ":4: .*names nothing"),
        (f"VEIL_RUNC_ROOT=/run/a VEIL_ALLOWED_OWNERS={ONE}", ":4: .*a line of its own"),
        (f"VEIL_ALOWED_OWNERS={ONE}", ":4: .*did you mean VEIL_ALLOWED_OWNERS"),
        ("VEIL_ALLOWED_OWNERS=ann", ":4: .*must be accounts"),
    ],
)
def test_a_line_that_would_lose_a_limit_is_refused(tmp_path: Path, lines: str, said: str) -> None:
    with pytest.raises(ConfigInvalid, match=f"node.env{said}"):
        load_settings(saved(tmp_path, lines), {})


@pytest.mark.parametrize(
    "line",
    [
        *("[node]", "; VEIL_ALLOWED_OWNERS is above", "// 1 owner", "-----", "set -a", "ask Ann before a change"),
        *("VEIL_LOG_FORMAT: json", "export VEIL_ALLOWED_OWNERS", "VEIL_NODE_NAME=other", f"VEIL_ALLOWED_OWNERS={OTHER}"),
    ],
)
def test_a_harmless_line_gets_a_warning(tmp_path: Path, line: str) -> None:
    assert load_settings(saved(tmp_path, f"VEIL_ALLOWED_OWNERS={ONE}\n{line}"), {}).owners
    (said,) = env_lines(tmp_path / ENV_FILE).ignored
    assert said.startswith(f"{tmp_path / ENV_FILE}:5: ")


def test_the_environment_replaces_a_limit_and_never_loses_one(tmp_path: Path) -> None:
    saved(tmp_path, f"VEIL_ALLOWED_OWNERS={ONE}\nVEIL_LIBP2P_ANNOUNCE=/dns/a/tcp/1")
    harmless = {"VEIL_ALLOWED_OWNERS": OTHER, "VEIL_LIBP2P_ANNOUNCE": "", "VEIL_IMAGE_SIGNERS": "", "VEIL_NODE_ID": "1"}
    settings = load_settings(tmp_path, harmless)
    assert (settings.owners, settings.announce) == ((OTHER,), ())
    with pytest.raises(ConfigInvalid, match=r"VEIL_ALLOWED_OWNERS: is empty in the environment.*node.env:4"):
        load_settings(tmp_path, {"VEIL_ALLOWED_OWNERS": ""})
    with pytest.raises(ConfigInvalid, match="names nothing"):
        load_settings(tmp_path, {"VEIL_ALLOWED_OWNERS": " "})
    with pytest.raises(ConfigInvalid, match="did you mean VEIL_IMAGE_SIGNERS"):
        load_settings(tmp_path, {"VEIL_IMAGE_SIGNER": "/etc/cosign.pub"})


def test_a_file_that_cannot_be_read_is_refused(tmp_path: Path) -> None:
    (tmp_path / ENV_FILE).symlink_to(tmp_path / "gone")
    with pytest.raises(ConfigInvalid, match="No such file"):
        load_settings(tmp_path, {})
    (tmp_path / "gone").write_bytes(NEEDED.encode() + b"# J\xfcrgen\n")
    with pytest.raises(ConfigInvalid, match=r"node\.env:4: this line is not UTF-8"):
        load_settings(tmp_path, {})
