"""`veil convert` as a command: what it refuses, and how it ends."""

from pathlib import Path

import pytest
import yaml

from veil.cli.main import run
from veil.model.manifest.compose.volumes import FILES_MAX

VPN = """services:
  tunnel: {image: a}
  fetcher:
    image: a
    network_mode: "service:tunnel"
"""


def test_a_program_behind_a_vpn_gets_no_way_out_of_its_own(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "compose.yaml").write_text(VPN)
    assert run(["convert", "-f", str(tmp_path / "compose.yaml")]) == 1
    said = capsys.readouterr()
    assert not said.out
    assert "compose.yaml:5: services.fetcher.network_mode: " in said.err


def test_an_override_beside_the_file_is_not_passed_over(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "compose.yaml").write_text("services: {web: {image: a}}")
    (tmp_path / "compose.override.yaml").write_text("services: {web: {network_mode: none}}")
    monkeypatch.chdir(tmp_path)
    assert run(["convert"]) == 1
    assert "compose.override.yaml overrides compose.yaml" in capsys.readouterr().err
    assert run(["convert", "-f", "compose.yaml"]) == 0


def test_what_is_beside_the_file_travels_as_it_is(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Scripts can be run, folders in folders are read, and whole paths are as `docker compose config` writes them."""
    (tmp_path / "conf/sub").mkdir(parents=True)
    (tmp_path / "conf/sub/a.conf").write_text("a")
    (tmp_path / "start.sh").write_text("#!/bin/sh\n")
    (tmp_path / "start.sh").chmod(0o755)
    volumes = f"['{tmp_path.resolve()}/start.sh:/start.sh:ro', './conf:/etc/conf:ro', './data:/data']"
    (tmp_path / "compose.yaml").write_text(f"services:\n  web:\n    image: a\n    volumes: {volumes}\n")
    assert run(["convert", "-f", str(tmp_path / "compose.yaml")]) == 0
    said = capsys.readouterr()
    web = list(yaml.safe_load_all(said.out))[-1]["spec"]["template"]["spec"]
    modes = {one["name"]: one.get("configMap", {}).get("defaultMode") for one in web["volumes"]}
    mounts = {one["mountPath"]: modes[one["name"]] for one in web["containers"][0]["volumeMounts"]}
    assert mounts == {"/start.sh": 0o555, "/etc/conf/sub/a.conf": None, "/data": None}
    assert "compose.yaml:4: folder-data: 1Gi" in said.err, "what its author should know comes last"


def test_files_with_one_name_stay_apart(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    names = ["a/x.conf", "a-b/x.conf", "a/b/x.conf", f"{'long' * 20}/1/x.conf", f"{'long' * 20}/2/x.conf", "with space"]
    for name in names:
        (tmp_path / "conf" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "conf" / name).write_text(name)
    (tmp_path / "conf/link").symlink_to("a")
    (tmp_path / "compose.yaml").write_text("services: {web: {image: a, volumes: ['./conf:/etc:ro']}}")
    assert run(["convert", "-f", str(tmp_path / "compose.yaml")]) == 0
    files, web = yaml.safe_load_all(capsys.readouterr().out)
    mounts = web["spec"]["template"]["spec"]["containers"][0]["volumeMounts"]
    linked = {"/etc/link/x.conf": "a/x.conf", "/etc/link/b/x.conf": "a/b/x.conf"}
    found = {one["mountPath"]: files["data"][one["subPath"]] for one in mounts}
    assert found == {f"/etc/{name}": name for name in names} | linked


def test_a_folder_with_more_than_a_manifest_can_have_is_refused(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "films").mkdir()
    for number in range(FILES_MAX + 1):
        (tmp_path / "films" / str(number)).touch()
    (tmp_path / "compose.yaml").write_text("services: {web: {image: a, volumes: ['./films:/films:ro']}}")
    assert run(["convert", "-f", str(tmp_path / "compose.yaml")]) == 1
    assert f"./films has more than {FILES_MAX} files" in capsys.readouterr().err
