"""`veil node init`: everything that can be made without a chain, once."""

import json
from pathlib import Path

import pytest

from veil.base.settings.loading import load_settings
from veil.base.settings.node import settings_by_variable
from veil.cli.diagnosis.route_checks import SUBNETS
from veil.cli.main import run
from veil.cli.nodes import init
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import ConfigInvalid

REGISTRY = "0x" + "11" * 20
WHERE = f"VEIL_CHAIN_RPC=http://127.0.0.1:0\nVEIL_CONTRACT_ADDRESS={REGISTRY}\nVEIL_CONTRACT_BLOCK=7\n"


@pytest.fixture
def given(tmp_path_factory: pytest.TempPathFactory) -> tuple[str, str]:
    file = tmp_path_factory.mktemp("from-the-registry") / "node.env"
    file.write_text(WHERE)
    return "--registry", str(file)


def test_a_node_can_start_with_what_it_makes(tmp_path: Path, capsys: pytest.CaptureFixture[str], given: tuple[str, str]) -> None:
    home = tmp_path / "deep" / "node"
    assert run(["node", "init", "--dir", str(home), "--name", "berlin-1", *given]) == 0
    out, err = capsys.readouterr()
    account = LocalSigner.load(home / "operator.key").address
    assert account in out
    assert f"send ether to {account}" in err
    assert f"veil node register --dir {home}" in err
    assert "node.env, VEIL" not in err
    assert home.stat().st_mode & 0o777 == 0o700
    settings = load_settings(home, {})
    assert (settings.name, settings.contract, settings.contract_block) == ("berlin-1", REGISTRY, 7)
    assert (settings.listen, settings.services_listen) == ("/ip4/0.0.0.0/tcp/4001", "0.0.0.0:4002")
    assert settings.network_subnet in SUBNETS, "not podman's"


def test_in_a_pod_the_node_runs_already(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], given: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("VEIL_RUNTIME", "kubernetes")
    assert run(["node", "init", "--dir", str(tmp_path), *given]) == 0
    assert capsys.readouterr().err.endswith("4. veil doctor\n")


def test_nothing_that_is_there_is_changed(tmp_path: Path, capsys: pytest.CaptureFixture[str], given: tuple[str, str]) -> None:
    assert run(["node", "init", "--dir", str(tmp_path), *given, "-o", "json"]) == 0
    first = json.loads(capsys.readouterr().out)
    before = {path.name: path.read_bytes() for path in tmp_path.iterdir()}
    assert run(["node", "init", "--dir", str(tmp_path), *given, "-o", "json"]) == 0
    said = capsys.readouterr()
    assert json.loads(said.out) == first
    assert f"{tmp_path / 'node.env'} already exists and was kept" in said.err
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == before


@pytest.mark.parametrize("option", ["--registry", "--name", "--address", "--keystore"])
def test_an_option_that_would_have_no_effect_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], given: tuple[str, str], option: str
) -> None:
    assert run(["node", "init", "--dir", str(tmp_path), "--name", "first"]) == 0
    assert run(["node", "init", "--dir", str(tmp_path), option, given[1] if option == given[0] else "other"]) == 1
    assert f"{option} would have no effect" in capsys.readouterr().err


def test_a_folder_of_something_else_is_left_alone(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "notes").touch()
    tmp_path.chmod(0o755)
    assert run(["node", "init", "--dir", str(tmp_path)]) == 1
    assert "not a node's" in capsys.readouterr().err
    assert (tmp_path.stat().st_mode & 0o777, [path.name for path in tmp_path.iterdir()]) == (0o755, ["notes"])


def test_an_account_that_exists_is_used(tmp_path: Path, capsys: pytest.CaptureFixture[str], given: tuple[str, str]) -> None:
    signer = f"http://127.0.0.1:0#{REGISTRY}"
    assert run(["node", "init", "--dir", str(tmp_path), *given, "--keystore", signer, "-o", "json"]) == 0
    assert json.loads(capsys.readouterr().out)["account"] == REGISTRY
    assert run(["node", "init", "--dir", str(tmp_path), "-o", "json"]) == 0
    assert json.loads(capsys.readouterr().out)["account"] == REGISTRY
    assert not (tmp_path / "operator.key").exists()
    assert load_settings(tmp_path, {}).operator_keystore == signer


def test_what_is_missing_is_named(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["node", "init", "--dir", str(tmp_path)]) == 0
    said = capsys.readouterr().err
    for variable in ("VEIL_CHAIN_RPC", "VEIL_CONTRACT_ADDRESS"):
        assert f"in {tmp_path / 'node.env'}, {variable}: not set" in said
    with pytest.raises(ConfigInvalid, match="VEIL_CHAIN_RPC: not set"):
        load_settings(tmp_path, {})


def test_every_setting_is_in_the_file_and_every_default_is_taken(tmp_path: Path) -> None:
    text = init.settings_text({"VEIL_NODE_NAME": "a", "VEIL_CHAIN_RPC": "http://x", "VEIL_CONTRACT_ADDRESS": REGISTRY})
    assert [name for name in settings_by_variable() if f"{name}=" not in text] == ["VEIL_DIR"]
    uncommented = [line.removeprefix("# ") for line in text.splitlines() if line.removeprefix("# ").startswith("VEIL_")]
    (tmp_path / "node.env").write_text("\n".join(uncommented))
    (tmp_path / "other").mkdir()
    (tmp_path / "other" / "node.env").write_text(text)
    one, other = load_settings(tmp_path, {}), load_settings(tmp_path / "other", {})
    assert {name: getattr(one, name) for name in one.__slots__ if name != "directory"} == {
        name: getattr(other, name) for name in other.__slots__ if name != "directory"
    }


@pytest.mark.parametrize(("host", "name"), [("Web_01.example.org", "web-01"), ("", "node"), ("-x-", "x")])
def test_the_machine_s_name_is_made_one_of_the_cluster(monkeypatch: pytest.MonkeyPatch, host: str, name: str) -> None:
    monkeypatch.setattr(init.socket, "gethostname", lambda: host)
    assert init._machine_name() == name


@pytest.mark.parametrize(
    ("address", "listen", "announced"),
    [
        ("203.0.113.7", "/ip4/0.0.0.0/tcp/4001", "/ip4/203.0.113.7/tcp/4001"),
        ("2001:db8::7", "/ip6/::/tcp/4001", "/ip6/2001:db8::7/tcp/4001"),
        ("node.example.org", "/ip4/0.0.0.0/tcp/4001", "/dns/node.example.org/tcp/4001"),
    ],
)
def test_others_are_told_the_address(tmp_path: Path, given: tuple[str, str], address: str, listen: str, announced: str) -> None:
    assert run(["node", "init", "--dir", str(tmp_path), "--address", address, *given]) == 0
    settings = load_settings(tmp_path, {})
    assert (settings.listen, settings.announce) == (listen, (announced,))


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["--address", "not a name"], "neither an IP address nor a host name"),
        (["--address", "203.0.113.7:4001"], "give 203.0.113.7 alone"),
        (["--name", "Site B"], "small letters, digits and dashes"),
        (["--address", "0.0.0.0"], "nobody can dial"),
        (["--registry", "{tmp}/absent"], "there is no such file"),
        (["--registry", "{tmp}/wrong"], "no such setting: VEIL_CONTRACT"),
        (["--keystore", "{tmp}/absent"], "no key can be read"),
    ],
)
def test_what_cannot_be_used_leaves_nothing_behind(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], arguments: list[str], said: str
) -> None:
    (tmp_path / "wrong").write_text("VEIL_CONTRACT=0x\n")
    assert run(["node", "init", "--dir", str(tmp_path / "a"), *(one.format(tmp=tmp_path) for one in arguments)]) == 1
    assert said in capsys.readouterr().err
    assert not (tmp_path / "a").exists()


def test_settings_that_the_registrys_file_adds_are_named(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "sent").write_text(f"{WHERE}VEIL_FINALITY=latest\nVEIL_STRANGERS_AS_ROOT=yes\nVEIL_KEY_EPOCHS=any\n")
    assert run(["node", "init", "--lend=nothing", "--dir", str(tmp_path / "node"), "--registry", str(tmp_path / "sent")]) == 0
    assert "also sets VEIL_KEY_EPOCHS, VEIL_STRANGERS_AS_ROOT." in capsys.readouterr().err


def test_a_limit_in_the_registrys_file_is_not_lost(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "sent").write_text(f"{WHERE}VEIL_ALLOWED_OWNERS: {REGISTRY}\n")
    assert run(["node", "init", "--dir", str(tmp_path / "node"), "--registry", str(tmp_path / "sent")]) != 0
    assert "sent:4" in capsys.readouterr().err
    assert not (tmp_path / "node").exists()


@pytest.mark.parametrize(("kernel", "asks"), [("6.1.0-40-amd64", True), ("6.3.0", False), ("6.12.57+deb12-amd64", False)])
def test_strangers_as_root_need_the_operators_word(
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    given: tuple[str, str],
    monkeypatch: pytest.MonkeyPatch,
    kernel: str,
    asks: bool,
) -> None:
    monkeypatch.setattr("platform.release", lambda: kernel)
    assert run(["node", "init", "--dir", str(tmp_path), *given]) == 0
    assert load_settings(tmp_path, {}).strangers_as_root == "no"
    assert ("VEIL_STRANGERS_AS_ROOT=yes" in capsys.readouterr().err) is asks


@pytest.mark.parametrize("line", ["", "VEIL_RUNTIME=kubernetes\n", "VEIL_SECRET_RESERVE_PERCENT=5\n"])
def test_it_proposes_a_secret_reserve_and_sets_none(tmp_path: Path, capsys: pytest.CaptureFixture[str], line: str) -> None:
    (tmp_path / "given").write_text(WHERE + line)
    assert (
        run(["node", "init", "--lend=whatever-is-free", "--dir", str(tmp_path / "node"), "--registry", str(tmp_path / "given")])
        == 0
    )
    assert ("VEIL_SECRET_RESERVE_PERCENT=10" in capsys.readouterr().err) == (not line)
    assert load_settings(tmp_path / "node", {}).secret_reserve_percent == (5 if "RESERVE" in line else 0)
