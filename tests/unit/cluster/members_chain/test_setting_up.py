"""Founding can be repeated, and only the pinned sources are built."""

import json
import os
import sys
import tomllib
from pathlib import Path

import pytest
from msgspec.structs import replace

from veil.base.durable import replace_file
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.founding import make_genesis, prepare
from veil.cluster.members_chain.programs import install
from veil.cluster.members_chain.programs.comet_log import drop_old_files, drop_torn_record
from veil.cluster.members_chain.programs.comet_setup import BlockPace, configure
from veil.cluster.members_chain.programs.user import lay_out, programs_user
from veil.cluster.members_chain.rules.genesis import Genesis
from veil.errors import ConfigInvalid, Conflict, DigestMismatch, WireInvalid

REGISTRY = "0x" + "11" * 20


def test_a_directory_keeps_its_chain_and_its_peers(tmp_path: Path) -> None:
    genesis = make_genesis(tmp_path, "ours", REGISTRY, [REGISTRY])
    assert make_genesis(tmp_path, "ours", REGISTRY, [REGISTRY]) == Genesis.from_bytes(genesis.to_bytes())
    assert genesis.has_own_keys
    for host in ("a.example", "2001:db8::1", "192.0.2.1:5"):
        assert prepare(tmp_path, genesis, host, [(host.encode(), host)]) == "http://127.0.0.1:4005"
    assert list(ChainFiles(tmp_path).read_peers().values()) == ["a.example:4003", "[2001:db8::1]:4003", "192.0.2.1:5"]
    assert ChainFiles(tmp_path).read_address().host == "a.example"
    with pytest.raises(Conflict):
        make_genesis(tmp_path, "theirs", REGISTRY, [])
    with pytest.raises(Conflict):
        prepare(tmp_path, replace(genesis, chain_id=1), "a.example")
    with pytest.raises(ConfigInvalid):
        prepare(tmp_path, genesis, "a\nb")
    with pytest.raises(WireInvalid):
        Genesis.from_bytes(genesis.to_bytes()[:-1])


def test_a_folder_of_release_0_8_0_keeps_what_was_signed_and_loses_the_copy_of_the_peer_key(tmp_path: Path) -> None:
    files, user = ChainFiles(tmp_path), programs_user()
    genesis = make_genesis(tmp_path, "ours", REGISTRY, [])
    replace_file(files.root / files.last_signed(genesis).name, b"the last step")
    replace_file(copy := files.consensus(genesis) / "config" / "node_key.json", b"the key")
    for _ in range(2):
        lay_out(files, user)
    assert (files.last_signed(genesis).read_bytes(), files.last_signed(genesis).stat().st_uid) == (b"the last step", user.uid)
    assert not copy.exists()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root has files that its programs lack")
def test_a_link_in_the_programs_folder_leads_the_service_to_no_file_of_root(tmp_path: Path) -> None:
    user, key, folder = programs_user(), tmp_path / "operator.key", tmp_path / "programs"
    replace_file(key, b"secret")
    folder.mkdir()
    (folder / "link").symlink_to("../operator.key")
    user.give_folder(folder)
    with pytest.raises(PermissionError), user.acting_on(folder / "link") as path:
        path.write_bytes(b"")
    assert (key.read_bytes(), key.stat().st_uid) == (b"secret", 0)


@pytest.mark.parametrize(("peers", "pause"), [(0, "30ms"), (2, "30ms"), (10, "50ms"), (40, "100ms")])
def test_each_start_sets_the_pause_of_gossip_by_the_known_peers(tmp_path: Path, peers: int, pause: str) -> None:
    files = ChainFiles(tmp_path)
    genesis = make_genesis(tmp_path, "ours", REGISTRY, [])
    prepare(tmp_path, genesis, "a.example", [(bytes([number]), "b.example") for number in range(peers)])
    replace_file(settings := files.consensus(genesis) / "config" / "config.toml", b"# of an earlier release")
    configure(files, genesis, BlockPace(), programs_user(), port=1, signs=True)
    assert tomllib.loads(settings.read_text())["consensus"]["peer_gossip_sleep_duration"] == pause


def test_the_newest_files_of_the_write_ahead_log_stay(tmp_path: Path) -> None:
    (folder := tmp_path / "data" / "cs.wal").mkdir(parents=True)
    for name in ("wal", "wal.998", "wal.999", "wal.1000"):
        (folder / name).touch()
    drop_old_files(tmp_path)
    assert {one.name for one in folder.iterdir()} == {"wal", "wal.999", "wal.1000"}


def test_only_a_torn_record_leaves_the_write_ahead_log(tmp_path: Path) -> None:
    (path := tmp_path / "data" / "cs.wal" / "wal").parent.mkdir(parents=True)
    record = b"sum!\0\0\0\4vote"
    for written in range(len(record)):
        path.write_bytes(record * 2 + record[:written])
        drop_torn_record(tmp_path)
        assert path.read_bytes() == record * 2


def test_a_module_with_another_checksum_is_not_built(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def go(folder: str, *arguments: str) -> str:
        if arguments[0] == "build":
            Path(arguments[-2]).touch()
        return json.dumps({"Dir": folder, "Sum": install.PINNED["geth"].checksum})

    monkeypatch.setattr(install, "_go", go)
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv(install.FOLDERS, raising=False)
    with pytest.raises(ConfigInvalid, match="Go is not installed"):
        install.install_programs()
    (tmp_path / "go").touch(0o700)
    with pytest.raises(DigestMismatch, match="cometbft"):
        install.install_programs()
    assert install.missing_programs() == ["cometbft"]
    built = install.program("geth")
    monkeypatch.setitem(install.PINNED, "geth", install.PINNED["geth"]._replace(version="v9.0.0"))
    assert (install.program("geth"), install.missing_programs()) == (built, ["geth", "cometbft"]), "an update keeps it running"


def test_the_tests_run_the_programs_that_operators_install() -> None:
    rules = (Path(__file__).parents[4] / "packaging" / "tools.mk").read_text()
    assert all(f"{module.path}/cmd/{name}@{module.version}\n" in rules for name, module in install.PINNED.items())
