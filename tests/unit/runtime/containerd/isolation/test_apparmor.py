"""Which AppArmor profile containers get, by a file as the kernel writes it."""

from pathlib import Path

import pytest

from veil.runtime.containerd import spec as specification
from veil.runtime.containerd.isolation.apparmor import apparmor_profile, with_todays_profile
from veil.runtime.containerd.spec import User, runtime_spec
from veil.runtime.ports import ContainerSpec

OTHERS = "/usr/sbin/ntpd (enforce)\ndocker-default-of-mine (complain)\n"


@pytest.mark.parametrize(
    ("loaded", "profile"),
    [
        (OTHERS, ""),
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
