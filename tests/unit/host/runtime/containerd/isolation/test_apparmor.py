"""Which AppArmor profile containers get, by a file as the kernel writes it."""

import re
from pathlib import Path

import pytest

from veil.host.runtime.containerd import spec as specification
from veil.host.runtime.containerd.isolation import apparmor
from veil.host.runtime.containerd.isolation.apparmor import OWN, apparmor_profile, with_todays_profile
from veil.host.runtime.containerd.spec import User, runtime_spec
from veil.host.runtime.isolation import CAPABILITIES
from veil.host.runtime.ports import ContainerSpec

OTHERS = "/usr/sbin/ntpd (enforce)\ndocker-default-of-mine (complain)\n"


@pytest.mark.parametrize(
    ("loaded", "profile"),
    [
        (OTHERS, ""),
        (f"docker-default (enforce)\n{OWN} (enforce)\n", OWN),
        (f"docker-default (enforce)\n{OWN} (complain)\n", "docker-default"),
        (f"{OTHERS}docker-default (enforce)\n", "docker-default"),
        (f"cri-containerd.apparmor.d (enforce)\n{OTHERS}", "cri-containerd.apparmor.d"),
    ],
)
def test_the_one_that_is_loaded(tmp_path: Path, loaded: str, profile: str) -> None:
    (tmp_path / "profiles").write_text(loaded)
    assert apparmor_profile(tmp_path / "profiles") == profile


def test_a_machine_without_apparmor(tmp_path: Path) -> None:
    assert apparmor_profile(tmp_path / "profiles") == ""


def test_containers_get_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(specification, "apparmor_profile", lambda: "docker-default")
    plain = ContainerSpec(id="a", image="i", command=("run",), stdout=Path("/o"), stderr=Path("/e"))
    assert runtime_spec(plain, {}, User(), "/c/a")["process"]["apparmorProfile"] == "docker-default"


def test_a_container_that_is_started_again_has_the_one_of_today(tmp_path: Path) -> None:
    """runc refuses to start it with one that is gone: Docker may have been removed, or not be up yet."""
    loaded, old = tmp_path / "profiles", {"process": {"args": ["run"], "apparmorProfile": "docker-default"}, "root": {}}
    assert with_todays_profile(old, loaded) == {"process": {"args": ["run"], "apparmorProfile": ""}, "root": {}}
    loaded.write_text("docker-default (enforce)\n")
    assert with_todays_profile(old, loaded) is None
    assert with_todays_profile({"process": {}}, loaded) == {"process": {"apparmorProfile": "docker-default"}}


@pytest.mark.parametrize(
    ("before", "parser", "after", "warning"),
    [
        ("", f'[ "$1" = --replace ] && [ -f "$3" ] && echo "{OWN} (enforce)" >"${{0%/*}}/profiles"', OWN, ""),
        (f"{OWN} (enforce)\n", "exit 243", OWN, ""),
        ("docker-default (enforce)\n", "echo denied >&2; exit 243", "docker-default", "exit code 243: denied"),
        ("", "", "", "the package apparmor is not installed"),
        (None, "exit 1", "", ""),
    ],
    ids=["plain run", "the unit", "an older unit", "no parser", "no AppArmor"],
)
def test_the_node_loads_its_own(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    before: str | None,
    parser: str,
    after: str,
    warning: str,
) -> None:
    monkeypatch.setattr(apparmor, "search_path", lambda: str(tmp_path))
    loaded, program = tmp_path / "profiles", tmp_path / "apparmor_parser"
    if before is not None:
        loaded.write_text(before)
    if parser:
        program.write_text(f"#!/bin/sh\n{parser}\n")
        program.chmod(0o755)
    apparmor.load_profile(loaded)
    assert apparmor_profile(loaded) == after
    assert "".join(caplog.messages).partition(": ")[2] == warning


def test_the_profile_has_its_name_and_the_capabilities_of_containers() -> None:
    text = apparmor.SOURCE.read_text()
    assert f"\nprofile {OWN} " in text
    (allowed,) = re.findall(r"^ *capability(.*),$", text, re.MULTILINE)
    assert {f"CAP_{name.upper()}" for name in allowed.split()} == set(CAPABILITIES)


@pytest.mark.parametrize(("label", "after"), [(f"{OWN} (enforce)", OWN), ("unconfined", "")])
def test_it_is_unloaded_only_if_it_confines_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, label: str, after: str
) -> None:
    monkeypatch.setattr(apparmor, "search_path", lambda: str(tmp_path))
    (loaded := tmp_path / "profiles").write_text(f"{OWN} (enforce)\n")
    (program := tmp_path / "apparmor_parser").write_text(f'#!/bin/sh\n[ "$1" = --remove ] && : >"{loaded}"\n')
    program.chmod(0o755)
    (tmp_path / "7/attr").mkdir(parents=True)
    (tmp_path / "7/attr/current").write_text(label)
    apparmor.unload_unused_profile(loaded, tmp_path)
    assert apparmor_profile(loaded) == after
