"""`veil doctor` on the container runtime that a node's settings name."""

import os
import socket
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from veil.base.settings.loading import load_settings, write_settings
from veil.cli.diagnosis import container_checks, view_checks
from veil.cli.diagnosis.local_checks import runtime_findings
from veil.client.command_line.check_results import CheckResult, Level
from veil.errors import RuntimeUnavailable
from veil.host.runtime.containerd.isolation import answers

NEEDED = {"VEIL_NODE_NAME": "n1", "VEIL_CHAIN_RPC": "http://127.0.0.1:0", "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20}
SOCKETS = [("containerd", "VEIL_CONTAINERD_SOCKET"), ("docker", "VEIL_DOCKER_SOCKET")]


def found(directory: Path, **values: str) -> CheckResult:
    (finding,) = runtime_findings(load_settings(directory, NEEDED | values))
    return finding


@pytest.mark.parametrize(("runtime", "setting"), SOCKETS)
def test_the_socket_of_the_runtime_in_use_is_tried(tmp_path: Path, runtime: str, setting: str) -> None:
    path = tmp_path / "a.sock"
    values = {"VEIL_RUNTIME": runtime, setting: str(path)}
    away = found(tmp_path, **values)
    assert (away.level, "no such socket" in away.message, setting in away.todo) == (Level.FAIL, True, True)
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(path))
        server.listen()
        assert found(tmp_path, **values) == CheckResult("runtime", Level.OK, f"{path} accepts connections")


def test_only_plain_processes_are_called_not_isolated(tmp_path: Path) -> None:
    finding = found(tmp_path, VEIL_RUNTIME="process")
    assert (finding.level, "isolates nothing" in finding.message) == (Level.WARN, True)


def test_what_runs_each_runtime_class_is_asked_for_its_version(tmp_path: Path) -> None:
    program = tmp_path / "runsc"
    program.write_text("#!/bin/sh\necho runsc version 1\necho spec: 1\n")
    program.chmod(0o755)
    silent = tmp_path / "silent"
    silent.write_text("#!/bin/sh\nexit 3\n")
    silent.chmod(0o755)
    classes = f"gvisor={program},gone={tmp_path}/gone,silent={silent},kata=io.containerd.nowhere.v2"
    write_settings(tmp_path, NEEDED | {"VEIL_RUNTIMES": classes, "VEIL_CONTAINERD_SOCKET": str(tmp_path / "none.sock")})
    gvisor, gone, silent_one, kata = container_checks.findings(tmp_path)
    assert gvisor == CheckResult("runtime class gvisor", Level.OK, "runsc version 1")
    assert [one.level for one in (gone, silent_one, kata)] == [Level.FAIL] * 3
    assert "containerd-shim-nowhere-v2 is not there" in kata.message


def on_debian_12(directory: Path, monkeypatch: pytest.MonkeyPatch, trial: str, **values: str) -> dict[str, CheckResult]:
    """Returns the checks by name, after a trial of user namespaces that ended with these words."""
    monkeypatch.setattr("platform.release", lambda: "6.1.0-40-amd64")
    monkeypatch.setattr("platform.freedesktop_os_release", lambda: {"ID": "debian", "VERSION_ID": "12"})
    monkeypatch.setattr(container_checks, "remembered", AsyncMock(return_value=trial))
    monkeypatch.setattr("veil.host.runtime.containerd.isolation.apparmor.LOADED", directory / "profiles")
    write_settings(directory, NEEDED | values)
    return {one.check: one for one in container_checks.findings(directory)}


def test_a_check_that_could_not_be_made_is_a_warning(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(container_checks, "remembered", AsyncMock(side_effect=RuntimeUnavailable("no answer")))
    write_settings(tmp_path, NEEDED | {"VEIL_CONTAINERD_SOCKET": str(tmp_path)})
    assert [(one.level, one.message) for one in container_checks.findings(tmp_path)] == [(Level.WARN, "not checked: no answer")]


@pytest.mark.parametrize(
    ("choice", "level", "words"), [("", Level.WARN, "may run as"), ("yes", Level.OK, "may run as"), ("no", Level.OK, "only its")]
)
def test_an_old_kernel_gets_its_package_and_a_decision(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, choice: str, level: Level, words: str
) -> None:
    checks = on_debian_12(tmp_path, monkeypatch, "Invalid argument", VEIL_STRANGERS_AS_ROOT=choice)
    assert "apt install linux-image-6.12-amd64" in checks["containers"].todo
    assert (checks["strangers"].level, words in checks["strangers"].message) == (level, True)


@pytest.mark.parametrize(
    ("loaded", "trial", "level", "words"),
    [
        ("veil-container (enforce)", "", Level.OK, "with the profile veil-container"),
        ("docker-default (enforce)", "", Level.WARN, "with the profile docker-default"),
        ("runc (unconfined)", "", Level.WARN, "without a profile"),
        ("", "", Level.OK, "no AppArmor"),
        ("", "Invalid argument", Level.WARN, "no AppArmor"),
    ],
)
def test_the_profile_is_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, loaded: str, trial: str, level: Level, words: str
) -> None:
    if loaded:
        (tmp_path / "profiles").write_text(f"{loaded}\n")
    check = on_debian_12(tmp_path, monkeypatch, trial)["apparmor"]
    assert (check.level, words in check.message) == (level, True)


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"VEIL_RUNTIME": "docker"}, "docker"),
        ({"VEIL_RUNTIME": "process"}, "process"),
        ({"VEIL_RUNTIME": "kubernetes"}, "kubernetes"),
        ({"VEIL_RUNTIMES": "runc,gvisor=/bin/runsc", "VEIL_RUNTIME_LEAST": "gvisor"}, "gVisor"),
        ({"VEIL_RUNTIMES": "crun=/bin/crun"}, "only under runc"),
        ({"VEIL_RUNTIMES": "kata=io.containerd.kata.v2"}, "its shim"),
    ],
)
def test_a_runtime_that_shows_guests_the_machine_is_named(tmp_path: Path, values: dict[str, str], words: str) -> None:
    (finding,) = view_checks.findings(load_settings(tmp_path, NEEDED | values))
    assert (finding.level, words in finding.message) == (Level.WARN, True)


@pytest.mark.parametrize(
    ("kernel", "trial", "words"),
    [
        ("5.19.0-9", "", "their own"),
        ("5.15.0", "", "older than 5.19; install a newer kernel"),
        ("6.12.48+deb13", "raise SystemExit('busy')", "busy; run the node outside"),
    ],
)
def test_answers_need_a_kernel_that_holds_the_caller(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kernel: str, trial: str, words: str
) -> None:
    (tmp_path / "trap.py").write_text(trial)
    monkeypatch.setattr(answers.trap, "__file__", str(tmp_path / "trap.py"))
    monkeypatch.setattr(os, "uname", lambda: os.uname_result(("Linux", "", kernel, "", "x86_64")))
    (finding,) = view_checks.findings(load_settings(tmp_path, NEEDED))
    assert (finding.level is Level.OK, words in finding.message) == (words == "their own", True)
