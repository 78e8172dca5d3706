"""Settings: the environment wins over node.env, and everything wrong is said at once."""

from pathlib import Path

import pytest

from veil.base.settings.groups import MeshLimits
from veil.base.settings.loading import fee_max_of_environment, load_settings, unknown_variables, write_settings
from veil.base.settings.node import settings_by_variable
from veil.base.settings.values import RUNTIMES_MAX
from veil.errors import ConfigInvalid
from veil.node.runtimes import make_runtime

NEEDED = {"VEIL_NODE_NAME": "a", "VEIL_CHAIN_RPC": "http://127.0.0.1:1", "VEIL_CONTRACT_ADDRESS": "0x0"}


def test_the_environment_wins_over_the_file(tmp_path: Path) -> None:
    write_settings(tmp_path, NEEDED | {"VEIL_RUNTIME": "process"})
    settings = load_settings(tmp_path, {"VEIL_NODE_NAME": "b"})
    assert (settings.name, settings.runtime, settings.directory) == ("b", "process", tmp_path)


def test_the_directory_that_was_given_wins_over_the_environment(tmp_path: Path) -> None:
    write_settings(tmp_path, NEEDED)
    assert load_settings(tmp_path, {"VEIL_DIR": "/elsewhere"}).directory == tmp_path


def test_every_wrong_setting_is_named(tmp_path: Path) -> None:
    (tmp_path / "node.env").write_text("VEIL_RUNTIME=magic\nVEIL_CAPACITY_SHARE=2\nVEIL_COLOUR=red\n")
    with pytest.raises(ConfigInvalid) as caught:
        load_settings(tmp_path, {})
    for name in ("VEIL_RUNTIME", "VEIL_CAPACITY_SHARE", "VEIL_COLOUR", "VEIL_NODE_NAME", "VEIL_CHAIN_RPC"):
        assert name in caught.value.message


@pytest.mark.parametrize(("text", "wei"), [("", None), ("0.05ether", 5 * 10**16), ("2 ether", 2 * 10**18), ("7gwei", 7 * 10**9)])
def test_the_fee_ceiling_has_a_unit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str, wei: int | None) -> None:
    monkeypatch.setenv("VEIL_CHAIN_FEE_MAX", text)
    write_settings(tmp_path, NEEDED)
    assert load_settings(tmp_path).chain_fee_max_wei == fee_max_of_environment() == wei


@pytest.mark.parametrize("text", ["1", "0ether", "-1ether", "1.2.3ether", "1eth", "0.0000000001gwei"])
def test_a_wrong_fee_ceiling_is_named(monkeypatch: pytest.MonkeyPatch, text: str) -> None:
    monkeypatch.setenv("VEIL_CHAIN_FEE_MAX", text)
    with pytest.raises(ConfigInvalid, match="VEIL_CHAIN_FEE_MAX"):
        fee_max_of_environment()


def test_a_mistyped_setting_is_named_wherever_it_is(tmp_path: Path) -> None:
    environment = {"VEIL_LIBP2P_LISTN": "x", "VEIL_KUBECONFIG": "x", "VEIL_TEST_SEED": "1", "VEIL_RUNTIME": "docker", "HOME": "/"}
    said = "VEIL_LIBP2P_LISTN: no such setting; did you mean VEIL_LIBP2P_LISTEN?"
    assert unknown_variables(environment) == [said]
    (tmp_path / "node.env").write_text("VEIL_LIBP2P_LISTN=x\n")
    with pytest.raises(ConfigInvalid, match="did you mean VEIL_LIBP2P_LISTEN"):
        load_settings(tmp_path, {})


def test_what_others_put_into_the_environment_is_no_mistake() -> None:
    of_kubernetes = {
        "VEIL_SERVICE_HOST": "10.0.0.1",
        "VEIL_API_SERVICE_PORT": "443",
        "VEIL_API_SERVICE_PORT_HTTPS": "443",
        "VEIL_API_PORT": "tcp://10.0.0.1:443",
        "VEIL_API_PORT_443_TCP": "tcp://10.0.0.1:443",
        "VEIL_API_PORT_443_TCP_ADDR": "10.0.0.1",
    }
    assert unknown_variables(of_kubernetes) == []
    assert unknown_variables({"VEIL_API_PORT": "443"}) == ["VEIL_API_PORT: no such setting"]


def test_docker_s_socket_alone_chooses_docker_for_a_node_that_has_no_containers_yet(tmp_path: Path) -> None:
    given = NEEDED | {"VEIL_DOCKER_SOCKET": "/var/run/docker.sock"}
    assert load_settings(tmp_path, NEEDED).runtime == "containerd"
    assert load_settings(tmp_path, given).runtime == "docker"
    assert load_settings(tmp_path, given | {"VEIL_RUNTIME": "containerd"}).runtime == "containerd"
    (tmp_path / "journal.db").touch()
    assert load_settings(tmp_path, given).runtime == "containerd", "what runs goes on"
    make_runtime(load_settings(tmp_path, given | {"VEIL_RUNTIME": "docker"}))
    assert load_settings(tmp_path, given).runtime == "docker", "it began there"


def test_only_known_settings_are_written(tmp_path: Path) -> None:
    with pytest.raises(ConfigInvalid):
        write_settings(tmp_path, {"VEIL_COLOUR": "red"})


def test_labels_are_pairs(tmp_path: Path) -> None:
    assert load_settings(tmp_path, NEEDED | {"VEIL_NODE_LABELS": "zone=a, disk=ssd"}).labels == (("zone", "a"), ("disk", "ssd"))
    assert load_settings(tmp_path, NEEDED | {"VEIL_NODE_TAINTS": "dedicated=db"}).taints == (("dedicated", "db"),)
    with pytest.raises(ConfigInvalid, match=r"VEIL_NODE_TAINTS.* must be at most 8"):
        load_settings(tmp_path, NEEDED | {"VEIL_NODE_TAINTS": ",".join(f"a{number}=b" for number in range(9))})
    with pytest.raises(ConfigInvalid, match="VEIL_NODE_LABELS"):
        load_settings(tmp_path, NEEDED | {"VEIL_NODE_LABELS": "zone"})


MESH_LIMITS = [(variable, item) for variable, (group, item) in settings_by_variable().items() if group == "mesh"]


def test_runtime_classes_say_what_runs_them(tmp_path: Path) -> None:
    given = "runc, gvisor=/usr/bin/runsc, kata=io.containerd.kata.v2"
    found = load_settings(tmp_path, NEEDED | {"VEIL_RUNTIMES": given}).runtimes
    assert found == (("runc", ""), ("gvisor", "/usr/bin/runsc"), ("kata", "io.containerd.kata.v2"))
    most = ",".join(f"class{number}=/1" for number in range(RUNTIMES_MAX))
    assert len(load_settings(tmp_path, NEEDED | {"VEIL_RUNTIMES": most}).runtimes) == RUNTIMES_MAX
    for wrong in ("gvisor", "gvisor=runsc", "gvisor=", "Kata=/kata", "runc,runc", "=/a", f"{most},last=/1"):
        with pytest.raises(ConfigInvalid, match="VEIL_RUNTIMES"):
            load_settings(tmp_path, NEEDED | {"VEIL_RUNTIMES": wrong})


@pytest.mark.parametrize(("variable", "item"), MESH_LIMITS, ids=[variable for variable, _ in MESH_LIMITS])
def test_a_limit_of_the_mesh_has_a_default_within_bounds_and_takes_nothing_outside_of_them(tmp_path, variable, item) -> None:
    least, most = (int(word) for word in item.metadata["parse"].__doc__.split(" to "))
    assert least <= getattr(load_settings(tmp_path, NEEDED).mesh, item.name) == item.default <= most
    for value in (least, most):
        settings = load_settings(tmp_path, NEEDED | {variable: str(value)})
        assert getattr(settings.mesh, item.name) == value
        assert settings.mesh == MeshLimits(**{item.name: value})
    for value in (least - 1, most + 1):
        with pytest.raises(ConfigInvalid, match=f"{variable}: '{value}' must be {least} to {most}"):
            load_settings(tmp_path, NEEDED | {variable: str(value)})


def test_a_limit_of_the_mesh_can_be_written(tmp_path: Path) -> None:
    write_settings(tmp_path, NEEDED | {"VEIL_MESH_STREAMS": "64"})
    assert load_settings(tmp_path, {}).mesh.streams == 64


def test_a_secret_reserve_is_bounded_and_for_machines_only(tmp_path: Path) -> None:
    setting = "VEIL_SECRET_RESERVE_PERCENT"
    assert load_settings(tmp_path, NEEDED | {setting: "50"}).secret_reserve_percent == 50
    assert load_settings(tmp_path, NEEDED | {setting: "0", "VEIL_RUNTIME": "kubernetes"}).secret_reserve_percent == 0
    for wrong in ({setting: "51"}, {setting: "-1"}, {setting: "0.1"}, {setting: "10", "VEIL_RUNTIME": "kubernetes"}):
        with pytest.raises(ConfigInvalid, match=setting):
            load_settings(tmp_path, NEEDED | wrong)


def test_no_setting_answers_a_word_with_pythons_own_message(tmp_path: Path) -> None:
    with pytest.raises(ConfigInvalid, match="VEIL_NODE_QUOTA: 'many' must be") as raised:
        load_settings(tmp_path, dict.fromkeys(settings_by_variable(), "many"))
    assert [line for line in raised.value.message.splitlines() if "invalid literal" in line or "could not convert" in line] == []
